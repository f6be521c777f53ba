package config

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/aggregate"
	"weir/kind"
	"weir/ledger"
	"weir/problem"
	_ "weir/problem/none" // adds its kind
	"weir/problem/program"
	_ "weir/problem/quadratic" // adds its kind
	_ "weir/problem/waterfill" // adds its kind
)

// endsWithin is the time that the processes of a problem have to end before it is open.
const endsWithin = 500 * time.Millisecond

// OpenProblem returns the problem that c describes: a problem.Problem[float32] or a
// problem.Problem[float64]. Faults are those of Fault. Close the problem with problem.Close.
//
// Reading data can take minutes. Once ctx is done, OpenProblem returns its error, and what is still
// being read is closed when it is there.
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
	case <-time.After(endsWithin):
	}
	go func() {
		if r := <-opened; r.err == nil {
			problem.Close(r.problem) //nolint:errcheck // nobody uses it
		}
	}()
	return nil, ctx.Err()
}

func (c Config) openProblem(ctx context.Context, on problem.Machine) (any, error) {
	p, err := c.Problem.Open(ctx, c.run(on))
	return p, c.placed(err)
}

func (c Config) run(on problem.Machine) problem.Run {
	r := problem.Run{
		Name: c.Name, Clients: c.Clients.Count, Seed: c.Seed, Machine: on, Validation: c.Evaluate.Split == "validation",
		Target: c.Stop.Target.Metric, Best: c.Checkpoint.Best,
		Local: c.local(), Rules: problem.RulesNumbered(uint8(c.Rules())),
	}
	if c.Rules() >= ledger.RulesV4 {
		r.Start = string(c.Problem.Start)
	}
	if c.Local.Schedule.Changes() {
		r.Schedule = c.Local.Schedule.Factor
	}
	return r
}

// placed returns the fault of a key with the place where it was set, and other errors as they are.
func (c Config) placed(err error) error {
	if f := new(kind.Fault); errors.As(err, &f) {
		return c.Fault(f.Key, "%w", f.Err)
	}
	return err
}

// Described is a problem, or its description.
type Described = program.Described

// OpenCombiner starts the program that combines the updates of a run of p, and returns nil if the
// config has none. Close it with problem.Close, unless it is p.
func OpenCombiner[T problem.Float](ctx context.Context, c Config, on problem.Machine, p Described) (problem.Combiner[T], error) {
	by, combines := c.Aggregate.Combine.(aggregate.ByProgram)
	if !combines {
		return nil, nil //nolint:nilnil // the config has none
	}
	run := c.run(on)
	combiner, err := program.OpenCombiner[T](ctx, by, c.Problem.Config, &run, p)
	return combiner, c.placed(err)
}

// local returns the problem's part of the section local.
func (c Config) local() problem.Local {
	l := c.Local
	return problem.Local{
		LR: l.LR, Momentum: l.Momentum, WeightDecay: l.WeightDecay, Clip: l.Clip, Prox: l.Prox,
		Batch: int(l.Batch), Epochs: l.Epochs, Steps: max(l.Steps, l.StepsBySpeed),
	}
}

// Open is OpenProblem for a problem whose arithmetic is known.
func Open[T problem.Float](ctx context.Context, c Config, on problem.Machine) (problem.Problem[T], error) {
	opened, err := c.OpenProblem(ctx, on)
	if err != nil {
		return nil, err
	}
	p, ok := opened.(problem.Problem[T])
	if !ok {
		return nil, errors.Join(
			fmt.Errorf("problem.kind: %q: %T must be a problem of %T", problem.Kinds.NameOf(c.Problem.Config), opened, T(0)),
			problem.Close(opened),
		)
	}
	return p, nil
}

// Fits returns the difference between the config and the problem that was opened for it. Every
// client must hold data. In a private description 0 stands for a client of another worker.
func (c Config) Fits(d *problem.Description) error {
	if n := d.Clients(); n != c.Clients.Count {
		return c.Fault("clients.count", "must be %d: the problem has data for as many", n)
	}
	for _, k := range []Setting{{"stop.target.metric", c.Stop.Target.Metric}, {"checkpoint.best", c.Checkpoint.Best}} {
		measured := slices.ContainsFunc(d.Measures, func(m problem.Measure) bool { return m.Name == k.Value })
		if k.Value != "" && len(d.Measures) > 0 && !measured {
			return c.Fault(k.Key, "%q: must be %s, which the trainer measures", k.Value, d.MeasureNames())
		}
		if d.IsNeutral(k.Value) {
			return c.Fault(k.Key, "%q: the trainer says that it is better neither up nor down: take %s", k.Value, d.Measures[0].Name)
		}
	}
	if i := slices.IndexFunc(d.Samples, func(n int) bool { return n < 0 || n == 0 && !d.Private }); i >= 0 {
		return c.Fault("clients.count", "client %d of %d holds no data: take fewer clients or another partition", i, c.Clients.Count)
	}
	return nil
}
