package report

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/ledger"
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

// ParseTarget reads METRIC=VALUE, as in test_accuracy=0.75.
func ParseTarget(s string) (Target, error) {
	metric, text, found := strings.Cut(s, "=")
	value, err := strconv.ParseFloat(text, 64)
	if !found || metric == "" || err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
		return Target{}, fmt.Errorf("target %q: must be a metric and a value, such as test_accuracy=0.75", s)
	}
	return Target{Metric: metric, Value: value}, nil
}

// measured says which mean is compared with the target, if it is not a single value.
func (t Target) measured() string {
	if problem.TargetMean(t.Metric) == 1 {
		return ""
	}
	return " as the mean of five evaluations"
}

// Few says that a run was too short to compare it, and what to do about it.
func (t Target) Few() string {
	return t.Metric + " was evaluated less than five times in a run: lengthen it, or lower evaluate.every"
}

// reached reports whether a mean of the metric reaches the target.
func (t Target) reached(mean float64, larger bool) bool {
	if larger {
		return mean >= t.Value
	}
	return mean <= t.Value
}

// Course follows a metric through the versions of a run, as the mean of its newest evaluations: as
// many as problem.TargetMean says.
type Course struct {
	Target
	Larger  bool                 // the metric should grow
	Reached *record.TimeToTarget // when the mean reached the target; nil before
	Missed  record.TimeToTarget  // the newest evaluation before, if its mean missed the target
	Best    float64              // mean; NaN before there are enough evaluations, as the next
	Last    float64              // mean
	series  record.Series
	over    int // evaluations in a mean
}

// Add takes the next version.
func (c *Course) Add(v record.VersionRow) {
	if c.series.N == 0 {
		c.Best, c.Last, c.over = math.NaN(), math.NaN(), problem.TargetMean(c.Metric)
	}
	value, measured := v.Metrics.Get(c.Metric)
	if !measured || v.Version == 0 { // nor does stop.target count the initial model
		return
	}
	if c.series.Add(v.Version, value); c.series.N < c.over {
		return
	}
	c.Last = c.series.Mean(c.over)
	if !(c.Last < c.Best && c.Larger) && !(c.Last > c.Best && !c.Larger) { // or there is none
		c.Best = c.Last
	}
	at := record.TimeToTarget{Seconds: v.Time, Versions: v.Version, BytesUp: v.BytesUp}
	switch {
	case c.Reached != nil:
	case c.reached(c.Last, c.Larger):
		c.Reached = &at
	default:
		c.Missed = at
	}
}

// Comparison compares several runs.
type Comparison struct {
	Metric string        `json:"metric"` // by which the runs are judged; empty if they were never evaluated
	Target *Target       `json:"target,omitempty"`
	Runs   []ComparedRun `json:"runs"`
	Pools  []Pool        `json:"pools"`

	games      bool // all runs are of games
	oneProblem bool // the runs solve the same
	freeWork   bool // rounds of more work took no longer
	lead       *lead
	rules      []ledger.Rules // of the runs, each once, the oldest first
}

// ComparedRun has the figures by which a run is compared.
type ComparedRun struct {
	Dir            string                   `json:"dir"`
	Label          string                   `json:"label"` // of its pool, with the seed if the pool has several runs
	Name           string                   `json:"name"`
	Kind           string                   `json:"kind"`
	Aggregate      string                   `json:"aggregate,omitempty"` // aggregate.kind of its config
	Seed           uint64                   `json:"seed"`
	StoppedBy      string                   `json:"stopped_by"`
	Unsettled      string                   `json:"unsettled,omitempty"` // how a game ended that has not come to rest
	Versions       uint64                   `json:"versions"`
	VirtualSeconds float64                  `json:"virtual_seconds"`
	WallSeconds    float64                  `json:"wall_seconds"`
	Committed      uint64                   `json:"committed"` // updates
	Sent           uint64                   `json:"-"`         // updates that arrived
	BytesUp        uint64                   `json:"bytes_up"`
	BytesDown      uint64                   `json:"bytes_down"`
	StalenessMean  float64                  `json:"staleness_mean"`
	StalenessP95   int                      `json:"staleness_p95"`
	Bias           float64                  `json:"bias_total_variation"` // NaN for a run that was killed
	Gini           float64                  `json:"participation_gini"`
	Samples        uint64                   `json:"samples"` // of committed updates
	Metrics        map[string]record.Metric `json:"metrics"`
	ByClient       map[string]record.Spread `json:"by_client,omitempty"` // how far the clients' own figures lie apart
	Waits          *causes.Shares           `json:"waits,omitempty"`
	Little         *causes.Little           `json:"little,omitempty"`
	// TimeToTarget is the time at which the mean of the newest evaluations reached the target;
	// nil if it never did. Speedup is the time of the first pool's run with the same seed, or else
	// of the first run, divided by this one's, and BytesSaved the same for bytes up; nil unless
	// both runs reached it, and neither is Coarse.
	TimeToTarget *record.TimeToTarget `json:"time_to_target,omitempty"`
	Speedup      *float64             `json:"speedup,omitempty"`
	BytesSaved   *float64             `json:"bytes_saved,omitempty"`
	// Coarse marks the runs of a pool in which one has too few evaluations to tell when it reached
	// the target: TimeToTarget depends on evaluate.every.
	Coarse bool `json:"coarse,omitzero"`
}

// reached returns when the run reached the target; nil if it did not, or if that cannot be told.
func (r *ComparedRun) reached() *record.TimeToTarget {
	if r.Coarse {
		return nil
	}
	return r.TimeToTarget
}

