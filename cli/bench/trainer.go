package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	"weir/cli/console"
	"weir/internal/words"
	"weir/problem"
	"weir/trainer"
)

// TrainerCmd is the command weir bench trainer.
type TrainerCmd struct {
	JSON   bool   `name:"json" help:"Print the results as JSON."`
	N      []int  `name:"n" default:"25000000,124000000" help:"Model sizes to hand over to a trainer, in float32 values (default ${default})."`
	Reps   int    `default:"15" help:"Number of repetitions of each case; the median is reported (default ${default})."`
	Torch  bool   `default:"true" negatable:"" help:"Measure rounds of a torch trainer."`
	Python string `placeholder:"PROGRAM" help:"Python interpreter with torch and weir installed, for the torch trainer (default: python3, if it has them)."`
	// Play turns this process into a no-op trainer with that many parameters.
	Play int `hidden:""`
}

// Help returns the command's long help text.
func (TrainerCmd) Help() string {
	return `A hand-over is a round of a no-op trainer: weir passes the model to the trainer, and computes the update from the model that
comes back. Sizes that exceed the available memory are skipped.

A torch trainer takes one step on 20 samples in each round. The bare loop takes the same steps in the same process,
without weir. "Simulated" is a complete run, which also encodes and aggregates every update. A write-back copies
a script's trained model, in float32 or bfloat16, into weir's vector; it is timed by the CPU time of one thread.

  of_memcpy    time relative to one copy of the vector; target: at most 4, and 3 for a write-back
  of_bare      rounds per second relative to the bare loop; target: .85 at 7,850 parameters, .90 at 159,010
  cpu_of_bare  the same by the trainer's CPU time, which is less sensitive to other load on the machine
  of_one       rounds per second relative to one process; target: 1.7 on two cores

Example:
  weir bench trainer --json`
}

// Validate is called by the parser of the command line.
func (c *TrainerCmd) Validate() error {
	for _, n := range c.N {
		if n < 1 || n > maxModelParameters {
			return fmt.Errorf("--n=%d: must be 1 to %d", n, maxModelParameters)
		}
	}
	if c.Reps < 1 {
		return fmt.Errorf("--reps=%d: must be at least 1", c.Reps)
	}
	return nil
}

// maxModelParameters is the longest vector that package trainer allows.
const maxModelParameters = 1 << 28

// trainerResult is the result of a case.
type trainerResult struct {
	Name      string  `json:"name"`
	N         int     `json:"n"`       // parameters
	NS        int64   `json:"ns"`      // median duration of a round
	BestNS    int64   `json:"best_ns"` // far below the median when the machine had other work
	OfMemcpy  float64 `json:"of_memcpy,omitzero"`
	OfBare    float64 `json:"of_bare,omitzero"`
	CPUOfBare float64 `json:"cpu_of_bare,omitzero"`
	OfOne     float64 `json:"of_one,omitzero"`
}

// Run measures every case and prints a table or JSON.
func (c *TrainerCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Play > 0 {
		return runNoopTrainer(c.Play)
	}
	var results []trainerResult
	for _, n := range c.N {
		// The model, the update and the trainer's two slots make four vectors; double that for
		// headroom.
		if need, free := 8*4*uint64(n), availableMemory(); free > 0 && need > free {
			fmt.Fprintf(term.Err, "skipping the hand-over of %d values: it needs %s of memory, but only %s is available\n",
				n, words.Bytes(need), words.Bytes(free))
			continue
		}
		fmt.Fprintf(term.Err, "hand-over of %d values, repetitions: %d\n", n, c.Reps)
		r, err := c.measureHandOver(ctx, n)
		if err != nil {
			return err
		}
		results = append(results, r)
	}
	if c.Torch {
		torch, err := c.measureTorch(ctx, term)
		if err != nil {
			return err
		}
		results = append(results, torch...)
	}
	if c.JSON {
		return console.PrintJSON(term.Out, results)
	}
	known := func(v float64) string {
		if v == 0 {
			return "–"
		}
		return fmt.Sprintf("%.2f", v)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "parameters\tmedian\tbest\tof memcpy\tof bare\tCPU of bare\tof one\t  case")
	for _, r := range results {
		fmt.Fprintf(table, "%d\t%.3f ms\t%.3f ms\t%s\t%s\t%s\t%s\t  %s\n", r.N, float64(r.NS)/1e6, float64(r.BestNS)/1e6,
			known(r.OfMemcpy), known(r.OfBare), known(r.CPUOfBare), known(r.OfOne), r.Name)
	}
	return table.Flush()
}

// measureHandOver times the rounds of a no-op trainer, interleaved with plain copies of its vector.
func (c *TrainerCmd) measureHandOver(ctx context.Context, n int) (trainerResult, error) {
	self, err := os.Executable()
	if err != nil {
		return trainerResult{}, err
	}
	command := []string{self, "bench", "trainer", "--play", strconv.Itoa(n)}
	pool, err := trainer.Open[float32](ctx, trainer.Config{Command: command, Processes: 1},
		trainer.RunInfo{Name: "bench", Kind: "sim", Clients: 1})
	if err != nil {
		return trainerResult{}, err
	}
	defer pool.Close() //nolint:errcheck // returns nil
	// Fill both vectors: untouched pages all map to the same zero page, which would be too fast.
	x, delta := slices.Repeat([]float32{1}, n), slices.Repeat([]float32{2}, n)
	var copies, rounds []time.Duration
	for rep := -2; rep < c.Reps; rep++ {
		began := time.Now()
		copy(delta, x)
		copied := time.Now()
		if _, err := pool.Work(ctx, problem.Round{}, x, delta); err != nil {
			return trainerResult{}, err
		}
		if rep >= 0 {
			copies, rounds = append(copies, copied.Sub(began)), append(rounds, time.Since(copied))
		}
	}
	r := trainerResult{Name: "hand-over", N: n}
	r.NS, r.BestNS = medianAndMin(rounds)
	one, _ := medianAndMin(copies)
	r.OfMemcpy = float64(r.NS) / float64(one)
	return r, nil
}

// medianAndMin sorts times, and returns their median and minimum in nanoseconds.
func medianAndMin(times []time.Duration) (median, best int64) {
	slices.Sort(times)
	return max(1, int64(times[len(times)/2])), max(1, int64(times[0]))
}

// measureTorch times the rounds of torch trainers. Without --python, a missing torch is no error.
func (c *TrainerCmd) measureTorch(ctx context.Context, term console.Terminal) ([]trainerResult, error) {
	var results []trainerResult
	for _, widths := range [][]int{{784, 10}, {784, 200, 10}} {
		b, err := openTorchBench(ctx, c.Python, widths)
		if missing := new(trainer.Error); c.Python == "" && errors.As(err, &missing) {
			fmt.Fprintf(term.Err, "torch trainers: left out; --python names a Python with torch and the package weir\n%v\n", err)
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(term.Err, "torch trainers of %d parameters, repetitions: %d\n", b.oneProcessPool.Dim, c.Reps)
		r, err := b.measure(ctx, c.Reps)
		b.close()
		if err != nil {
			return nil, err
		}
		results = append(results, r...)
	}
	for _, dtype := range []string{"float32", "bfloat16"} {
		r, err := c.measureWriteBack(ctx, slices.Min(append(c.N, maxWriteBackParameters)), dtype)
		if err != nil {
			return nil, err
		}
		results = append(results, r)
	}
	return results, nil
}
