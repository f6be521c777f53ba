package record

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"weir/config"
	"weir/internal/ending"
	"weir/privacy"
	"weir/problem"
)

// summaryBuilder rebuilds the summary of a killed run from its CSV rows. Values that the rows do
// not contain, such as target shares, stay empty, and the bias is NaN.
type summaryBuilder struct {
	lastVersion        VersionRow
	numVersions        int
	outerSteps         Steps
	metrics            map[string]*Series
	updateCounts       UpdateCounts
	stalenessHistogram []uint64 // histogram: admitted updates by staleness
	numClients         int      // largest client ID seen, plus 1
}

// maxStalenessBin is the last bin of a rebuilt histogram. The bin also counts all larger values.
const maxStalenessBin = 1000

// updateOutcomeRow has the few columns of updates.csv that are read for every update. Parsing all
// columns of a long run would take twice as long.
type updateOutcomeRow struct {
	Client    int    `csv:"client"`
	Verdict   string `csv:"verdict"`
	Reason    string `csv:"reason"`
	Version   uint64 `csv:"version"`
	Staleness int    `csv:"staleness"`
}

var updateOutcomeColumns = csvColumnsOf[updateOutcomeRow]()

func (t *summaryBuilder) addVersion(v VersionRow) {
	t.lastVersion = v
	t.numVersions++
	t.outerSteps.Add(&v)
	missing, _ := v.Metrics.Get(MissingClients)
	for _, m := range v.Metrics {
		if m.Name == MissingClients {
			continue
		}
		if t.metrics == nil {
			t.metrics = map[string]*Series{}
		}
		if t.metrics[m.Name] == nil {
			t.metrics[m.Name] = &Series{Larger: problem.LargerIsBetter(m.Name)}
		}
		t.metrics[m.Name].AddEvaluation(v.Version, m.Value, missing > 0)
	}
}

func (t *summaryBuilder) addUpdate(u updateOutcomeRow) {
	t.updateCounts.Sent++
	t.numClients = max(t.numClients, u.Client+1)
	switch u.Verdict {
	case "admitted":
		t.updateCounts.Admitted++
		t.addStaleness(u.Staleness)
	case "late":
		t.updateCounts.Late++
	case "duplicate":
		t.updateCounts.Duplicate++
	default:
		t.updateCounts.Refused++
	}
	if u.Version > 0 {
		t.updateCounts.Committed++
	}
}

func (t *summaryBuilder) addStaleness(s int) {
	s = min(max(s, 0), maxStalenessBin)
	for len(t.stalenessHistogram) <= s {
		t.stalenessHistogram = append(t.stalenessHistogram, 0)
	}
	t.stalenessHistogram[s]++
}

func (t *summaryBuilder) buildSummary(l *Loaded) Summary {
	s := Summary{
		Name: l.Setting("name"), Kind: "sim", Clients: t.numClients, Versions: t.lastVersion.Version,
		WallSeconds: t.lastVersion.Wall, VirtualSeconds: t.lastVersion.Time, StoppedBy: ending.Killed, Metrics: map[string]Metric{},
		Updates: t.updateCounts, Samples: t.lastVersion.Samples,
		Bytes: ByteCounts{Up: t.lastVersion.BytesUp, Down: t.lastVersion.BytesDown},
		Bias:  Bias{TotalVariation: math.NaN(), Gini: math.NaN()},
		Outer: t.outerSteps.Summary(),
	}
	if _, err := os.Stat(filepath.Join(l.csvDir, "..", "node.json")); err == nil || l.csvDir != l.Dir || OnCluster(l.Dir) ||
		slices.ContainsFunc(l.Updates, func(u UpdateRow) bool { return u.Worker > 0 || u.LogSeconds > 0 }) {
		s.Kind, s.Workers = "cluster", nameWorkersByClients(l.Updates)
	}
	s.Privacy = l.readPrivacyStatement(s.Kind == "cluster")
	s.Seed, _ = strconv.ParseUint(l.Setting("seed"), 10, 64)
	if n, err := strconv.Atoi(l.Setting("clients.count")); err == nil {
		s.Clients = n
	}
	for name, m := range t.metrics {
		s.Metrics[name] = m.Metric()
	}
	s.Staleness = summariseStaleness(t.stalenessHistogram)
	return s
}

// maxRebuiltWorkers bounds what a damaged cell of the column worker can allocate.
const maxRebuiltWorkers = 10_000

// nameWorkersByClients names each worker after its clients, such as "of clients 0-3". Only a summary has
// the workers' own names.
func nameWorkersByClients(updates []UpdateRow) []Worker {
	var clients [][]uint32
	for _, u := range updates {
		if u.Worker > 0 && u.Worker <= maxRebuiltWorkers {
			clients = append(clients, make([][]uint32, max(0, u.Worker-len(clients)))...)
			clients[u.Worker-1] = append(clients[u.Worker-1], uint32(u.Client))
		}
	}
	var workers []Worker
	for _, ids := range clients {
		ids = slices.Compact(slices.Sorted(slices.Values(ids)))
		name := "of clients "
		if len(ids) == 1 {
			name = "of client "
		}
		workers = append(workers, Worker{Name: name + config.NewClientIDs(ids).String()})
	}
	return workers
}

// readPrivacyStatement returns the guarantee of a killed run, which has spent no more than its config
// allows. The result is nil without privacy, or if this machine cannot load the config.
func (l *Loaded) readPrivacyStatement(onCluster bool) *privacy.Statement {
	if kind := l.Setting("privacy.kind"); kind == "" || kind == "none" {
		return nil
	}
	cfg, err := config.LoadRun(filepath.Join(l.Dir, ConfigFile), nil)
	if err != nil {
		return nil
	}
	return cfg.PrivacyStatement(onCluster, privacy.NoisePlan{}) // only the nodes' state has the plan of the noise
}

func summariseStaleness(histogram []uint64) StalenessSummary {
	s := StalenessSummary{Histogram: histogram, Max: max(len(histogram)-1, 0)}
	var n, sum uint64
	for v, count := range histogram {
		n += count
		sum += uint64(v) * count
	}
	if n == 0 {
		return s
	}
	s.Mean = float64(sum) / float64(n)
	s.P50, s.P95 = quantile(histogram, n, 0.5), quantile(histogram, n, 0.95)
	return s
}

// quantile returns the q-quantile of a histogram of n values in total.
func quantile(histogram []uint64, n uint64, q float64) int {
	var below uint64
	for v, count := range histogram {
		if below += count; float64(below) >= q*float64(n) {
			return v
		}
	}
	return len(histogram) - 1
}
