package ledger

import (
	"math/rand/v2"
	"slices"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/outer"
	"weir/selection"
	"weir/staleness"
)

// The sum is that of adding each update when it comes, whether updates wait or not and wherever the
// sum is read. A frozen sum stays as it was.
func TestWindowSum(t *testing.T) {
	const dim = minDimForDeferredUpdates + 1234
	random := rand.New(rand.NewPCG(1, 2))
	g := make([]float32, dim)
	encode := func(c compress.Compressor) (*compress.Codec[float32], [][]compress.Frame) {
		cfg := compress.DefaultConfig()
		cfg.Compressor, cfg.Feedback = c, compress.EC{Beta: 1}
		codec, err := compress.NewCodec[float32](cfg, dim, 1)
		if err != nil {
			t.Fatal(err)
		}
		updates := make([][]compress.Frame, 3)
		for i := range updates {
			for j := range g {
				g[j] = float32(random.NormFloat64())
			}
			encoded, _, err := codec.NewEncoder().Encode(nil, compress.ID{Seq: 1}, codec.NewMemory(0), g)
			if err == nil {
				updates[i], err = codec.Frames(nil, encoded)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		return codec, updates
	}
	codec, sparse := encode(compress.TopK{Share: compress.Share{Density: 0.02, Values: compress.Int8}})
	dense, whole := encode(compress.Identity{})

	sum, want := windowSum[float32]{codec: codec}, make([]float32, dim)
	var frozen windowSum[float32]
	var before []float32
	waited, settled := 0, 0
	for step := range 300 {
		weight := random.Float32()
		switch choice := random.IntN(100); {
		case choice < 85:
			u := sparse[random.IntN(len(sparse))]
			sum.add(u, weight)
			for _, f := range u {
				codec.Add(want, weight, f)
			}
		case choice < 87:
			sum.codec = dense
			sum.add(whole[0], weight)
			sum.codec = codec
			for _, f := range whole[0] {
				dense.Add(want, weight, f)
			}
		case choice < 94: // a version
			if sum.hasDenseSum {
				sum.ensureWritable()
			}
			sum.cursor.moveToCoordinate(&sum, 0)
			for lo := 0; lo < dim; lo += tileLen {
				part := sum.cursor.takeTile(&sum, lo, min(lo+tileLen, dim))
				if !slices.Equal(part, want[lo:lo+len(part)]) {
					t.Fatalf("step %d: the part from %d differs", step, lo)
				}
				clear(part)
			}
			sum.clear()
			clear(want)
		case before == nil:
			frozen, before = sum.freeze(), slices.Clone(want)
		default:
			if got := read(&frozen); !slices.Equal(got, before) {
				t.Fatalf("step %d: the frozen sum changed", step)
			}
			sum.thaw()
			before = nil
		}
		if got := read(&sum); !slices.Equal(got, want) {
			t.Fatalf("step %d: the sum differs", step)
		}
		if len(sum.deferredUpdates) > 0 {
			waited++
		} else if sum.hasDenseSum {
			settled++
		}
	}
	if waited < 100 || settled < 3 {
		t.Errorf("updates waited in %d steps, and were all added in %d", waited, settled)
	}
}

func read(s *windowSum[float32]) (all []float32) {
	view := s.shallowCopy()
	must(0, view.forEachTile(func(piece []float32) error {
		all = append(all, piece...)
		return nil
	}))
	return all
}

// A model continues with the same bits from a snapshot that was taken while updates waited.
func TestSnapshotWhileUpdatesWait(t *testing.T) {
	const dim = minDimForDeferredUpdates + 1234
	sparse := compress.TopK{Share: compress.Share{Density: 0.01, Values: compress.Int8}}
	for name, c := range map[string]struct {
		feedback compress.Feedback
		memory   aggregate.Memory
		outer    outer.Optimiser
	}{
		"sparse versions": {compress.EC{Beta: 1}, aggregate.NoMemory{}, outer.SGD{LR: 1}},
		"nesterov":        {compress.EC{Beta: 1}, aggregate.NoMemory{}, outer.Nesterov{LR: 1, Momentum: 0.9, Every: 1}},
		"mean memory": {
			compress.EControl{ServerMemory: compress.ServerMemory{Memory: "mean"}},
			aggregate.MeanMemory{Fresh: 0.5},
			outer.SGD{LR: 1},
		},
	} {
		t.Run(name, func(t *testing.T) {
			rules, cfg := Config{
				Aggregate: aggregate.DefaultConfig(), Staleness: staleness.DefaultConfig(),
				Selection: selection.DefaultConfig(), Concurrency: 1,
			}, compress.DefaultConfig()
			rules.Aggregate.Memory, cfg.Compressor, cfg.Feedback = c.memory, sparse, c.feedback
			start := func() *Model[float32] {
				m, err := NewMachine(rules, cfg, c.outer, make([]float32, dim))
				if err != nil {
					t.Fatal(err)
				}
				return m.Model
			}
			whole, part := start(), start()
			encoder, memory := whole.Codec().NewEncoder(), whole.Codec().NewMemory(0)
			random, g := rand.New(rand.NewPCG(1, 2)), make([]float32, dim)
			for seq := range uint64(12) {
				for i := range g {
					g[i] = float32(random.NormFloat64())
				}
				update, _, err := encoder.Encode(nil, compress.ID{Seq: seq}, memory, g)
				if err != nil {
					t.Fatal(err)
				}
				for _, m := range []*Model[float32]{whole, part} {
					frames, why := m.Check(Command{Seq: seq}, update)
					if why != None {
						t.Fatal(why)
					}
					m.Decode(frames, 0.5, 1)
					if seq%4 == 3 {
						m.Commit(1, 1, 1)
					}
				}
				if len(whole.sum.deferredUpdates) != int(seq+1)%4 {
					t.Fatalf("%d updates wait after %d", len(whole.sum.deferredUpdates), seq+1)
				}
				resumed := start()
				if err := resumed.Restore(part.AppendSnapshot(nil)); err != nil {
					t.Fatal(err)
				}
				part = resumed
			}
			if whole.newestVersion.Number != 3 || whole.Digest() != part.Digest() {
				t.Errorf("version %d: digests differ", whole.newestVersion.Number)
			}
		})
	}
}
