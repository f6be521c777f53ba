package config

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/aggregate"
	"weir/internal/semantics"
	"weir/kind"
	"weir/problem"
	_ "weir/problem/none" // registers its kind
	"weir/problem/program"
	_ "weir/problem/quadratic" // registers its kind
	_ "weir/problem/waterfill" // registers its kind
	"weir/schedule"
	"weir/selection"
	"weir/staleness"
)

// Problems register themselves in the order in which Go initialises their packages, which any new
// import may change. Messages and the reference list them in a fixed order, before those of other
// modules.
func init() {
	order := []string{"none", "quadratic", "waterfill", "learn", "program"}
	rank := func(m kind.Member) int {
		if i := slices.Index(order, m.Name); i >= 0 {
			return i
		}
		return len(order)
	}
	slices.SortStableFunc(problem.Kinds.Members, func(a, b kind.Member) int { return rank(a) - rank(b) })
}

// problemOpenCancelTimeout is how long a cancelled OpenProblem waits for the problem's processes to
// exit.
const problemOpenCancelTimeout = 500 * time.Millisecond

// OpenProblem opens the problem that c describes: a problem.Problem[float32] or a
// problem.Problem[float64]. Errors about a key are located as by Fault. Close the problem with
// problem.Close.
//
// Reading data can take minutes. If ctx is cancelled, OpenProblem returns its error, and closes the
// problem in the background once it has loaded.
func (c Config) OpenProblem(ctx context.Context, on problem.Machine) (any, error) {
	type result struct {
		problem any
		err     error
	}
	opened := make(chan result, 1)
	go func() {
		p, err := c.openProblem(ctx, on)
		opened <- result{p, err}
	}()
	select {
	case r := <-opened:
		return r.problem, r.err
	case <-ctx.Done():
	}
	select {
	case r := <-opened:
		return r.problem, r.err
	case <-time.After(problemOpenCancelTimeout):
	}
	go func() {
		if r := <-opened; r.err == nil {
			problem.Close(r.problem) //nolint:errcheck // nobody uses it
		}
	}()
	return nil, ctx.Err()
}

func (c Config) openProblem(ctx context.Context, on problem.Machine) (any, error) {
	run := c.problemRun(on)
	var err error
	if run.PrivateSGD, err = c.privateSGD(); err != nil {
		return nil, err
	}
	p, err := c.Problem.Open(ctx, run)
	return p, c.addLocationToError(err)
}

func (c Config) problemRun(on problem.Machine) problem.Run {
	r := problem.Run{
		Name: c.Name, Clients: c.Clients.Capacity(), Seed: c.Seed, Machine: on, Validation: c.Evaluate.Split == "validation",
		Target: c.Stop.Target.Metric, Best: c.Checkpoint.Best,
		Local: c.localSettings(), Rules: problem.RulesNumbered(uint8(c.Rules())),
	}
	r.Machines = c.Clients.Count
	r.OwnData, r.MustValidate = c.Clients.OwnData, !c.Clients.OwnData || c.IsSet("evaluate.by")
	r.IsUnlimited, r.StatesPartition = c.Stop == Stop{}, c.IsSet("problem.partition")
	by, selects := c.Selection.Rule.(selection.ByProgram)
	r.CallsCombine, r.CallsSelect, r.SelectionArgs = c.Combines(), selects, by.Args
	if by, combines := c.Aggregate.Combine.(aggregate.ByProgram); combines {
		r.AggregationArgs = by.Args
	}
	if semantics.Has(c.Rules(), semantics.StartSuppliesConstants) {
		r.Start = string(c.Problem.Start)
	}
	if c.Local.Schedule.Changes() {
		r.Schedule = c.Local.Schedule.Factor
	}
	c.Local.addRateChanges(&r)
	r.StepBudget, r.BitsPerSecond = uint64(c.Stop.Steps), c.FindLinkRate()
	if budget, followsBudget := c.Local.Schedule.Rule.(schedule.Budget); followsBudget {
		r.BudgetSchedule = budget.FactorAtShare
	}
	r.ChangedLocalKeys = c.changedLocalKeys()
	_, r.NeedsESS = c.Staleness.Rule.(staleness.ESS)
	return r
}

// changedLocalKeys lists the keys that a trainer must read for the run to be what the user has asked
// for. It compares values, because a worker's config may state every default.
func (c Config) changedLocalKeys() (keys []string) {
	l, defaults := c.Local, Default().Local
	add := func(key string, isChanged bool) {
		if isChanged {
			keys = append(keys, "local."+key)
		}
	}
	add("lr", l.LR != defaults.LR)
	add("lr_changes", l.LRChanges != "")
	add("schedule", l.Schedule.Changes())
	if c.Privacy.Enabled() { // privacy has defaults and a plan of its own for the amount of work
		return keys
	}
	add("batch", l.Batch != defaults.Batch)
	add("epochs", l.Epochs != defaults.Epochs && l.Epochs > 0)
	add("steps", l.Steps > 0)
	add("steps_by_speed", l.StepsBySpeed > 0)
	add("shorten_slow_rounds", l.ShortenSlowRounds)
	add("budget", l.Budget > 0)
	return keys
}

