package simulate

import (
	"context"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"weir/config"
	"weir/problem"
	"weir/record"
)

func configured(t *testing.T, sets []string) config.Config {
	t.Helper()
	cfg, err := config.New(sets...)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// cachingMachine lets tests share data sets: a small run takes no longer than generating its data.
var cachingMachine = problem.Machine{Data: os.Getenv("WEIR_DATA"), Shared: new(sync.Map)}

func opened(t *testing.T, cfg config.Config) problem.Problem[float32] {
	t.Helper()
	p, err := cfg.OpenProblem(context.Background(), cachingMachine)
	if err != nil {
		t.Fatal(err)
	}
	return p.(problem.Problem[float32])
}

// eachSeed runs do for the seeds below n, some at once, and waits for all.
func eachSeed(t *testing.T, n int, do func(t *testing.T, seed int)) {
	t.Run("seeds", func(t *testing.T) {
		for seed := range n {
			t.Run(strconv.Itoa(seed), func(t *testing.T) {
				t.Parallel()
				do(t, seed)
			})
		}
	})
}

// observe simulates a run and shows its model to see, at times that are so many seconds apart. It
// returns the bytes that clients have sent.
func observe(t *testing.T, sets []string, every float64, see func(x []float32)) (bytes float64) {
	t.Helper()
	cfg := configured(t, sets)
	o := &observer{every: every, see: see}
	r, err := newRun(context.Background(), cfg, Options{Rows: o}, opened(t, cfg))
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	o.run = r
	if err := r.startRun(); err != nil {
		t.Fatal(err)
	}
	if err := r.runEventLoop(context.Background()); err != nil {
		t.Fatal(err)
	}
	o.until(time.Duration(cfg.Stop.Time).Seconds())
	return o.bytes
}

type observer struct {
	run   *run[float32]
	every float64
	see   func(x []float32)
	seen  int
	bytes float64
}

// until shows the model for all times up to now.
func (o *observer) until(now float64) {
	for ; float64(o.seen)*o.every <= now; o.seen++ {
		o.see(o.run.replica.Model.Newest().X)
	}
}

// Version implements replica.Rows.
func (o *observer) Version(v record.VersionRow) error {
	o.until(v.Time)
	o.bytes = float64(v.BytesUp)
	return nil
}

// Update is of no interest.
func (o *observer) Update(record.UpdateRow) error { return nil }

// Rewind is never called: no run is resumed.
func (o *observer) Rewind(int, int) error { return nil }
