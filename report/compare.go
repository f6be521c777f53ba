package report

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"weir/config"
	"weir/internal/ending"
	"weir/kind"
	"weir/ledger"
	"weir/privacy"
	"weir/problem"
	"weir/record"
	"weir/report/causes"
)

// Target is a value of a metric, such as a test accuracy of 0.75. Runs are compared by the time at
// which they reach it.
type Target struct {
	Metric string  `json:"metric"`
	Value  float64 `json:"value"`
}

// ParseTarget parses METRIC=VALUE, as in test_accuracy=0.75.
func ParseTarget(s string) (Target, error) {
	metric, text, found := strings.Cut(s, "=")
	value, err := strconv.ParseFloat(text, 64)
	if !found || metric == "" || err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
		return Target{}, fmt.Errorf("target %q: must be a metric and a value, such as test_accuracy=0.75", s)
	}
	return Target{Metric: metric, Value: value}, nil
}

// averagingPhrase says how evaluations are averaged for the target, or returns "" if they are not.
func (t Target) averagingPhrase() string {
	if problem.TargetMean(t.Metric) == 1 {
		return ""
	}
	return " as the mean of five evaluations"
}

// TooFewEvaluationsMessage returns the message for a run with too few evaluations to compare,
// including the remedy.
func (t Target) TooFewEvaluationsMessage() string {
	return t.Metric + " was evaluated less than five times in a run: lengthen it, or lower evaluate.every"
}

// isReachedBy reports whether a mean of the metric meets the target.
func (t Target) isReachedBy(mean float64, larger bool) bool {
	if larger {
		return mean >= t.Value
	}
	return mean <= t.Value
}

// TargetTracker tracks a run's progress towards a target, using a moving average of the metric over
// as many evaluations as problem.TargetMean specifies.
type TargetTracker struct {
	Target
	Larger     bool                 // larger values are better
	Reached    *record.TimeToTarget // when the moving average first met the target; nil until then
	Missed     record.TimeToTarget  // the last evaluation before that, if its moving average missed the target
	Best       float64              // best moving average; NaN until there are enough evaluations
	Last       float64              // latest moving average; NaN until there are enough evaluations
	series     record.Series
	windowSize int // number of evaluations in the moving average
}

// Add processes the next version.
func (c *TargetTracker) Add(v record.VersionRow) {
	if c.series.N == 0 {
		c.Best, c.Last, c.windowSize = math.NaN(), math.NaN(), problem.TargetMean(c.Metric)
	}
	value, measured := v.Metrics.Get(c.Metric)
	if !measured || v.Version == 0 { // like stop.target, ignore the initial model
		return
	}
	c.series.Add(v.Version, value)
	if c.series.N < c.windowSize {
		return
	}
	c.Last = c.series.Mean(c.windowSize)
	if !(c.Last < c.Best && c.Larger) && !(c.Last > c.Best && !c.Larger) { // also true while Best is NaN
		c.Best = c.Last
	}
	at := record.TimeToTarget{Seconds: v.Time, Versions: v.Version, BytesUp: v.BytesUp, BytesDown: v.BytesDown}
	switch {
	case c.Reached != nil:
	case c.isReachedBy(c.Last, c.Larger):
		c.Reached = &at
	default:
		c.Missed = at
	}
}

// Comparison is the result of comparing several runs.
type Comparison struct {
	Metric string        `json:"metric"` // the metric that ranks the runs; empty if they were never evaluated
	Target *Target       `json:"target,omitempty"`
	Tail   Tail          `json:"tail"` // the stretch of the figure tail_mean
	Runs   []ComparedRun `json:"runs"`
	Pools  []Pool        `json:"pools"`
	// Differences are the settings in which the pools differ, besides those in their labels.
	Differences []config.SettingDifference `json:"differences,omitempty"`

	sharedChoices        []kind.ResolvedSetting // what weir has chosen for all pools
	codeNotes            []string
	chosenColumns        []string // see ChooseColumns
	clock                string   // the label of the runs' times
	allWaterFillingGames bool     // all runs are water-filling games
	sameProblem          bool     // all runs solve the same problem
	hasFixedRoundTimes   bool     // the runs differ in local work, but their round times were fixed
	leadOverRunnerUp     *winningMargin
	semanticsVersions    []ledger.Rules // distinct semantics versions of the runs, oldest first
}

