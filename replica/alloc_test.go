package replica

import (
	"math"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/config"
	"weir/ledger"
	"weir/problem/none"
	"weir/protocol"
	"weir/record"
)

// discardRows drops the rows of a record.
type discardRows struct{}

func (discardRows) Version(record.VersionRow) error { return nil }
func (discardRows) Update(record.UpdateRow) error   { return nil }
func (discardRows) Rewind(int, int) error           { return nil }

// Once a run is under way, a node applies updates without allocating memory, whatever their
// compression and the server's memory.
func TestApplyAllocatesNothing(t *testing.T) {
	topK := compress.TopK{Share: compress.Share{Density: 0.01, Values: compress.Int8}}
	for name, set := range map[string]func(*config.Config){
		"dense": func(*config.Config) {},
		"top-k": func(c *config.Config) { c.Compress.Compressor, c.Compress.Feedback = topK, compress.EC{Beta: 1} },
		"econtrol": func(c *config.Config) {
			c.Compress.Compressor, c.Compress.Feedback = topK, compress.EControl{ServerMemory: compress.PerClient}
		},
		"mean memory": func(c *config.Config) {
			c.Compress.Compressor, c.Compress.Feedback = topK, compress.EControl{ServerMemory: compress.ServerMemory{Memory: "mean"}}
			c.Aggregate.Memory = aggregate.MeanMemory{Fresh: 0.5}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := testConfig()
			c.Evaluate.Every.Versions, c.Stop.Versions = 1<<30, 1<<30
			c.Compress = compress.DefaultConfig()
			c.Aggregate.Weights = aggregate.Identical{}
			set(&c)
			round := steadyStateRound(t, c)
			if n := testing.AllocsPerRun(100, round); n != 0 {
				t.Errorf("%v allocations a round of %d updates", n, c.Clients.Count)
			}
		})
	}
}

// steadyStateRound returns a function that applies an update of each client.
func steadyStateRound(t *testing.T, c config.Config) (round func()) {
	t.Helper()
	const dim = 10_000
	s, err := New[float32](c, discardRows{})
	if err != nil {
		t.Fatal(err)
	}
	var b []byte
	apply := func(e Entry) {
		b = e.Append(b[:0])
		if effect, err := s.Apply(b); err != nil || effect.Decision != nil && effect.Decision.Verdict == ledger.Refused {
			t.Fatal(effect, err)
		}
	}
	opening, err := Opening(none.New(c.Clients.Count, dim))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range append([]Entry{s.Identity()}, opening...) {
		apply(e)
	}
	updates := make([]Admission, c.Clients.Count)
	codec := s.Model.Codec()
	x := make([]float32, dim)
	for i := range updates {
		none.Noise(x, uint64(i))
		frames, _, err := codec.NewEncoder().Encode(nil, compress.ID{Client: uint32(i)}, codec.NewMemory(0), x)
		if err != nil {
			t.Fatal(err)
		}
		updates[i] = Admission{
			Command: ledger.Command{Kind: ledger.Admit, Client: uint32(i), Samples: 1, Cosine: math.NaN()},
			Report:  protocol.Report{Contraction: 0.5}, Frame: frames,
		}
		apply(Command{Kind: ledger.Register, Client: uint32(i), Samples: 1})
	}
	apply(Command{Kind: ledger.Start})
	return func() {
		for i := range updates {
			u := &updates[i]
			at := s.Ledger.Standing(u.Command.Client)
			u.Command.Time, u.Command.Seq, u.Command.Base = s.Time+1e9, at.Seq, s.Ledger.Version()
			compress.Readdress(u.Frame, at.Seq, u.Command.Base, uint32(at.Seq-1))
			apply(u)
		}
	}
}
