package coordinator

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/internal/agreement"
	"weir/internal/suite"
	"weir/internal/suite/cells"
	"weir/record"
	"weir/simulate"
)

// exact is a run whose cycle times are fixed, so that a cluster has the simulator's order of
// arrival.
const exact = `
seed: 11
problem: {kind: learn, dataset: synthetic, model: {kind: logistic}, partition: {kind: dirichlet, alpha: 0.5}}
clients: {count: 6, concurrency: 4, durations: [0.31, 0.5, 0.71, 1.1, 1.3, 2.9]}
local: {lr: 0.1, batch: 64, epochs: 1}
stop: {versions: 20}
evaluate: {every: 3}
`

const budgetedRounds = "local={lr: 0.1, batch: 64, steps: 6, shorten_slow_rounds: true, schedule: {kind: budget}}"

// measured by the machines' own clocks and networks: these columns differ between a simulator and a
// cluster.
var ofMachines = []string{"wall", "bytes_down", "started", "finished"}

// decisions are a record's rows without what is measured by machines.
func decisions(t *testing.T, text string, ignored ...string) string {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, row := range rows {
		for i, name := range rows[0] {
			if !slices.Contains(ofMachines, name) && !slices.Contains(ignored, name) {
				fmt.Fprintf(&b, "%s ", row[i])
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// With fixed cycle times a cluster decides what the simulator decides, and makes the same models,
// also when its leader dies on the way.
func TestSimulatorAndClusterAgree(t *testing.T) {
	for i, sets := range [][]string{
		{"stop.versions=30"}, // the default policy
		{"compress={kind: topk, density: 0.1}"},
		{"aggregate={kind: fedavg}"},
		{"aggregate={kind: fedavg, deadline: 1s}"},
		{"aggregate={kind: fedavg, quorum: 0.5, grace: 100ms}"},
		{"aggregate={kind: fedasync}"},
		{"aggregate={kind: fedasync}", "staleness.cutoff=3"},
		{
			"aggregate={kind: fedbuff, size: 2}", "staleness.cutoff=2",
			"compress={kind: topk, density: 0.05, values: fp32, feedback: econtrol}",
		},
		{"aggregate={kind: fedavg, quorum: 0.5}", "staleness.cutoff=1"},
		{"aggregate={kind: fedbuff, size: 3}", "staleness={kind: polynomial}"},
		{"aggregate={kind: fedfix, window: 700ms}", "clients.concurrency=6"},
		{"aggregate={kind: fedfix, window: auto, memory: mean}", "staleness.kind=gap", "compress={kind: topk, down: {kind: topk}}"},
		{"aggregate={kind: fedbuff, size: 2}", "compress={kind: topk, density: 0.1, values: int8, feedback: ec}"},
		{"aggregate={kind: fedfix, window: 1s}", "compress={kind: topk, density: 0.05, values: fp32, feedback: econtrol}"},
		{"aggregate={kind: fedbuff, size: 2}", "stop={versions: 60, target: {metric: test_accuracy, value: 0.6}}"},
		{"aggregate={kind: co2}", "clients.concurrency=6"},
		{"aggregate={kind: co2}", "clients.concurrency=6", "local.start=predicted", "clients.durations=[1, 1, 0.5, 0.5, 2, 2]"},
		{"aggregate={kind: fedfix, window: 1s}", "clients.concurrency=6", "local.pipeline=1"},
		{"aggregate={kind: fedasync}", "clients.concurrency=6", "local.pipeline=1", "clients.durations=[1, 1, 0.5, 0.5, 2, 2]"},
		{"selection.kind=logged", "stop={versions: 60, target: {metric: test_accuracy, value: 0.6}}"},
		{"clients={count: 4, concurrency: 0, arrivals: [5, 5]}"},
		{"clients={count: 4, concurrency: 0, arrivals: [2, 9]}", "aggregate={kind: fedavg}"},
		{"selection.kind=logged", "aggregate={kind: fedavg, deadline: 1s}"},
		{"selection.kind=logged", "aggregate={kind: fedfix, window: 700ms}", "staleness={kind: table, factors: [1, 0.7, 0]}"},
		{budgetedRounds, "stop={steps: 300}", "aggregate={kind: fedfix, window: auto, memory: mean, scale: 2.5}"},
		{budgetedRounds, "stop={steps: 300}", "aggregate={kind: fedavg}"},
		{budgetedRounds, "stop={steps: 300}", "aggregate={kind: fedasync}", "clients.concurrency=6", "local.pipeline=1"},
	} {
		for _, crash := range []bool{true, false} {
			if !suite.ShouldRun(t, crash && i%8 == 0) || !crash && !suite.IsFull() { // a crash does all that a quiet run does
				continue
			}
			t.Run(fmt.Sprint(sets, " crash ", crash), func(t *testing.T) {
				requireAgreement(t, loadConfig(t, exact, sets...), 3, crash)
			})
		}
	}
}

// requireAgreement runs a config in the simulator and on a cluster, whose nodes may crash in turn.
func requireAgreement(t *testing.T, cfg config.Config, nodes int, crash bool) {
	t.Helper()
	dir := t.TempDir() + "/sim"
	rec, err := record.Create(dir, cfg.YAML())
	if err != nil {
		t.Fatal(err)
	}
	result, err := simulate.Run(context.Background(), cfg, simulate.Options{Rows: rec})
	if err = errors.Join(err, rec.Close()); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, nodes)
		l.begin(map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}})
		if crash {
			for _, id := range l.ids { // each leads sometime: whoever leads now is among them
				time.Sleep(700 * time.Millisecond)
				l.kill(id)
				time.Sleep(300 * time.Millisecond)
				l.startNode(id)
			}
		}
		l.end()
		agree(t, l, dir, result.Summary)
	})
}

