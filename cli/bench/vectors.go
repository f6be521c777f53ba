package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"text/tabwriter"
	"time"

	"weir/cli/console"
	"weir/compress"
)

// vectorFlags are the flags shared by the benchmarks that work on one long vector.
type vectorFlags struct {
	JSON bool `name:"json" help:"Print the results as JSON."`
	N    int  `name:"n" default:"25000000" help:"Length of the vector, in float32 values (default ${default})."`
	Reps int  `default:"15" help:"Number of repetitions of each case; the median is reported (default ${default})."`
}

// maxVectorLength limits --n, since the cases together allocate up to 90 bytes per value.
const maxVectorLength = 1_000_000_000

// Validate is called by the parser of the command line.
func (f *vectorFlags) Validate() error {
	if f.N < 1 || f.N > maxVectorLength {
		return fmt.Errorf("--n=%d: must be 1 to %d", f.N, maxVectorLength)
	}
	if f.Reps < 1 {
		return fmt.Errorf("--reps=%d: must be at least 1", f.Reps)
	}
	return nil
}

// gaussianVector returns the vector that the cases encode: n independent Gaussian values from a
// fixed seed.
func (f *vectorFlags) gaussianVector() []float32 {
	random := rand.New(rand.NewPCG(1, 2))
	x := make([]float32, f.N)
	for i := range x {
		x[i] = float32(random.NormFloat64())
	}
	return x
}

// vectorBenchmarkCase is an operation to time. Its run function reuses buffers, and allocates
// nothing once they have grown.
type vectorBenchmarkCase struct {
	name          string
	codec         *compress.Codec[float32] // nil if the case encodes nothing
	encodedUpdate []byte                   // the output of run
	run           func(*vectorBenchmarkCase) error
}

// vectorResult is the result of a case.
type vectorResult struct {
	Name         string  `json:"name"`
	N            int     `json:"n"`
	Threads      int     `json:"threads"`
	GBpsInput    float64 `json:"gbps_input"`     // 4n bytes divided by the median time, in GB/s
	Ratio        float64 `json:"ratio"`          // compression ratio: 4n divided by the update's size
	BitsPerIndex float64 `json:"bits_per_index"` // 0 if no indices are sent
	NS           int64   `json:"ns"`             // median
	BestNS       int64   `json:"best_ns"`        // far below the median when the machine had other work
}

// measure times every case. The cases are interleaved, so that other load on the machine affects
// them equally.
func (f *vectorFlags) measure(ctx context.Context, term console.Terminal, cases []vectorBenchmarkCase) ([]vectorResult, error) {
	fmt.Fprintf(term.Err, "%d cases, repetitions: %d\n", len(cases), f.Reps)
	times := make([][]time.Duration, len(cases))
	for i := range times {
		times[i] = make([]time.Duration, 0, f.Reps)
	}
	const warmUp = 2 // a client's later updates differ from its first
	for rep := -warmUp; rep < f.Reps; rep++ {
		if rep == 0 {
			runtime.GC() // nothing allocates after this, so no collection is timed
		}
		for i := range cases {
			if ctx.Err() != nil {
				return nil, errors.New("interrupted")
			}
			began := time.Now()
			err := cases[i].run(&cases[i])
			took := time.Since(began)
			if err != nil {
				return nil, fmt.Errorf("case %s: %w", cases[i].name, err)
			}
			if rep >= 0 {
				times[i] = append(times[i], took)
			}
		}
	}
	results := make([]vectorResult, len(cases))
	for i, c := range cases {
		slices.Sort(times[i])
		results[i] = c.result(f.N, times[i][len(times[i])/2], times[i][0])
	}
	return results, nil
}

func (c *vectorBenchmarkCase) result(n int, median, best time.Duration) vectorResult {
	r := vectorResult{Name: c.name, N: n, Threads: 1, Ratio: 1, NS: median.Nanoseconds(), BestNS: best.Nanoseconds()}
	r.GBpsInput = 4 * float64(n) / float64(max(r.NS, 1))
	if c.codec != nil {
		r.Ratio = 4 * float64(n) / float64(len(c.encodedUpdate))
		r.BitsPerIndex = bitsPerIndex(c.codec, c.encodedUpdate)
	}
	return r
}

// bitsPerIndex returns the mean size of an index in a sparse update: the payload minus the values
// (see FORMAT.md in package compress). It returns 0 for other updates, which have no indices.
func bitsPerIndex(codec *compress.Codec[float32], update []byte) float64 {
	var size, count int
	for rest := update; len(rest) > 0; {
		f, after, err := codec.Parse(rest)
		if err != nil || f.Kind != compress.KindSparse {
			return 0
		}
		k := int(f.Count)
		values := 4 * k
		if f.Values == compress.Int8 {
			values = k + 4*((k+255)/256) // one 4-byte scale for every 256 values
		}
		size, count, rest = size+int(f.Payload)-values, count+k, after
	}
	return 8 * float64(size) / float64(max(count, 1))
}

// printResults prints the results as a table, or as JSON.
func (f *vectorFlags) printResults(term console.Terminal, results []vectorResult) error {
	if f.JSON {
		return console.PrintJSON(term.Out, results)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "median\tbest\tGB/s of input\tratio\tbits/index\t  case")
	for _, r := range results {
		fmt.Fprintf(table, "%.2f ms\t%.2f ms\t%.2f\t%.1f\t%s\t  %s\n",
			float64(r.NS)/1e6, float64(r.BestNS)/1e6, r.GBpsInput, r.Ratio, formatOrDash("%.2f", r.BitsPerIndex), r.Name)
	}
	return table.Flush()
}

// formatOrDash formats v, or returns a dash if v is 0, which stands for "not applicable".
func formatOrDash(format string, v float64) string {
	if v == 0 {
		return "–"
	}
	return fmt.Sprintf(format, v)
}
