package ledger

import (
	"math"
	"math/rand/v2"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/outer"
	"weir/selection"
	"weir/staleness"
	"weir/vec"
)

// A program that adds up the weighted updates makes the versions that the machine would make, and a
// machine that was restored in the middle of a window continues with the same bits.
func TestProgramGetsWhatTheSumHas(t *testing.T) {
	const dim, clients, rounds = 40, 3, 6
	topK := compress.TopK{Share: compress.Share{K: 9, Values: compress.FP32}}
	for name, set := range map[string]func(*compress.Config){
		"whole":      func(*compress.Config) {},
		"statistics": func(c *compress.Config) { c.Means = 7 },
		"sparse":     func(c *compress.Config) { c.Compressor, c.Feedback = topK, compress.EC{Beta: 1} },
		"mirrors": func(c *compress.Config) {
			c.Compressor, c.Feedback = topK, compress.EF21{ServerMemory: compress.PerClient}
		},
		"small versions": func(c *compress.Config) { c.Down.Compressor = compress.Quant{Values: compress.Int8} },
	} {
		t.Run(name, func(t *testing.T) {
			updates := compress.DefaultConfig()
			set(&updates)
			rules := Config{
				Rules: NewestRules, Concurrency: clients, Staleness: staleness.DefaultConfig(), Selection: selection.DefaultConfig(),
				Aggregate: aggregate.Config{Memory: aggregate.NoMemory{}, Policy: aggregate.FedAvg{}, Weights: aggregate.Share{}},
			}
			start := func(combine aggregate.Combiner) *Machine[float64] {
				c := rules
				c.Aggregate.Combine = combine
				m, err := NewMachine(c, updates, outer.Default, make([]float64, dim))
				if err != nil {
					t.Fatal(err)
				}
				return m
			}
			summed, own := start(aggregate.Sum{}), start(aggregate.ByProgram{})
			apply := func(c Command, update []byte) {
				summed.Apply(c, update)
				own.Apply(c, update)
				if !own.Ledger.Sealed() {
					return
				}
				commit := own.Ledger.Draft()
				next := vec.Clone(own.Model.Exact()[:own.Model.Trained()])
				for i, e := range commit.Updates {
					vec.Axpy(next, commit.Weight(e), own.Model.Gathered()[i][:len(next)])
				}
				own.Combine(next)
			}
			for i := range uint32(clients) {
				apply(Command{Kind: Register, Client: i, Samples: uint64(i + 1)}, nil)
			}
			apply(Command{Kind: Start}, nil)
			random, encoder, memories := rand.New(rand.NewPCG(1, 2)), own.Model.Codec().NewEncoder(), map[uint32]*compress.Memory[float64]{}
			for round := range uint64(rounds) {
				for i := range uint32(clients) {
					if round == 0 {
						memories[i] = own.Model.Codec().NewMemory(0)
					}
					delta := make([]float64, dim)
					for k := range delta {
						delta[k] = random.NormFloat64()
					}
					encoder.Base = summed.Model.Newest().X
					update, _, err := encoder.Encode(nil, compress.ID{Client: i, Seq: round + 1, Base: round}, memories[i], delta)
					if err != nil {
						t.Fatal(err)
					}
					if i == 1 {
						again := start(aggregate.ByProgram{})
						if err := again.Model.Restore(own.Model.AppendSnapshot(nil)); err != nil {
							t.Fatal(err)
						}
						if err := again.Ledger.Restore(own.Ledger.AppendSnapshot(nil)); err != nil {
							t.Fatal(err)
						}
						if again.Digest() != own.Digest() {
							t.Fatal("the restored machine is another one")
						}
						own = again
					}
					apply(Command{Kind: Admit, Client: i, Seq: round + 1, Base: round}, update)
				}
			}
			a, b := summed.Model.Newest(), own.Model.Newest()
			if a.Number != rounds || b.Number != rounds || vec.Norm2(a.X) == 0 {
				t.Fatalf("versions %d and %d of norm > 0, not %d", a.Number, b.Number, rounds)
			}
			for i := range a.X {
				if math.Abs(a.X[i]-b.X[i]) > 1e-12 {
					t.Fatalf("number %d is %v, not %v", i, b.X[i], a.X[i])
				}
			}
			if s, o := summed.Model.Motion(), own.Model.Motion(); math.Abs(s.Rate-o.Rate) > 1e-5 {
				t.Errorf("the step has rate %v, not %v", o.Rate, s.Rate)
			}
		})
	}
}