// Every kind and switch of the schema gives a cluster the simulator's model, unless weir warns
// that it cannot.
func TestEveryKindAgrees_Long(t *testing.T) {
	suite.Long(t)
	requireAllCellsAgree(t, false)
}

func TestEveryPairOfKindsAgrees_Full(t *testing.T) {
	suite.Full(t)
	requireAllCellsAgree(t, true)
}

func requireAllCellsAgree(t *testing.T, pairwise bool) {
	t.Helper()
	base := []string{
		"problem={model: {kind: logistic}, partition: {kind: dirichlet, alpha: 0.5}}", "stop.versions=12", "evaluate.every=100",
		"clients={durations: [0.3, 0.5, 0.7, 1, 1.3, 2.9]}",
	}
	g, untested := cells.NewGenerator(base...)
	// These need a program. python/tests/test_gain.py has those of a prepared script.
	want := []string{"local.overlap", "compress.min_parameters", "aggregate.weights=block", "outer.kind=gain", "outer.raise_rate=true"}
	if !slices.Equal(untested, want) {
		t.Errorf("no valid config has %q, want only %q: extend prerequisites", untested, want)
	}
	for i, c := range g.Generate(t, pairwise) {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			cfg, err := config.New(append(slices.Clone(base), c.Sets()...)...)
			if err == nil && cfg.Selection.Directed() && agreement.Check(cfg) != nil { // as the warning advises
				c["selection.weights.diversity"] = "0"
				cfg, err = config.New(append(slices.Clone(base), c.Sets()...)...)
			}
			if err != nil {
				t.Fatal(err)
			}
			if warning := agreement.Check(cfg); warning != nil {
				t.Skip(warning)
			}
			t.Log(c.Sets())
			requireAgreement(t, cfg, 1, false)
		})
	}
}

func TestSimulatorAndClusterAgree_Long(t *testing.T) {
	suite.Long(t)
	TestSimulatorAndClusterAgree(t)
}

func agree(t *testing.T, l *lab, dir string, sim record.Summary) {
	t.Helper()
	var ignored []string
	if l.cfg.Local.Pipeline > 0 { // a cluster has the ledger's times, and the simulator the client's
		ignored = []string{"assigned", "arrived"}
	}
	for _, id := range l.ids {
		got := l.summary(id)
		if got.ModelDigest != sim.ModelDigest || got.Versions != sim.Versions || got.StoppedBy != sim.StoppedBy ||
			got.Updates != sim.Updates {
			t.Errorf("%s: %d versions %.12s %s %+v, simulated %d versions %.12s %s %+v", id, got.Versions, got.ModelDigest,
				got.StoppedBy, got.Updates,
				sim.Versions, sim.ModelDigest, sim.StoppedBy, sim.Updates)
		}
		for _, file := range []string{"updates.csv", "versions.csv"} {
			cluster, simulated := decisions(t, l.file(id, file), ignored...), decisions(t, read(t, dir+"/"+file), ignored...)
			if cluster != simulated {
				a, b := strings.Split(cluster, "\n"), strings.Split(simulated, "\n")
				for i := range min(len(a), len(b)) {
					if a[i] != b[i] {
						t.Errorf("%s of %s, row %d: %s\nsimulated: %s\n%s", file, id, i, a[i], b[i], a[0])
						break
					}
				}
				if len(a) != len(b) {
					t.Errorf("%s of %s: %d rows, simulated %d", file, id, len(a), len(b))
				}
			}
		}
	}
}

// Without clients.durations too, a fast client of CO2 waits for the download of the version that its
// commit made.
func TestCO2IsOneVersionBehindOnACluster(t *testing.T) {
	cfg := loadConfig(t, small, "aggregate={kind: co2}", "clients.concurrency=6", "stop.versions=12")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		l.begin(map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}})
		l.end()
		if s := l.summary("node-1").Staleness; s.Max != 1 {
			t.Errorf("the staleness is %+v, want at most 1", s)
		}
	})
}
