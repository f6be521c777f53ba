package bench

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"weir/aggregate"
	"weir/config"
	"weir/problem"
	"weir/simulate"
	"weir/trainer"
)

//go:embed torch_trainer.py
var torchTrainerSource string

// torchRoundsPerTiming is the number of rounds in one timing. It is large enough to amortise
// start-up and shutdown: a simulated run first allocates memory for all active clients, and one of
// two processes finishes first.
const torchRoundsPerTiming = 1000

// torchBench holds two pools of the same torch trainer, with one process and with two.
type torchBench struct {
	oneProcessPool, twoProcessPool *trainer.Pool[float32]
}

func openTorchBench(ctx context.Context, python string, widths []int) (*torchBench, error) {
	open := func(processes int) (*trainer.Pool[float32], error) {
		c := trainer.Config{Command: []string{cmp.Or(python, "python3"), "-c", torchTrainerSource}, Processes: processes, Threads: 1}
		return trainer.Open[float32](ctx, c, trainer.RunInfo{
			Name: "bench", Kind: "sim", Clients: clientCount, Args: map[string]any{"widths": widths}, Local: map[string]any{"epochs": 1},
		})
	}
	one, err := open(1)
	if err != nil {
		return nil, err
	}
	two, err := open(2)
	if err != nil {
		return nil, errors.Join(err, one.Close())
	}
	return &torchBench{one, two}, nil
}

func (b *torchBench) close() {
	b.oneProcessPool.Close() //nolint:errcheck // returns nil
	b.twoProcessPool.Close() //nolint:errcheck // returns nil
}

// measure times all cases, interleaved so that other load on the machine affects them equally.
func (b *torchBench) measure(ctx context.Context, reps int) ([]trainerResult, error) {
	cases := []struct {
		name      string
		pool      *trainer.Pool[float32]
		run       func(context.Context, *stepCountingTrainer) error
		wall, cpu []time.Duration
	}{
		{name: "torch, bare loop", pool: b.oneProcessPool, run: runBareLoop},
		{name: "torch, one process", pool: b.oneProcessPool, run: runRounds},
		{name: "torch, two processes", pool: b.twoProcessPool, run: runRounds},
		{name: "torch, one process, simulated", pool: b.oneProcessPool, run: runSimulated},
		{name: "torch, two processes, simulated", pool: b.twoProcessPool, run: runSimulated},
	}
	for rep := -1; rep < reps; rep++ {
		for i := range cases {
			c, run := &cases[i], &stepCountingTrainer{Problem: cases[i].pool}
			began := time.Now()
			if err := c.run(ctx, run); err != nil {
				return nil, err
			}
			if took := time.Since(began); rep >= 0 {
				c.wall, c.cpu = append(c.wall, took/time.Duration(run.steps)), append(c.cpu, run.cpuPerStep())
			}
		}
	}
	results := make([]trainerResult, len(cases))
	var bareCPU float64
	for i, c := range cases {
		r := &results[i]
		r.Name, r.N = c.name, c.pool.Dim
		r.NS, r.BestNS = medianAndMin(c.wall)
		median, _ := medianAndMin(c.cpu)
		switch cpu := float64(median); {
		case i == 0:
			bareCPU = cpu
		case c.pool == b.oneProcessPool:
			r.OfBare, r.CPUOfBare = float64(results[0].NS)/float64(r.NS), bareCPU/cpu
		default:
			r.OfOne = float64(results[i-1].NS) / float64(r.NS)
		}
	}
	return results, nil
}

// stepCountingTrainer wraps a trainer to count its steps. The benchmark's trainer reports its
// cumulative CPU time, in seconds, in place of a loss.
type stepCountingTrainer struct {
	problem.Problem[float32]

	mu                              sync.Mutex
	steps                           int
	firstCPUSeconds, lastCPUSeconds float64
	stepsAtFirstReport              int // steps completed when firstCPUSeconds was reported
}

// Operator implements problem.Problem.
func (r *stepCountingTrainer) Operator() problem.Operator[float32] { return r }

// Work implements problem.Operator.
func (r *stepCountingTrainer) Work(ctx context.Context, round problem.Round, x, delta []float32) (problem.Report, error) {
	report, err := r.Problem.Operator().Work(ctx, round, x, delta)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.steps += report.Steps
	if r.firstCPUSeconds == 0 {
		r.firstCPUSeconds, r.stepsAtFirstReport = report.Loss, r.steps
	}
	r.lastCPUSeconds = max(r.lastCPUSeconds, report.Loss)
	return report, err
}

// cpuPerStep returns the CPU time of one step. It is only meaningful with a single process.
func (r *stepCountingTrainer) cpuPerStep() time.Duration {
	return time.Duration(1e9 * (r.lastCPUSeconds - r.firstCPUSeconds) / float64(max(1, r.steps-r.stepsAtFirstReport)))
}

// runBareLoop takes all steps in a single round, after a one-step round that reads the CPU clock.
func runBareLoop(ctx context.Context, r *stepCountingTrainer) error {
	x, delta := make([]float32, r.Describe().Dim), make([]float32, r.Describe().Dim)
	for _, steps := range []float64{1, torchRoundsPerTiming} {
		if _, err := r.Work(ctx, problem.Round{Epochs: steps}, x, delta); err != nil {
			return err
		}
	}
	return nil
}

// runRounds takes one step per round, with as many concurrent rounds as the trainer asks for.
func runRounds(ctx context.Context, r *stepCountingTrainer) error {
	var all errgroup.Group
	x := make([]float32, r.Describe().Dim)
	var next atomic.Int64
	for range r.Describe().Rounds {
		all.Go(func() error {
			delta := make([]float32, len(x))
			for next.Add(1) <= torchRoundsPerTiming {
				if _, err := r.Work(ctx, problem.Round{}, x, delta); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return all.Wait()
}

// runSimulated runs a simulation whose clients take one step per round.
func runSimulated(ctx context.Context, r *stepCountingTrainer) error {
	c := config.Default()
	c.Problem.Config = preopenedProblem{r}
	c.Clients.Count, c.Clients.Concurrency = clientCount, 30
	c.Aggregate.Policy = aggregate.FedBuff{Size: 10}
	c.Stop.Versions = torchRoundsPerTiming / 10
	c.Evaluate.Every.Versions = c.Stop.Versions
	_, err := simulate.Run(ctx, c, simulate.Options{})
	return err
}

// preopenedProblem is a problem.Config for a problem that is already open, and outlives the run.
type preopenedProblem struct{ *stepCountingTrainer }

// Open implements problem.Config.
func (o preopenedProblem) Open(context.Context, problem.Run) (any, error) {
	return o.stepCountingTrainer, nil
}

// Float64 implements problem.Config.
func (preopenedProblem) Float64() bool { return false }

// Measures implements problem.Config.
func (preopenedProblem) Measures() []problem.Measure { return nil }
