package ledger

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/internal/forkjoin"
	"weir/outer"
	"weir/vec"
)

// Any number of lanes gives the same model, and a compressed version is what its formula says. The
// last two steps overflow: first the residual's square, and then the model.
func TestLanesChangeNoBit(t *testing.T) {
	const dim = minDimForDeferredUpdates + 40_003
	share := compress.Share{Density: 0.45, Values: compress.FP32} // several fragments
	nesterov := outer.Nesterov{LR: 1, Momentum: 0.9, Every: 1}
	for name, k := range map[string]struct {
		down      compress.Down
		optimiser outer.Optimiser
	}{
		"lossless":     {compress.Down{Compressor: compress.Identity{}}, outer.Default},
		"only rounded": {compress.Down{Compressor: compress.Identity{}, Format: compress.FormatBF16}, outer.Default},
		"topk":         {compress.Down{Compressor: compress.TopK{Share: share}, Format: compress.FormatInt8}, outer.Default},
		"blocktopk":    {compress.Down{Compressor: compress.BlockTopK{Share: share}}, nesterov},
		"lloyd":        {compress.Down{Compressor: compress.Lloyd{}}, nesterov},
		"quant":        {compress.Down{Compressor: compress.Quant{Values: compress.Int8}, Format: compress.FormatInt8}, nesterov},
	} {
		t.Run(name, func(t *testing.T) {
			c, random := compress.DefaultConfig(), rand.New(rand.NewPCG(1, 2))
			c.Compressor, c.Down, c.Means = compress.TopK{Share: compress.Share{Density: 0.21, Values: compress.FP32}}, k.down, 77
			c.Feedback = compress.EControl{ServerMemory: compress.ServerMemory{Memory: "mean"}}
			g := make([]float32, dim)
			for i := range g {
				g[i] = float32(random.NormFloat64())
			}
			one, many := must(NewModel(c, 1, k.optimiser, g)), must(NewModel(c, 1, k.optimiser, g))
			many.divideIntoLanes(3, forkjoin.RunAll)
			for _, m := range []*Model[float32]{one, many} {
				m.enableUpdateMemory(aggregate.MeanMemory{Fresh: 0.5})
				m.tracksStepNorm = true
			}
			memory := one.codec.NewMemory(0)
			for version, rate := range []float64{0.1, 0.1, 1e25, 3e38} {
				update, _ := must2(one.codec.NewEncoder().Encode(nil, compress.ID{}, memory, g))
				frames := must(one.codec.Frames(nil, update))
				if version%2 == 0 {
					frames = frames[:len(frames)-1] // without its dense statistics, the update is deferred
				}
				last := many.Hold(many.Newest()) // the other model commits in place
				for _, m := range []*Model[float32]{one, many} {
					if m.Decode(frames, 1, 1); len(m.sum.deferredUpdates) != 1-version%2 {
						t.Fatalf("version %d: %d deferred updates", version, len(m.sum.deferredUpdates))
					}
					m.Commit(1, rate, 1)
					checkPublishedVersion(t, m, last.X)
				}
				if !bytes.Equal(one.AppendSnapshot(nil), many.AppendSnapshot(nil)) ||
					!slices.Equal(one.sampledGradient, many.sampledGradient) {
					t.Fatalf("version %d depends on the lanes", version)
				}
			}
			if !one.diverged || !many.diverged {
				t.Error("the overflow went unnoticed")
			}
		})
	}
}

// checkPublishedVersion computes the newest version from the exact model, with whole vectors.
func checkPublishedVersion(t *testing.T, m *Model[float32], last []float32) {
	t.Helper()
	codec, want, difference := m.versionCodec, slices.Clone(m.Exact()), make([]float32, len(last))
	if m.compressesVersions() {
		codec.RoundVersion(want)
		vec.Sub(difference, want, last)
		delta, _, err := codec.Delta.NewEncoder().Encode(nil, compress.ID{Seq: m.Newest().Number}, nil, difference)
		if err == nil {
			copy(want, last)
			for _, f := range must(codec.Delta.Frames(nil, delta)) {
				codec.Delta.Add(want, 1, f)
			}
			codec.RoundVersion(want)
		}
		if !bytes.Equal(m.Delta(), delta) || !bytes.Equal(vec.Bytes(m.Newest().X), vec.Bytes(want)) {
			t.Fatalf("version %d or its frames differ from the formula", m.Newest().Number)
		}
	}
	vec.Sub(difference, want, last)
	if norm := math.Sqrt(vec.Norm2(difference[:len(last)-len(m.Statistics())])); !m.diverged && m.lastStepNorm != norm {
		t.Fatalf("the step has norm %v, want %v", m.lastStepNorm, norm)
	}
	if vec.Zeros(m.sum.denseSum) != len(m.sum.denseSum) {
		t.Fatal("the next window's sum is not zero")
	}
}
