package ledger

import (
	"math"
	"runtime"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/outer"
	"weir/selection"
	"weir/staleness"
)

// A model never holds more vectors than Vectors says, and all of them while a snapshot is written.
func TestVectors(t *testing.T) {
	const dim = 1 << 20
	topK := compress.TopK{Share: compress.Share{Density: 0.01, Values: compress.Int8}}
	for name, set := range map[string]func(*Config, *compress.Config) outer.Optimiser{
		"dense": func(*Config, *compress.Config) outer.Optimiser { return outer.SGD{LR: 1} },
		"top-k with adam": func(_ *Config, c *compress.Config) outer.Optimiser {
			c.Compressor, c.Feedback = topK, compress.EC{Beta: 1}
			return outer.Adam{LR: 1, Beta1: 0.9, Beta2: 0.9, Epsilon: 1}
		},
		"mean memory": func(rules *Config, c *compress.Config) outer.Optimiser {
			rules.Aggregate.Memory = aggregate.MeanMemory{Fresh: 0.5}
			c.Compressor, c.Feedback = topK, compress.EControl{ServerMemory: compress.ServerMemory{Memory: "mean"}}
			return outer.SGD{LR: 1}
		},
		"compressed versions, and a gap": func(rules *Config, c *compress.Config) outer.Optimiser {
			rules.Staleness.Rule = staleness.Gap{}
			c.Down.Compressor = compress.Quant{Values: compress.Int8}
			return outer.Nesterov{LR: 1, Momentum: 0.9, Every: 1}
		},
	} {
		t.Run(name, func(t *testing.T) {
			rules, c := Config{
				Aggregate: aggregate.DefaultConfig(), Staleness: staleness.DefaultConfig(),
				Selection: selection.DefaultConfig(), Concurrency: 1,
			}, compress.DefaultConfig()
			o := set(&rules, &c)
			x := make([]float32, dim)
			codec, err := compress.NewCodec[float32](c, dim, 1)
			if err != nil {
				t.Fatal(err)
			}
			for i := range x {
				x[i] = float32(i%7) - 3
			}
			update, _, err := codec.NewEncoder().Encode(nil, compress.ID{}, codec.NewMemory(0), x)
			if err != nil {
				t.Fatal(err)
			}
			before := live()
			machine, err := NewMachine(rules, c, o, x)
			if err != nil {
				t.Fatal(err)
			}
			m := machine.Model
			version := func() {
				m.feedbackCursors = nil // the same update again
				frames, why := m.Check(Command{}, update)
				if why != None {
					t.Fatal(why)
				}
				m.Decode(frames, 1, 1)
				m.Commit(1, 1, 1)
			}
			version()
			m.sum.materialise() // an update that does not wait
			frozen, err := m.Freeze()
			if err != nil {
				t.Fatal(err)
			}
			version()
			held, want := float64(live()-before)/(4*dim), Vectors(rules, c, o)
			if math.Round(held) != float64(want) { // an encoder also has scratch for a fragment
				t.Errorf("%.2f vectors, not %d", held, want)
			}
			m.Thaw(frozen)
			runtime.KeepAlive(x)
		})
	}
}

// live is the size of the heap without garbage.
func live() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
