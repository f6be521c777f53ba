package ledger_test

import (
	"math"
	"slices"
	"testing"

	"weir/compress"
	"weir/config"
	"weir/ledger"
)

const adaptiveMemory = "aggregate={kind: fedbuff, size: 2, memory: mean, weights: share, max_norm: 4}"

// admitConstantUpdate sends a client's first update, whose coordinates all equal value, through the
// encoding of the log.
func admitConstantUpdate(r *statRun, client uint32, value float32, fromV3Worker bool) *ledger.Decision {
	encoder := r.Model.Codec().NewEncoder()
	if encoder.Uptake = r.Ledger.Uptake(); fromV3Worker {
		encoder.Uptake = .6
	}
	delta := slices.Repeat([]float32{value}, len(r.start))
	encoder.Base = r.start
	update, _, err := encoder.Encode(nil, compress.ID{Client: client, Seq: 1}, r.memories[client], delta)
	r.check(err)
	sent := ledger.Command{Kind: ledger.Admit, Client: client, Seq: 1, Samples: 1, FromV3Worker: fromV3Worker}
	logged, _, err := ledger.DecodeCommand(sent.Append(nil))
	r.check(err)
	return r.Apply(logged, update)
}

// A worker of 0.2.0 sends a larger fraction of the same update. The model must move as far as with
// today's workers, also if a snapshot is restored while the update waits in the window.
func TestStepDoesNotDependOnTheWorkersRelease(t *testing.T) {
	var want float64
	for i, isV3 := range [][2]bool{{false, false}, {true, true}, {true, false}, {false, true}} {
		r := newStatRun(t, statDead+1, adaptiveMemory)
		r.Apply(ledger.Command{Kind: ledger.Start})
		admitConstantUpdate(r, 2, 1, isV3[0])
		r.Machine = r.restored()
		admitConstantUpdate(r, 3, 1, isV3[1])
		got := float64(r.Model.Newest().X[0])
		if i == 0 {
			want = got
		}
		if got == 0 || math.Abs(got-want) > 1e-6 {
			t.Errorf("workers of 0.2.0 %v: the model is %v, want %v", isV3, got, want)
		}
	}
}

// Release 0.2.0 compares 0.6 of the first update's norm with an absolute bound: here 3.8 and 4.2 with 4.
func TestAbsoluteNormBoundKeepsItsMeaning(t *testing.T) {
	for _, isV3 := range []bool{false, true} {
		for value, want := range map[float32]ledger.Reason{1: ledger.None, 1.1: ledger.TooLarge} {
			r := newStatRun(t, statDead+1, adaptiveMemory)
			r.Apply(ledger.Command{Kind: ledger.Start})
			if d := admitConstantUpdate(r, 2, value, isV3); d.Reason != want {
				t.Errorf("worker of 0.2.0 %v, coordinates of %v: reason %q, want %q", isV3, value, d.Reason, want)
			}
		}
	}
}

// The step size depends on the distance from the initial parameters. A node that restores a snapshot may
// never have seen them, and must still take the same steps.
func TestSnapshotKeepsTheInitialParameters(t *testing.T) {
	var got [2]float32
	for i, restores := range []bool{false, true} {
		r := newStatRun(t, statDead+1, adaptiveMemory, "aggregate.size=1")
		copy(r.start, slices.Repeat([]float32{10}, statTrained))
		r.Machine = r.blank()
		for client := range uint32(statClients) {
			r.Apply(ledger.Command{Kind: ledger.Register, Client: client, Samples: 1})
		}
		r.Apply(ledger.Command{Kind: ledger.Start})
		if clear(r.start[:statTrained]); restores {
			r.Machine = r.restored()
		}
		for client := range uint32(3) {
			admitConstantUpdate(r, client, .5, false)
		}
		got[i] = r.Model.Newest().X[0]
	}
	if got[0] == 10 || got[1] != got[0] {
		t.Errorf("the model is %v after a restore, and %v without", got[1], got[0])
	}
}

func TestSparseUpdatesHaveAHigherEMACoefficient(t *testing.T) {
	for compressor, want := range map[string]float64{"kind: quant": .3, "kind: topk, density: 0.03": .45, "kind: topk, density: 1": .3} {
		cfg, err := config.New("clients={count: 8, concurrency: 8}", "compress={"+compressor+"}")
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.Ledger().Uptake(); math.Abs(got-want) > 1e-12 {
			t.Errorf("%s: the uptake is %v, want %v", compressor, got, want)
		}
	}
}
