package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/config"
	"weir/problem"
	"weir/problem/program"
	"weir/vec"
)

type checkCmd struct {
	Trainer []string `arg:"" passthrough:"" placeholder:"CONFIG|PROGRAM" help:"A config, or a trainer with its arguments."`
	dataFolder
}

func (checkCmd) Help() string {
	return `Rounds must depend on their arguments alone: clients work in any order, and a round is repeated after a crash. The check
does the same round in two processes, and again after other rounds and an evaluation. It says

  which tensor differs, and whether something random has no seed or a client's state is kept outside its state
  which tensor becomes something that is not a number
  whether a round leaves the model, or a part of it, as it was
  which tensor of a torch model changes but is not saved, also in a round at the end of the run
  which metric depends on earlier rounds, so that the saved model would not reproduce it

The exit status is 1 if something is wrong. A program alone has ten clients, and the default section local.

Examples:
  weir check train.yaml --set local.lr=0.01
  weir check python train.py`
}

// Run checks a trainer.
func (c *checkCmd) Run(ctx context.Context, term terminal) error {
	cfg := config.Default()
	if name := c.Trainer[0]; slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(name)) {
		flags := flag.NewFlagSet("", flag.ContinueOnError) // what follows a program is its own, so kong has left them
		flags.SetOutput(io.Discard)
		var sets []string
		flags.Func("set", "", func(set string) error {
			sets = append(sets, set)
			return nil
		})
		flags.StringVar(&c.Data, "data", c.Data, "")
		err := flags.Parse(c.Trainer[1:])
		if err != nil || flags.NArg() > 0 {
			return usage("%s: after a config come only --set KEY=VALUE and --data DIR", strings.Join(c.Trainer[1:], " "))
		}
		if cfg, err = config.Load(name, sets); err != nil {
			return err
		}
	} else {
		cfg.Problem.Config = program.Config{Command: c.Trainer, DType: "float32"}
		cfg.Clients.Count = 10
	}
	if p, ok := cfg.Problem.Config.(program.Config); ok {
		p.Processes, p.Retries = 1, 0
		cfg.Problem.Config = p
	}
	on := problem.Machine{Data: c.Data, Warn: func(err error) { fmt.Fprintf(term.err, "warning: %v\n", err) }}
	if cfg.Problem.Float64() {
		return check[float64](ctx, cfg, on, term.out)
	}
	return check[float32](ctx, cfg, on, term.out)
}

// check opens a problem twice, so that a trainer has two processes, and compares their rounds.
func check[T vec.Float](ctx context.Context, cfg config.Config, on problem.Machine, out io.Writer) error {
	var both [2]checked[T]
	for i := range both {
		p, err := config.Open[T](ctx, cfg, on)
		if err != nil {
			return err
		}
		defer problem.Close(p) //nolint:errcheck // only its rounds count
		both[i] = checked[T]{problem: p, Description: *p.Describe()}
		if len(both[i].Tensors) == 0 {
			both[i].Tensors = []problem.Tensor{{Name: "x", Shape: []int{both[i].Dim}}}
		}
		if both[i].start, err = problem.Initial(p); err != nil {
			return err
		}
	}
	p, other := both[0], both[1]
	sizes := map[problem.Role]int{}
	for _, t := range p.Tensors {
		sizes[t.Role] += t.Size()
	}
	fmt.Fprintf(out, "%d tensors: %d parameters, %d averaged statistics; %d clients\n", len(p.Tensors), sizes[problem.Param],
		sizes[problem.Mean], p.Clients())
	if at := p.difference(p.start, other.start); at != "" {
		return wrong(out, "the initial model is another one in a new process: %s. Does something random have no seed?", at)
	}
	began := time.Now()
	first, err := p.work(ctx, 0, nil)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "a round takes %s; loss %.4g, samples: %d, steps: %d\n", seconds(time.Since(began).Seconds()), first.Loss,
		first.Samples, first.Steps)
	if err := p.moved(first, out); err != nil {
		return err
	}
	again, err := other.work(ctx, 0, nil)
	if err != nil {
		return err
	}
	if at := p.between(first, again); at != "" {
		return wrong(out, "the same round gives another result in a new process: %s. Does something random have no seed?", at)
	}
	client := min(1, p.Clients()-1)
	second, err := p.work(ctx, client, nil)
	if err != nil {
		return err
	}
	if _, err := p.work(ctx, 0, first.State); err != nil {
		return err
	}
	metrics, err := p.problem.Evaluate(ctx, p.start, problem.Sequential)
	if err != nil {
		return err
	}
	for _, m := range metrics {
		fmt.Fprintf(out, "%s of the initial model: %.4g\n", m.Name, m.Value)
	}
	if again, err = p.work(ctx, 0, nil); err != nil {
		return err
	}
	if at := p.between(first, again); at != "" {
		return wrong(out, "the same round gives another result after other rounds: %s. What a client must remember belongs into its state",
			at)
	}
	fmt.Fprintln(out, "the same round gives the same result, in two processes and after other rounds")
	if err := p.workLate(ctx, cfg, client, second.State, out); err != nil {
		return err
	}
	return p.compareMetrics(ctx, &other, first, out)
}

// lateVersion stands for the end of a run whose config has no stop.versions.
const lateVersion = 1000