// Compare compares runs by the time to a target: by default that at which all of them were to stop,
// if they have one in common. Speeds are relative to the first pool. A target whose value is NaN
// only names the metric by which runs are judged.
func Compare(runs []*record.Loaded, target *Target) (Comparison, error) {
	all := make([]waited, len(runs))
	for i, l := range runs {
		all[i] = waitsOf(l)
	}
	return compare(wrap(runs), all, target)
}

func compare(all []run, times []waited, target *Target) (Comparison, error) {
	if len(all) == 0 {
		return Comparison{}, ErrNoRuns
	}
	if target == nil {
		target = commonTarget(all)
	}
	c := Comparison{
		games: !slices.ContainsFunc(all, func(l run) bool { return !l.isGame() }), oneProblem: oneProblem(all),
		Metric: all[0].mainMetric(), Target: target, Runs: make([]ComparedRun, len(all)), Pools: pools(all),
	}
	if target != nil {
		c.Metric = target.Metric
	}
	if target != nil && math.IsNaN(target.Value) {
		c.Target = nil
	}
	work := func(l run) string { return l.Setting("local.epochs") + " " + l.Setting("local.steps") }
	c.freeWork = slices.ContainsFunc(all, func(l run) bool { return l.FixedRounds() && all[0].FixedRounds() && work(l) != work(all[0]) })
	for i, l := range all {
		s := l.Summary
		c.rules = append(c.rules, l.Rules)
		c.Runs[i] = ComparedRun{
			Dir: l.Dir, Name: s.Name, Kind: s.Kind, Aggregate: l.Setting("aggregate.kind"), Seed: s.Seed,
			StoppedBy: s.StoppedBy, Versions: s.Versions, VirtualSeconds: s.VirtualSeconds, WallSeconds: s.WallSeconds,
			Committed: s.Updates.Committed, Sent: s.Updates.Sent, BytesUp: s.Bytes.Up, BytesDown: s.Bytes.Down,
			StalenessMean: s.Staleness.Mean, StalenessP95: s.Staleness.P95, Bias: s.Bias.TotalVariation, Gini: s.Bias.Gini,
			Samples: s.Samples, Metrics: s.Metrics, ByClient: s.ByClient,
			Waits: times[i].shares, Little: times[i].little,
		}
		if s.Unsettled() {
			c.Runs[i].Unsettled = unsettled(&s)
		}
		if target == nil {
			continue
		}
		var err error
		if c.Runs[i].TimeToTarget, err = l.timeTo(*target); err != nil {
			return Comparison{}, err
		}
		c.Runs[i].Coarse = l.coarse(*target, c.Runs[i].TimeToTarget)
	}
	for _, p := range c.Pools {
		coarse := slices.ContainsFunc(p.Runs, func(i int) bool { return c.Runs[i].Coarse })
		for _, i := range p.Runs {
			c.Runs[i].Label, c.Runs[i].Coarse = p.Label, coarse // the slower runs alone would mislead
			if len(p.Runs) > 1 {
				c.Runs[i].Label += fmt.Sprintf(", seed %d", c.Runs[i].Seed)
			}
		}
	}
	for i := range c.Runs {
		if first, own := c.Runs[c.partner(c.Pools[0], i)].reached(), c.Runs[i].reached(); first != nil && own != nil {
			c.Runs[i].Speedup = ratio(first.Seconds, own.Seconds)
			c.Runs[i].BytesSaved = ratio(float64(first.BytesUp), float64(own.BytesUp))
		}
	}
	c.rules = slices.Compact(slices.Sorted(slices.Values(c.rules)))
	c.estimate()
	c.lead = c.leads(all)
	return c, nil
}

// commonTarget is the stop.target of all runs, nil if they differ.
func commonTarget(runs []run) *Target {
	text := func(l run) string { return l.Setting("stop.target.metric") + "=" + l.Setting("stop.target.value") }
	if slices.ContainsFunc(runs, func(l run) bool { return text(l) != text(runs[0]) || len(l.Evaluated) == 0 }) {
		return nil
	}
	if t, err := ParseTarget(text(runs[0])); err == nil {
		return &t
	}
	return nil
}

// ratio is a/b, nil for b = 0.
func ratio(a, b float64) *float64 {
	if b == 0 {
		return nil
	}
	r := a / b
	return &r
}

// timeTo finds the first evaluation at which the mean of the newest reaches the target. It
// rereads versions.csv, since the rows in memory may be thinned.
func (l run) timeTo(target Target) (*record.TimeToTarget, error) {
	c := Course{Target: target, Larger: l.Summary.LargerIsBetter(target.Metric)}
	err := l.EachVersion(c.Add)
	if err == nil && len(l.Evaluated) > 0 && !slices.Contains(l.metricNames(), target.Metric) {
		err = fmt.Errorf("%s was never evaluated in %s: the target may be for %s", target.Metric, l.Dir,
			strings.Join(l.metricNames(), ", "))
	}
	return c.Reached, err
}

// coarse reports whether more evaluations could show that the run reached the target earlier: the
// first mean did, or there is none. A run that diverged did not reach it.
func (l run) coarse(target Target, reached *record.TimeToTarget) bool {
	n, versions, mean := uint64(0), l.Summary.Versions, uint64(problem.TargetMean(target.Metric))
	if reached != nil {
		versions = reached.Versions
	} else if l.Summary.StoppedBy == "diverged" {
		return false
	}
	for _, v := range l.Evaluated {
		if v.Version > 0 && v.Version <= versions {
			n++
		}
	}
	return mean > 1 && n <= mean && n < versions
}

// metricNames are the evaluated metrics, in the order of versions.csv.
func (l run) metricNames() []string {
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