// ComparedRun holds the statistics by which a run is compared.
type ComparedRun struct {
	classMetrics              []string // see ClassMetrics
	lateMean                  float64  // of the comparison's metric; see computeLateMean
	tailMean, secondsToTarget boundedValue
	clientNames               []string
	adviseQuorum              func() string // nil unless the run's rows are loaded

	Dir            string                   `json:"dir"`
	Label          string                   `json:"label"`  // its pool's label, plus the seed if the pool has several runs
	Varied         map[string]string        `json:"varied"` // that of its pool
	Name           string                   `json:"name"`
	Kind           string                   `json:"kind"`
	Aggregate      string                   `json:"aggregate,omitempty"` // aggregate.kind of its config
	Seed           uint64                   `json:"seed"`
	Code           string                   `json:"code,omitempty"` // see record.Code.Identity
	StoppedBy      string                   `json:"stopped_by"`
	Unsettled      string                   `json:"unsettled,omitempty"` // describes a game that did not converge
	Versions       uint64                   `json:"versions"`
	VirtualSeconds float64                  `json:"virtual_seconds"`
	WallSeconds    float64                  `json:"wall_seconds"`
	Committed      uint64                   `json:"committed"` // number of committed updates
	Sent           uint64                   `json:"-"`         // number of updates that arrived
	BytesUp        uint64                   `json:"bytes_up"`
	BytesDown      uint64                   `json:"bytes_down"`
	StalenessMean  float64                  `json:"staleness_mean"`
	StalenessP95   int                      `json:"staleness_p95"`
	Bias           float64                  `json:"bias_total_variation"`
	Gini           float64                  `json:"participation_gini"`
	Samples        uint64                   `json:"samples"` // training samples processed for committed updates
	Metrics        map[string]record.Metric `json:"metrics"`
	ByClient       map[string]record.Spread `json:"by_client,omitempty"` // how each metric varies across clients
	Privacy        *privacy.Statement       `json:"privacy,omitempty"`
	Waits          *causes.Shares           `json:"waits,omitempty"`
	Little         *causes.LittlesLaw       `json:"little,omitempty"`
	Workers        []causes.WorkerShare     `json:"workers,omitempty"`
	Findings       []causes.Finding         `json:"causes,omitempty"`
	// TimeToTarget is when the moving average of the metric reached the target; nil if it never
	// did. Speedup is the baseline's time divided by this run's, and BytesSaved is the same ratio
	// of uploaded bytes. The baseline is the first pool's run with the same seed, or otherwise its
	// first run. Both are nil unless both runs reached the target and neither is Coarse.
	TimeToTarget *record.TimeToTarget `json:"time_to_target,omitempty"`
	Speedup      *float64             `json:"speedup,omitempty"`
	BytesSaved   *float64             `json:"bytes_saved,omitempty"`
	// Coarse is set if any run of the pool has too few evaluations to tell when it reached the
	// target. TimeToTarget then depends on evaluate.every.
	Coarse bool `json:"coarse,omitzero"`
	// IsOfOfferedWeights says that Bias is that of weights which the user's function may have ignored.
	IsOfOfferedWeights bool `json:"of_offered_weights,omitzero"`
}

// reliableTimeToTarget returns when the run reached the target, or nil if it did not or the time is
// unreliable.
func (r *ComparedRun) reliableTimeToTarget() *record.TimeToTarget {
	if r.Coarse {
		return nil
	}
	return r.TimeToTarget
}