// workLate does a round at the end of the run, by when a trainer may have unfrozen layers. Only
// what would end the run counts: the round's number, model and state do not belong together.
func (c *checked[T]) workLate(ctx context.Context, cfg config.Config, client int, state []byte, out io.Writer) error {
	version := uint64(lateVersion)
	if cfg.Stop.Versions > 0 {
		version = uint64(cfg.Stop.Versions) - 1
	}
	round := problem.Round{Client: client, Number: version + 1, Version: version, Seed: version, State: state}
	_, err := c.problem.Operator().Work(ctx, round, c.start, make([]T, c.Dim))
	if failure := new(problem.Failure); errors.As(err, &failure) {
		fmt.Fprintf(out, "a round at version %d could not be checked: %s\n", version, failure.What)
	} else if err != nil {
		return wrong(out, "in a round at version %d %v", version, err)
	}
	return nil
}

// measure evaluates the model after a round.
func (c *checked[T]) measure(ctx context.Context, r result[T]) (problem.Metrics, error) {
	x := slices.Clone(c.start)
	for i := range x {
		x[i] -= r.delta[i]
	}
	return c.problem.Evaluate(ctx, x, problem.Sequential)
}

// measureRepeatable is measure without the metrics that differ when it is repeated, such as a
// duration.
func (c *checked[T]) measureRepeatable(ctx context.Context, r result[T]) (problem.Metrics, error) {
	once, err := c.measure(ctx, r)
	if err != nil {
		return nil, err
	}
	twice, err := c.measure(ctx, r)
	return slices.DeleteFunc(once, func(m problem.Metric) bool { return !slices.Contains(twice, m) }), err
}

// compareMetrics checks that two processes which have done different rounds measure a model alike.
func (c *checked[T]) compareMetrics(ctx context.Context, other *checked[T], r result[T], out io.Writer) error {
	const tolerance = 1e-4 // relative: evaluations on a GPU differ in their last digits
	fresh, err := other.measureRepeatable(ctx, r)
	if err != nil {
		return err
	}
	metrics, err := c.measure(ctx, r)
	if err != nil {
		return err
	}
	for _, m := range metrics {
		for _, f := range fresh {
			if m.Name == f.Name && math.Abs(m.Value-f.Value) > tolerance*math.Abs(f.Value) {
				return wrong(out, "the same model has %s %.6g after one round, and %.6g after several: "+
					"the trainer learns something outside the model, which would not be saved", m.Name, f.Value, m.Value)
			}
		}
	}
	return nil
}

// wrong prints what is wrong with a trainer, and returns the error for it.
func wrong(out io.Writer, format string, args ...any) error {
	fmt.Fprintf(out, "WRONG: "+format+"\n", args...)
	return errSilent
}

// checked is one of the processes that are compared.
type checked[T vec.Float] struct {
	problem.Description
	problem problem.Problem[T]
	start   []T
}

// result is what a round has returned.
type result[T vec.Float] struct {
	problem.Report
	delta []T
}

// work does a round from the initial model: the client's first one, or the one after state.
func (c *checked[T]) work(ctx context.Context, client int, state []byte) (r result[T], err error) {
	round := problem.Round{Client: client, Number: 1, Seed: uint64(client) + 1, State: state}
	if state != nil {
		round.Number++
	}
	r.delta = make([]T, c.Dim)
	r.Report, err = c.problem.Operator().Work(ctx, round, c.start, r.delta)
	if err != nil {
		err = fmt.Errorf("client %d: %w", client, err)
	}
	return r, err
}

// moved checks that a round has trained the model.
func (c *checked[T]) moved(r result[T], out io.Writer) error {
	var still []string
	trained := 0
	for _, t := range c.Tensors {
		delta := r.delta[t.At:][:t.Size()]
		if !vec.Finite(delta) {
			return wrong(out, "tensor %s is not a number after a round: the training diverged", t.Name)
		}
		if t.Role != problem.Param {
			continue
		}
		trained++
		if !slices.ContainsFunc(delta, func(v T) bool { return v != 0 }) {
			still = append(still, t.Name)
		}
	}
	switch {
	case math.IsNaN(r.Loss):
		return wrong(out, "the loss of a round is not a number: the training diverged")
	case !slices.ContainsFunc(r.delta, func(v T) bool { return v != 0 }):
		return wrong(out, "a round leaves the model as it was: does the optimiser have the model's parameters?")
	case trained > 0 && len(still) == trained:
		return wrong(out, "a round changes statistics only: does the optimiser have the model's parameters?")
	case len(still) > 0:
		fmt.Fprintf(out, "a round leaves these tensors as they were: %s\n", strings.Join(still, ", "))
	}
	return nil
}

// between says how the results of a round differ, or is empty.
func (c *checked[T]) between(a, b result[T]) string {
	switch at := c.difference(a.delta, b.delta); {
	case at != "":
		return at
	case !slices.Equal(a.State, b.State):
		return "the client's state differs"
	case a.Loss != b.Loss || a.RMS != b.RMS || a.Samples != b.Samples || a.Steps != b.Steps:
		return fmt.Sprintf("it reports loss %v, samples: %d, steps: %d, and then loss %v, samples: %d, steps: %d", a.Loss, a.Samples,
			a.Steps, b.Loss, b.Samples, b.Steps)
	}
	return ""
}

// difference names the first tensor in which two vectors differ, or is empty.
func (c *checked[T]) difference(a, b []T) string {
	for _, t := range c.Tensors {
		most := 0.
		for i := t.At; i < t.At+t.Size(); i++ {
			most = max(most, math.Abs(float64(a[i]-b[i])))
		}
		if most > 0 {
			return fmt.Sprintf("tensor %s differs by up to %.2g", t.Name, most)
		}
	}
	return ""
}
