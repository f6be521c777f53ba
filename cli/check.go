package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/builtin"
	"weir/config"
	"weir/coordinator"
	"weir/problem"
	"weir/problem/program"
	"weir/simulate"
	"weir/vec"
	"weir/worker"
)

type checkCmd struct {
	Trainer []string `arg:"" passthrough:"" placeholder:"CONFIG|PROGRAM" help:"A config, or a trainer with its arguments."`
	dataFlag
}

func (checkCmd) Help() string {
	return `Checks that a trainer is deterministic. A round must depend only on its arguments, since clients run in any order and a
round is repeated after a crash. The check runs the same round in two processes, and again after other rounds and an
evaluation. It reports

  which tensor differs, and whether the cause is unseeded randomness or client state kept outside client.state
  which tensor becomes NaN or infinite
  whether a round leaves the model, or a part of it, unchanged
  which tensor of a torch model changes but is not saved, including in a round at the end of the run
  which metric depends on earlier rounds, so that the saved model would not reproduce it

For a large model it also says how much memory and disk space a node needs, and a worker with one client.

For a config with privacy, it first prints the plan and who learns what. That part needs neither the data nor the trainer.

The exit status is 1 if a check fails. Without a config, the program gets ten clients and the default local settings.

Examples:
  weir check train.yaml --set local.lr=0.01
  weir check python train.py`
}

// Run checks a trainer.
func (c *checkCmd) Run(ctx context.Context, term console.Terminal) error {
	cfg, name := config.Default(), c.Trainer[0]
	_, notAProgram := exec.LookPath(name)
	if notAProgram != nil && builtin.IsConfigName(name) || slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(name)) {
		flags := flag.NewFlagSet("", flag.ContinueOnError) // kong passes these arguments through unparsed
		flags.SetOutput(io.Discard)
		var sets []string
		flags.Func("set", "", func(set string) error {
			sets = append(sets, set)
			return nil
		})
		flags.StringVar(&c.Data, "data", c.Data, "")
		err := flags.Parse(c.Trainer[1:])
		if err != nil || flags.NArg() > 0 {
			return console.Usagef("%s: after a config come only --set KEY=VALUE and --data DIR", strings.Join(c.Trainer[1:], " "))
		}
		if name, err = builtin.ResolveConfig(name); err != nil {
			return err
		}
		if cfg, err = config.Load(name, sets); err != nil {
			return err
		}
		if err := printPrivacyPlan(term.Out, cfg); err != nil {
			return err
		}
	} else {
		cfg.Problem.Config = program.Config{Command: c.Trainer, DType: "float32"}
		cfg.Clients.Count = 10
	}
	if p, ok := cfg.Problem.Config.(program.Config); ok {
		if p.Retries = 0; !p.Isolate { // isolated clients have a process each
			p.Processes = 1
		}
		cfg.Problem.Config = p
	}
	on := problem.Machine{Data: c.Data, Warn: func(err error) { fmt.Fprintf(term.Err, "warning: %v\n", err) }}
	if cfg.Problem.Float64() {
		return checkDeterminism[float64](ctx, cfg, on, term.Out)
	}
	return checkDeterminism[float32](ctx, cfg, on, term.Out)
}