// Compare compares runs by their time to a target. The default target is their stop.target, if they
// all share one. Speedups are relative to the first pool. A target with the value NaN only selects
// the metric that ranks the runs.
func Compare(runs []*record.Loaded, target *Target) (Comparison, error) {
	all := make([]criticalPathAnalysis, len(runs))
	for i, l := range runs {
		all[i] = analyseCriticalPath(l)
	}
	return compareRuns(wrapRuns(runs), all, target)
}

func compareRuns(all []loadedRun, times []criticalPathAnalysis, target *Target) (Comparison, error) {
	if len(all) == 0 {
		return Comparison{}, ErrNoRuns
	}
	if target == nil {
		target = commonTarget(all)
	}
	c := Comparison{
		allWaterFillingGames: !slices.ContainsFunc(all, func(l loadedRun) bool { return !l.isWaterFillingGame() }),
		sameProblem:          haveSameProblem(all),
		Metric:               all[0].mainMetric(), Target: target, Runs: make([]ComparedRun, len(all)), Pools: groupRunsByConfig(all),
	}
	c.Tail = findCommonTail(all)
	c.labelPools(all)
	c.codeNotes = c.describeCodeDifferences(all)
	if c.clock = all[0].NameClock(); slices.ContainsFunc(c.Pools, func(p Pool) bool { return all[p.Runs[0]].NameClock() != c.clock }) {
		c.clock = "time"
	}
	if target != nil {
		c.Metric = target.Metric
	}
	if target != nil && math.IsNaN(target.Value) {
		c.Target = nil
	}
	work := func(l loadedRun) string { return l.Setting("local.epochs") + " " + l.Setting("local.steps") }
	c.hasFixedRoundTimes = slices.ContainsFunc(all, func(l loadedRun) bool {
		return l.FixedRounds() && all[0].FixedRounds() && work(l) != work(all[0])
	})
	for i, l := range all {
		s := l.Summary
		c.semanticsVersions = append(c.semanticsVersions, l.Rules)
		c.Runs[i] = ComparedRun{
			Dir: l.Dir, Name: s.Name, Kind: s.Kind, Aggregate: l.Setting("aggregate.kind"), Seed: s.Seed, Code: l.Code.Identity(),
			StoppedBy: s.StoppedBy, Versions: s.Versions, VirtualSeconds: s.VirtualSeconds, WallSeconds: s.WallSeconds,
			Committed: s.Updates.Committed, Sent: s.Updates.Sent, BytesUp: s.Bytes.Up, BytesDown: s.Bytes.Down,
			StalenessMean: s.Staleness.Mean, StalenessP95: s.Staleness.P95, Bias: s.Bias.TotalVariation, Gini: s.Bias.Gini,
			IsOfOfferedWeights: usesOwnWeights(l.Loaded),
			Samples:            s.Samples, Metrics: s.Metrics, ByClient: s.ByClient, Privacy: s.Privacy,
			Waits: times[i].timeShares, Little: times[i].littlesLaw, classMetrics: ClassMetrics(&s),
			Workers: times[i].workers, Findings: times[i].findings,
			lateMean: l.computeLateMean(c.Metric), tailMean: c.Tail.average(l, c.Metric), clientNames: s.ClientNames,
		}
		if len(l.Updates) > 0 {
			c.Runs[i].adviseQuorum = sync.OnceValue(l.adviseQuorum)
		}
		if s.Unsettled() {
			c.Runs[i].Unsettled = describeFinalResidual(&s)
		}
		if target == nil {
			continue
		}
		var err error
		if c.Runs[i].TimeToTarget, err = l.timeToTarget(*target); err != nil {
			return Comparison{}, err
		}
		c.Runs[i].Coarse = l.hasTooFewEvaluations(*target, c.Runs[i].TimeToTarget)
	}
	for _, p := range c.Pools {
		coarse := slices.ContainsFunc(p.Runs, func(i int) bool { return c.Runs[i].Coarse })
		for _, i := range p.Runs {
			c.Runs[i].secondsToTarget = all[i].boundTimeToTarget(c.Metric, c.Runs[i].TimeToTarget)
			c.Runs[i].Label, c.Runs[i].Coarse = p.Label, coarse // timing only the slower runs would mislead
			if c.Runs[i].Varied = p.Varied; len(p.Runs) > 1 {
				c.Runs[i].Label += fmt.Sprintf(", seed %d", c.Runs[i].Seed)
			}
		}
	}
	for i := range c.Runs {
		first, own := c.Runs[c.findRunWithSameSeed(c.Pools[0], i)].reliableTimeToTarget(), c.Runs[i].reliableTimeToTarget()
		if first != nil && own != nil {
			c.Runs[i].Speedup = ratio(first.Seconds, own.Seconds)
			if first.BytesUp > 0 { // client-level privacy withholds them
				c.Runs[i].BytesSaved = ratio(float64(first.BytesUp), float64(own.BytesUp))
			}
		}
	}
	c.semanticsVersions = slices.Compact(slices.Sorted(slices.Values(c.semanticsVersions)))
	c.computeGroupStatistics()
	c.leadOverRunnerUp = c.computeLeadOverRunnerUp(all)
	return c, nil
}

