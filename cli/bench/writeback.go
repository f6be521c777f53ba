package bench

import (
	"cmp"
	"context"
	_ "embed"
	"time"

	"weir/problem"
	"weir/trainer"
)

//go:embed writeback.py
var writeBackSource string

// maxWriteBackParameters is far beyond a CPU's caches, and takes little memory.
const maxWriteBackParameters = 25_000_000

// measureWriteBack times how a script writes a trained model of n parameters into weir's vector.
func (c *TrainerCmd) measureWriteBack(ctx context.Context, n int, dtype string) (trainerResult, error) {
	config := trainer.Config{Command: []string{cmp.Or(c.Python, "python3"), "-c", writeBackSource}, Processes: 1, Threads: 1}
	pool, err := trainer.Open[float32](ctx, config,
		trainer.RunInfo{Name: "bench", Kind: "sim", Clients: 1, Args: map[string]any{"n": n, "dtype": dtype}})
	if err != nil {
		return trainerResult{}, err
	}
	defer pool.Close() //nolint:errcheck // returns nil
	times := map[string][]time.Duration{}
	for rep := -1; rep < c.Reps; rep++ {
		report, err := pool.Work(ctx, problem.Round{}, make([]float32, pool.Dim), make([]float32, pool.Dim))
		if err != nil {
			return trainerResult{}, err
		}
		for _, m := range report.Metrics {
			if rep >= 0 {
				times[m.Name] = append(times[m.Name], time.Duration(1e9*m.Value))
			}
		}
	}
	r := trainerResult{Name: "torch write-back, " + dtype, N: n}
	r.NS, r.BestNS = medianAndMin(times["store"])
	one, _ := medianAndMin(times["copy"])
	r.OfMemcpy = float64(r.NS) / float64(one)
	return r, nil
}