// checkDeterminism opens a problem twice, so that a trainer has two processes, and compares their
// rounds.
func checkDeterminism[T vec.Float](ctx context.Context, cfg config.Config, on problem.Machine, out io.Writer) error {
	var both [2]trainerInstance[T]
	for i := range both {
		p, err := config.Open[T](ctx, cfg, on)
		if err != nil {
			return err
		}
		defer problem.Close(p) //nolint:errcheck // only the rounds are being checked
		if cfg.Privacy.Enabled() {
			if err := cfg.Fits(p.Describe()); err != nil {
				return err
			}
		}
		both[i] = trainerInstance[T]{problem: p, Description: *p.Describe()}
		if len(both[i].Tensors) == 0 {
			both[i].Tensors = []problem.Tensor{{Name: "x", Shape: []int{both[i].Dim}}}
		}
		if both[i].initialModel, err = problem.Initial(p); err != nil {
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
	if node := coordinator.EstimateNeed(cfg, p.Dim); node.IsNotable() {
		fmt.Fprintf(out, "%v\n%v\n", node, worker.EstimateNeed(cfg, p.Dim, 1, 1))
	}
	if text := simulate.DescribeNeed[T](cfg, p.Dim); text != "" {
		fmt.Fprintln(out, text)
	}
	if at := p.diffTensors(p.initialModel, other.initialModel); at != "" {
		return failCheck(out, "the initial model is another one in a new process: %s. Does something random have no seed?", at)
	}
	began := time.Now()
	first, err := p.runRound(ctx, 0, nil)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "the first round takes %s, with any warm-up; loss %.4g, samples: %d, steps: %d\n",
		console.FormatSeconds(time.Since(began).Seconds()), first.Loss, first.Samples, first.Steps)
	if err := p.checkParametersUpdated(first, out); err != nil {
		return err
	}
	again, err := other.runRound(ctx, 0, nil)
	if err != nil {
		return err
	}
	if at := p.diffRoundResults(first, again); at != "" {
		return failCheck(out, "the same round gives another result in a new process: %s. Does something random have no seed?", at)
	}
	client := min(1, p.Clients()-1)
	second, err := p.runRound(ctx, client, nil)
	if err != nil {
		return err
	}
	if _, err := p.runRound(ctx, 0, first.State); err != nil {
		return err
	}
	var metrics problem.Metrics
	if cfg.Privacy.AllowsEvaluation() { // otherwise the run never evaluates, so the trainer need not be able to
		if metrics, err = p.problem.Evaluate(ctx, p.initialModel, problem.Sequential); err != nil {
			return err
		}
	}
	for _, m := range metrics {
		fmt.Fprintf(out, "%s of the initial model: %.4g\n", m.Name, m.Value)
	}
	began = time.Now()
	if again, err = p.runRound(ctx, 0, nil); err != nil {
		return err
	}
	fmt.Fprintf(out, "a round takes %s\n", console.FormatSeconds(time.Since(began).Seconds()))
	if at := p.diffRoundResults(first, again); at != "" {
		where := "client.state"
		if c, ok := cfg.Problem.Config.(program.Config); ok && c.Isolate {
			where += ", or in keep if the script calls weir.join"
		}
		return failCheck(out, "the same round gives another result after other rounds: %s. Keep what a client must remember in %s", at, where)
	}
	fmt.Fprintln(out, "the same round gives the same result, in two processes and after other rounds")
	if err := p.checkLateRound(ctx, cfg, client, second.State, out); err != nil || !cfg.Privacy.AllowsEvaluation() {
		return err
	}
	return p.compareMetrics(ctx, &other, first, out)
}

// defaultLastVersion stands in for the end of a run whose config has no stop.versions.
const defaultLastVersion = 1000

// checkLateRound runs a round at the end of the run, when a trainer may have unfrozen layers. Only
// fatal errors fail the check, since the round's number, model and state are not consistent.
func (c *trainerInstance[T]) checkLateRound(ctx context.Context, cfg config.Config, client int, state []byte, out io.Writer) error {
	version := uint64(defaultLastVersion)
	if cfg.Stop.Versions > 0 {
		version = uint64(cfg.Stop.Versions) - 1
	}
	round := problem.Round{Client: client, Number: version + 1, Version: version, Seed: version, State: state}
	_, err := c.problem.Operator().Work(ctx, round, c.initialModel, make([]T, c.Dim))
	if failure := new(problem.Failure); errors.As(err, &failure) {
		fmt.Fprintf(out, "a round at version %d could not be checked: %s\n", version, failure.What)
	} else if err != nil {
		return failCheck(out, "in a round at version %d %v", version, err)
	}
	return nil
}

// evaluateAfterRound evaluates the model that results from a round.
func (c *trainerInstance[T]) evaluateAfterRound(ctx context.Context, r roundResult[T]) (problem.Metrics, error) {
	x := slices.Clone(c.initialModel)
	for i := range x {
		x[i] -= r.delta[i]
	}
	return c.problem.Evaluate(ctx, x, problem.Sequential)
}

// evaluateDeterministic is evaluateAfterRound without the metrics that differ between two
// evaluations, such as a duration.
func (c *trainerInstance[T]) evaluateDeterministic(ctx context.Context, r roundResult[T]) (problem.Metrics, error) {
	once, err := c.evaluateAfterRound(ctx, r)
	if err != nil {
		return nil, err
	}
	twice, err := c.evaluateAfterRound(ctx, r)
	return slices.DeleteFunc(once, func(m problem.Metric) bool { return !slices.Contains(twice, m) }), err
}

// compareMetrics checks that two processes get the same metrics for a model, although they have
// run different rounds.
func (c *trainerInstance[T]) compareMetrics(ctx context.Context, other *trainerInstance[T], r roundResult[T], out io.Writer) error {
	const tolerance = 1e-4 // relative: evaluations on a GPU differ in their last digits
	fresh, err := other.evaluateDeterministic(ctx, r)
	if err != nil {
		return err
	}
	metrics, err := c.evaluateAfterRound(ctx, r)
	if err != nil {
		return err
	}
	for _, m := range metrics {
		for _, f := range fresh {
			if m.Name == f.Name && math.Abs(m.Value-f.Value) > tolerance*math.Abs(f.Value) {
				return failCheck(out, "the same model has %s %.6g after one round, and %.6g after several: "+
					"the trainer learns something outside the model, which would not be saved", m.Name, f.Value, m.Value)
			}
		}
	}
	return nil
}

// failCheck prints a failed check, and returns the error that ends the command.
func failCheck(out io.Writer, format string, args ...any) error {
	fmt.Fprintf(out, "WRONG: "+format+"\n", args...)
	return errAlreadyReported
}

// trainerInstance is one of the two trainer processes that are compared.
type trainerInstance[T vec.Float] struct {
	problem.Description
	problem      problem.Problem[T]
	initialModel []T
}

// roundResult is the report and the update that a round returned.
type roundResult[T vec.Float] struct {
	problem.Report
	delta []T
}

// runRound trains from the initial model. It is the client's first round if state is nil, and
// otherwise its second.
func (c *trainerInstance[T]) runRound(ctx context.Context, client int, state []byte) (r roundResult[T], err error) {
	round := problem.Round{Client: client, Number: 1, Seed: uint64(client) + 1, State: state}
	if state != nil {
		round.Number++
	}
	r.delta = make([]T, c.Dim)
	r.Report, err = c.problem.Operator().Work(ctx, round, c.initialModel, r.delta)
	if err != nil {
		err = fmt.Errorf("client %d: %w", client, err)
	}
	return r, err
}

// checkParametersUpdated checks that a round changed the model's parameters, and left them finite.
func (c *trainerInstance[T]) checkParametersUpdated(r roundResult[T], out io.Writer) error {
	var still []string
	trained := 0
	for _, t := range c.Tensors {
		delta := r.delta[t.At:][:t.Size()]
		if !vec.Finite(delta) {
			return failCheck(out, "tensor %s is not a number after a round: the training diverged", t.Name)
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
		return failCheck(out, "the loss of a round is not a number: the training diverged")
	case !slices.ContainsFunc(r.delta, func(v T) bool { return v != 0 }):
		return failCheck(out, "a round leaves the model as it was: does the optimiser have the model's parameters?")
	case trained > 0 && len(still) == trained:
		return failCheck(out, "a round changes statistics only: does the optimiser have the model's parameters?")
	case len(still) > 0:
		fmt.Fprintf(out, "a round leaves these tensors as they were: %s\n", strings.Join(still, ", "))
	}
	return nil
}

// diffRoundResults describes how two results of a round differ, or returns "" if they are equal.
func (c *trainerInstance[T]) diffRoundResults(a, b roundResult[T]) string {
	switch at := c.diffTensors(a.delta, b.delta); {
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

// diffTensors describes the first tensor in which two vectors differ, or returns "".
func (c *trainerInstance[T]) diffTensors(a, b []T) string {
	for _, t := range c.Tensors {
		maxDiff := 0.
		for i := t.At; i < t.At+t.Size(); i++ {
			maxDiff = max(maxDiff, math.Abs(float64(a[i]-b[i])))
		}
		if maxDiff > 0 {
			return fmt.Sprintf("tensor %s differs by up to %.2g", t.Name, maxDiff)
		}
	}
	return ""
}