// commonTarget returns the stop.target that all runs share, or nil if they differ.
func commonTarget(runs []loadedRun) *Target {
	text := func(l loadedRun) string {
		return l.Setting("stop.target.metric") + "=" + l.Setting("stop.target.value")
	}
	if slices.ContainsFunc(runs, func(l loadedRun) bool { return text(l) != text(runs[0]) || len(l.Evaluated) == 0 }) {
		return nil
	}
	if t, err := ParseTarget(text(runs[0])); err == nil {
		return &t
	}
	return nil
}

// ratio returns a/b, or nil if b is 0.
func ratio(a, b float64) *float64 {
	if b == 0 {
		return nil
	}
	r := a / b
	return &r
}

// timeToTarget finds the first evaluation at which the moving average reaches the target. It
// rereads versions.csv, since the rows in memory may be downsampled.
func (l loadedRun) timeToTarget(target Target) (*record.TimeToTarget, error) {
	c := TargetTracker{Target: target, Larger: l.Summary.LargerIsBetter(target.Metric)}
	err := l.EachVersion(c.Add)
	if err == nil && len(l.Evaluated) > 0 && !slices.Contains(l.metricNames(), target.Metric) {
		err = fmt.Errorf("metric %s was never evaluated in %s: the target must use one of %s", target.Metric, l.Dir,
			strings.Join(l.metricNames(), ", "))
	}
	return c.Reached, err
}

// hasTooFewEvaluations reports whether more frequent evaluation could show that the run reached the
// target earlier: its first moving average already met the target, or it has none. A diverged run
// that missed the target is never coarse.
func (l loadedRun) hasTooFewEvaluations(target Target, reached *record.TimeToTarget) bool {
	n, versions, mean := uint64(0), l.Summary.Versions, uint64(problem.TargetMean(target.Metric))
	if reached != nil {
		versions = reached.Versions
	} else if l.Summary.StoppedBy == ending.Diverged {
		return false
	}
	for _, v := range l.Evaluated {
		if v.Version > 0 && v.Version <= versions {
			n++
		}
	}
	return mean > 1 && n <= mean && n < versions
}

// metricNames returns the names of the evaluated metrics, in the order of versions.csv.
func (l loadedRun) metricNames() []string {
	var names []string
	seen := map[string]bool{}
	for _, v := range l.Evaluated {
		for _, m := range v.Metrics {
			if !seen[m.Name] {
				seen[m.Name] = true
				names = append(names, m.Name)
			}
		}
	}
	return names
}

// ErrNoRuns is returned for a comparison of no runs.
var ErrNoRuns = errors.New("no runs to report on")
