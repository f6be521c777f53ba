package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"text/tabwriter"
	"time"

	"weir/cli/console"
	"weir/problem/waterfill"
)

// WaterfillCmd is the command weir bench waterfill.
type WaterfillCmd struct {
	JSON bool `name:"json" help:"Print the results as JSON."`
	Reps int  `default:"12" help:"Number of repetitions of each case; the median is reported (default ${default})."`
}

// Help returns the command's long help text.
func (WaterfillCmd) Help() string {
	return `A sweep is one simultaneous iteration of 1,000 users on 1,024 carriers, on all cores: interference from 20 others,
water-filling and residual of every user. A fill is one water-filling of 4,096 carriers, on one thread.

Targets on two cores:

  sweep   20 per second, 50 ms
  fill    150 us

Example:
  weir bench waterfill --json`
}

// waterfillResult is the result of one water-filling case.
type waterfillResult struct {
	Name      string  `json:"name"`
	Cores     int     `json:"cores"`
	NS        int64   `json:"ns"` // median
	BestNS    int64   `json:"best_ns"`
	PerSecond float64 `json:"per_second"` // reciprocal of the median time
}

// Run measures every case and prints a table or JSON.
func (c *WaterfillCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Reps < 1 {
		return console.Usagef("--reps=%d: must be at least 1", c.Reps)
	}
	fmt.Fprintf(term.Err, "3 cases, repetitions: %d\n", c.Reps)
	sweeps, err := c.timeGameIterations(ctx)
	if err != nil {
		return err
	}
	results := []waterfillResult{
		summarizeTimings("sweep 1,000 x 1,024, 20 neighbours", runtime.GOMAXPROCS(0), sweeps),
		summarizeTimings("fill 4,096", 1, c.timeWaterFillings(false)),
		summarizeTimings("fill 4,096 with masks", 1, c.timeWaterFillings(true)),
	}
	if c.JSON {
		return console.PrintJSON(term.Out, results)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "median\tbest\tper second\tcores\t  case\t")
	for _, r := range results {
		fmt.Fprintf(table, "%.1f us\t%.1f us\t%s\t%d\t  %s\t\n", float64(r.NS)/1e3, float64(r.BestNS)/1e3,
			console.FormatNumber(r.PerSecond), r.Cores, r.Name)
	}
	return table.Flush()
}

func summarizeTimings(name string, cores int, times []time.Duration) waterfillResult {
	slices.Sort(times)
	median := times[len(times)/2]
	return waterfillResult{Name: name, Cores: cores, NS: int64(median), BestNS: int64(times[0]), PerSecond: 1 / median.Seconds()}
}

// timeGameIterations times the iterations of a game that is far from converged.
func (c *WaterfillCmd) timeGameIterations(ctx context.Context) ([]time.Duration, error) {
	g, err := waterfill.Generator{Kind: waterfill.Rayleigh, Users: 1000, Carriers: 1024, Cross: 1, Neighbours: 20, Seed: 1}.Draw()
	if err != nil {
		return nil, err
	}
	var times []time.Duration
	var last time.Time
	opt := waterfill.DefaultOptions()
	opt.Max = c.Reps + 1
	opt.Observe = func(s waterfill.Step) {
		if s.Iteration > 1 { // the first sweep runs with a cold cache
			times = append(times, time.Since(last))
		}
		last = time.Now()
	}
	_, err = waterfill.Solve(ctx, g, opt)
	return times, err
}

// timeWaterFillings times single water-fillings, each on freshly drawn noise levels.
func (c *WaterfillCmd) timeWaterFillings(masked bool) []time.Duration {
	const carriers, each = 4096, 50
	r := rand.New(rand.NewPCG(1, 1))
	insr, p := make([]float64, carriers), make([]float64, carriers)
	var mask []float64
	if masked {
		mask = make([]float64, carriers)
	}
	var filler waterfill.Filler
	times := make([]time.Duration, 0, c.Reps*each)
	for range c.Reps * each {
		for k := range insr {
			insr[k] = r.ExpFloat64() / r.ExpFloat64() // noise over a Rayleigh gain
			if masked {
				mask[k] = r.ExpFloat64()
			}
		}
		began := time.Now()
		filler.Fill(p, insr, mask, carriers/4)
		times = append(times, time.Since(began))
	}
	return times
}
