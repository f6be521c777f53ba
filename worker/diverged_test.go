package worker

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"weir/aggregate"
	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/problem"
)

// A loss or an update that is no number is refused, and its client continues; one that comes to none
// again and again is set aside until its worker is started again.
func TestDiverged(t *testing.T) {
	for name, spoil := range map[string]func(report *problem.Report, delta []float64){
		"loss":   func(report *problem.Report, _ []float64) { report.Loss = math.NaN() },
		"update": func(_ *problem.Report, delta []float64) { delta[3] = math.Inf(1) },
	} {
		t.Run(name, func(t *testing.T) {
			inRun(t, alone, func(t *testing.T, r *testCluster) {
				rounds, to := 0, math.MaxInt
				r.toy.spoil = func(_ int, report *problem.Report, delta []float64) {
					if rounds++; rounds >= 4 && rounds <= to {
						spoil(report, delta)
					}
				}
				ctx, end := context.WithTimeout(t.Context(), time.Minute)
				defer end()
				if err := r.host(ctx, t, nil); !errors.Is(err, context.DeadlineExceeded) || rounds != 3+client.MostFailed {
					t.Fatalf("%d rounds, and %v", rounds, err)
				}
				rounds, to = 0, 4+client.MostFailed-2
				if err := r.host(t.Context(), t, nil); err != nil { // its folder is sound
					t.Fatal(err)
				}
				r.leader.do(func() {
					if n := r.leader.counts; n.refused != 2*client.MostFailed-1 || n.committed != 10 {
						t.Errorf("%+v, want %d refused and 10 committed", n, 2*client.MostFailed-1)
					}
				})
			})
		})
	}
}

// The others of a worker continue without a client that is set aside, also in rounds, and nobody waits
// for it.
func TestOneDiverges(t *testing.T) {
	inRun(t, func(c *config.Config) { c.Aggregate.Policy = aggregate.FedAvg{} }, func(t *testing.T, r *testCluster) {
		r.toy.spoil = func(client int, report *problem.Report, _ []float64) {
			if client == 1 {
				report.Loss = math.Inf(1)
			}
		}
		if err := r.host(t.Context(), t, nil); err != nil {
			t.Fatal(err)
		}
		r.leader.do(func() {
			if n := r.leader.counts; n.refused != client.MostFailed || r.leader.clients[1].present {
				t.Errorf("%+v: want %d refused, and client 1 gone", n, client.MostFailed)
			}
		})
	})
}

// A finite update whose square is infinite in the run's arithmetic is no number either: its round
// is refused, and the worker continues.
func TestAnUpdateThatOverflowsIsVoid(t *testing.T) {
	codec, err := compress.NewCodec[float32](compress.DefaultConfig(), 3, 1)
	if err != nil {
		t.Fatal(err)
	}
	p := trainingPool[float32]{codec: codec, dir: t.TempDir(), shouldCrash: func(crashPoint, uint32) bool { return false }}
	round := &roundJob[float32]{client: 1, seq: 7, base: &modelVersion[float32]{}}
	err = p.encodeAndSave(t.Context(), codec.NewEncoder(), round,
		encodeInput[float32]{state: savedClient[float32]{Client: client.Client[float32]{Memory: codec.NewMemory(0)}}},
		[]float32{0, 1e20, 0})
	if err != nil || round.voidReason == nil || round.update.Report.Void != 7 {
		t.Errorf("void: %v, error: %v", round.voidReason, err)
	}
}

// Whatever does not overflow can be encoded, under every rule and however the client continues.
func TestWhatDoesNotOverflowIsEncoded(t *testing.T) {
	for name, rule := range rules {
		for _, growth := range []float32{1, 1.5, 10} {
			c := compress.DefaultConfig()
			rule(&c)
			codec, err := compress.NewCodec[float32](c, 20, 1)
			if err != nil {
				t.Fatal(err)
			}
			memory, encoder := codec.NewMemory(0), codec.NewEncoder()
			delta := slices.Repeat([]float32{1e17}, 20)
			for round := uint64(1); round < 300 && client.Validate(&problem.Report{}, memory, delta) == nil; round++ {
				if _, _, err := encoder.Encode(nil, compress.ID{Seq: round}, memory, delta); err != nil {
					t.Errorf("%s, growing by %v: %v", name, growth, err)
					break
				}
				for i := range delta {
					delta[i] *= growth
				}
			}
		}
	}
}