// addLocationToError adds to a *kind.Fault the location where its key was set. Other errors pass
// through.
func (c Config) addLocationToError(err error) error {
	if f := new(kind.Fault); errors.As(err, &f) {
		if f.Key == "clients.count" {
			f.Key = c.findCapacityKey()
		}
		return c.Fault(f.Key, "%w", f.Err)
	}
	return err
}

// findCapacityKey returns the key that sets the number of clients for which the problem needs data.
func (c Config) findCapacityKey() string {
	if c.Clients.Maximum > 0 {
		return "clients.maximum"
	}
	return "clients.count"
}

// Described is an open problem, or only its description.
type Described = program.Described

// OpenCombiner starts the user's aggregation program for a run of p, or returns nil if the config
// has none. Close the result with problem.Close, unless it is p itself.
func OpenCombiner[T problem.Float](ctx context.Context, c Config, on problem.Machine, p Described) (problem.Combiner[T], error) {
	by, combines := c.Aggregate.Combine.(aggregate.ByProgram)
	if !combines {
		return nil, nil //nolint:nilnil // the config has none
	}
	run := c.problemRun(on)
	combiner, err := program.OpenCombiner[T](ctx, by, c.Problem.Config, &run, p)
	return combiner, c.addLocationToError(err)
}

// localSettings returns the part of the local section that the problem uses.
func (c Config) localSettings() problem.Local {
	l := c.Local
	return problem.Local{
		LR: l.LR, Momentum: l.Momentum, WeightDecay: l.WeightDecay, Clip: l.Clip, Prox: l.Prox,
		Batch: int(l.Batch), Epochs: l.Epochs, Steps: l.CountFullSteps(), Overlap: max(0, l.Overlap), HasAutoOverlap: l.HasAutoOverlap(),
	}
}

// Open is like OpenProblem, for a caller that knows the problem's float type.
func Open[T problem.Float](ctx context.Context, c Config, on problem.Machine) (problem.Problem[T], error) {
	opened, err := c.OpenProblem(ctx, on)
	if err != nil {
		return nil, err
	}
	p, ok := opened.(problem.Problem[T])
	if !ok {
		return nil, errors.Join(
			fmt.Errorf("problem.kind: %q: opened %T, expected a problem with %T values", problem.Kinds.NameOf(c.Problem.Config), opened, T(0)),
			problem.Close(opened),
		)
	}
	return p, nil
}

// DescribeData returns the summary of a problem's data, for display.
func (c *Config) DescribeData(d *problem.Description) string {
	if c.Problem.IsDDP() {
		return "the script divides its data among the ranks"
	}
	if d.Timeline != nil {
		return "the script reads its data on every machine"
	}
	if w := c.Aggregate.Weights; d.Unweighted && (w == aggregate.Samples{} || w == aggregate.Steps{}) { // they need no sizes
		return "the trainer reports no sample counts of its clients' data"
	}
	return d.Source()
}

// Fits returns an error if the opened problem does not match the config. Every client must have
// data. In a private description, a sample count of 0 marks a client of another worker.
func (c Config) Fits(d *problem.Description) error {
	if (d.Timeline != nil) != c.Problem.IsPrepared() {
		return c.Fault("problem.prepared", "must be true if the script calls weir.prepare, and otherwise false")
	}
	countKey := c.findCapacityKey()
	if n := d.Clients(); n != c.Clients.Capacity() {
		return c.Fault(countKey, "must be %d, the number of clients that the problem has data for", n)
	}
	for _, k := range []Setting{{"stop.target.metric", c.Stop.Target.Metric}, {"checkpoint.best", c.Checkpoint.Best}} {
		if d.OpenMetrics { // the run's summary says if the metric was never reported
			break
		}
		measured := slices.ContainsFunc(d.Measures, func(m problem.Measure) bool { return m.Name == k.Value })
		if k.Value != "" && len(d.Measures) > 0 && !measured {
			return c.Fault(k.Key, "%q: must be %s, which the trainer measures", k.Value, d.MeasureNames())
		}
		if d.IsNeutral(k.Value) {
			return c.Fault(k.Key, "%q: the trainer declares that this metric improves neither up nor down: take %s", k.Value, d.Measures[0].Name)
		}
	}
	if i := slices.IndexFunc(d.Samples, func(n int) bool { return n < 0 || n == 0 && !d.Private }); i >= 0 {
		return c.Fault(countKey, "client %d of %d holds no data: use fewer clients or another partition", i, d.Clients())
	}
	return c.fitsPrivacy(d)
}
