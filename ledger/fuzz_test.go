package ledger

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/outer"
	"weir/selection"
	"weir/staleness"
)

// runVariant is what a machine is made from.
type runVariant struct {
	Config
	updates compress.Config
	outer   outer.Optimiser
}

const fuzzedDim = 5

func (k *runVariant) machine(tb testing.TB) *Machine[float32] {
	tb.Helper()
	m, err := NewMachine(k.Config, k.updates, k.outer, make([]float32, fuzzedDim))
	if err != nil {
		tb.Fatal(err)
	}
	return m
}

// runVariants are runs that between them use every policy, selection and kind of memory.
func runVariants() []runVariant {
	kind := func(change func(k *runVariant)) runVariant {
		k := runVariant{
			Config: Config{
				Seed: 1, Concurrency: 3, Staleness: staleness.Config{Rule: staleness.Constant{}, Max: 4},
				Selection: selection.DefaultConfig(),
				Aggregate: aggregate.Config{
					Memory: aggregate.NoMemory{}, Policy: aggregate.FedBuff{Size: 2},
					Weights: aggregate.Identical{}, MaxNorm: aggregate.NormBound{Value: 12, Medians: true},
				},
			},
			updates: compress.DefaultConfig(), outer: outer.Default,
		}
		change(&k)
		return k
	}
	feedback := func(k *runVariant, rule compress.Feedback) {
		k.updates.Compressor, k.updates.Feedback = compress.TopK{Share: compress.Share{K: 2, Values: compress.FP32}}, rule
	}
	return []runVariant{
		kind(func(*runVariant) {}),
		kind(func(k *runVariant) {
			k.Aggregate = aggregate.Config{
				Memory: aggregate.NoMemory{}, Policy: aggregate.FedAvg{Deadline: 4000},
				Weights: aggregate.Share{},
			}
			k.Selection.Rule, k.Stop.Versions = selection.Oort{Penalty: 2}, 20
		}),
		kind(func(k *runVariant) {
			k.Aggregate, k.Staleness = aggregate.Config{
				Memory: aggregate.NoMemory{}, Policy: aggregate.FedAsync{Alpha: .6},
				Weights: aggregate.Identical{},
			}, staleness.Config{Rule: staleness.Gap{A: 1. / 6}}
			feedback(k, compress.EF21{ServerMemory: compress.PerClient})
		}),
		kind(func(k *runVariant) {
			k.Aggregate = aggregate.Config{Memory: aggregate.NoMemory{}, Policy: aggregate.FedFix{}, Weights: aggregate.Unbiased{Cap: 10}}
			k.Selection.Rule, _ = selection.Rules.Get("heteroselect")
			k.Stop.Target = &Target{Value: .5, Mean: 5}
			feedback(k, compress.EControl{ServerMemory: compress.ServerMemory{Memory: "mean"}})
		}),
		kind(func(k *runVariant) {
			k.outer = outer.Adam{LR: .1, Beta1: .9, Beta2: .99, Epsilon: 1e-3}
			k.updates.Down.Compressor = compress.TopK{Share: compress.Share{K: 2, Values: compress.FP32}}
		}),
	}
}

// recorded is a log of a machine of this kind, with updates of every client.
func (k *runVariant) recorded(tb testing.TB, entries int) (log []byte) {
	tb.Helper()
	m := k.machine(tb)
	encoder, memories := m.Model.Codec().NewEncoder(), map[uint32]*compress.Memory[float32]{}
	h := &history{random: rand.New(rand.NewPCG(k.Seed, 3))}
	do := func(c Command) {
		var update []byte
		if c.Kind == Admit {
			if memories[c.Client] == nil {
				memories[c.Client] = m.Model.Codec().NewMemory(0)
			}
			delta := make([]float32, fuzzedDim)
			for i := range delta {
				delta[i] = h.random.Float32() - .5
			}
			var err error
			if update, _, err = encoder.Encode(nil, compress.ID{Client: c.Client, Seq: c.Seq, Base: c.Base}, memories[c.Client],
				delta); err != nil {
				tb.Fatal(err)
			}
		}
		log = AppendEntry(log, &c, update)
		h.pending = append(h.pending, m.Apply(c, update).Assign...)
	}
	for i := range uint32(4) {
		do(Command{Kind: Register, Client: i, Samples: uint64(i + 1)})
	}
	do(Command{Kind: Start})
	for range entries {
		do(h.next(m.Ledger))
	}
	do(Command{Kind: Measure, Value: .7})
	if m.Ledger.Version() == 0 {
		tb.Fatal("no version was made")
	}
	return log
}

// repairUpdate gives an update's frames a valid checksum, so that their content is decoded.
func repairUpdate(c *Command, update []byte) {
	if len(update) >= compress.HeaderSize {
		compress.Readdress(update, c.Seq, c.Base, binary.LittleEndian.Uint32(update[60:]))
	}
}

// FuzzMachine has a machine take any log. Another one that starts from its snapshot, taken
// anywhere, ends with the same digest.
func FuzzMachine(f *testing.F) {
	kinds := runVariants()
	for i := range kinds {
		f.Add(uint8(i), uint16(20), true, kinds[i].recorded(f, 40))
		f.Add(uint8(i), uint16(1), false, kinds[i].recorded(f, 10))
	}
	f.Fuzz(func(t *testing.T, which uint8, snapshotAfter uint16, mended bool, log []byte) {
		k := &kinds[int(which)%len(kinds)]
		one, two := k.machine(t), (*Machine[float32])(nil)
		for n := uint16(0); len(log) > 0; n++ {
			if n == snapshotAfter {
				two = k.machine(t)
				if err := two.Ledger.Restore(one.Ledger.AppendSnapshot(nil)); err != nil {
					t.Fatal(err)
				}
				if err := two.Model.Restore(one.Model.AppendSnapshot(nil)); err != nil {
					t.Fatal(err)
				}
			}
			c, update, rest, err := NextEntry(log)
			if err != nil {
				break
			}
			log = rest
			if mended {
				repairUpdate(&c, update)
			}
			version := one.Ledger.Version()
			d := one.Apply(c, update)
			if d.Commit == nil && one.Ledger.Version() != version || d.Commit != nil && one.Ledger.Version() != version+1 {
				t.Fatalf("%v: version %d after %d", c.Kind, one.Ledger.Version(), version)
			}
			if at := one.Ledger.activeClientCount; at < 0 || at > k.Concurrency {
				t.Fatalf("%v: %d clients at work in %d slots", c.Kind, at, k.Concurrency)
			}
			if two != nil {
				two.Apply(c, update)
			}
		}
		if two != nil && one.Digest() != two.Digest() {
			t.Error("a machine that began with a snapshot has another state")
		}
	})
}
