package client

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"weir/compress"
	_ "weir/internal/suite/seeded"
	"weir/ledger"
	"weir/protocol"
)

// A cancelled round leaves no trace: the client's state is that of a client which never began it,
// whatever becomes of the rounds around it.
func TestCancelledRoundsLeaveNoTrace(t *testing.T) {
	topk := compress.TopK{Share: compress.Share{K: 3, Values: compress.Int8}}
	for name, rule := range map[string]compress.Feedback{
		"none": compress.None{}, "ec": compress.EC{Beta: 1}, "econtrol": compress.EControl{Eta: 0.1, ServerMemory: compress.PerClient},
		"mean": compress.EControl{ServerMemory: compress.ServerMemory{Memory: "mean"}},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := compress.DefaultConfig()
			cfg.Compressor, cfg.Feedback = topk, rule
			codec := newCodec(t, cfg)
			rapid.Check(t, func(t *rapid.T) {
				c := Client[float64]{Codec: codec, Memory: codec.NewMemory(0)}
				twin := Client[float64]{Codec: codec, Memory: codec.NewMemory(0)}
				for seq := uint64(1); seq <= 20; seq++ {
					delta := rapid.SliceOfN(rapid.Float64Range(-1, 1), dim, dim).Draw(t, "delta")
					o := rapid.SampledFrom([]protocol.Outcome{
						committed(seq), outcome(seq, ledger.Late, ledger.RoundOver), outcome(seq, ledger.Refused, ledger.TooLarge),
						outcome(seq, ledger.Refused, ledger.TooOld),
					}).Draw(t, "outcome")
					for _, k := range []*Client[float64]{&c, &twin} {
						if k == &twin && o.Cancelled() {
							continue
						}
						k.Learn(protocol.Note{Seq: seq, Awaited: true})
						before := &Before[float64]{k.Memory.Clone(), k.State}
						if !makeUpdate(t, k, delta) {
							t.Fatalf("round %d does not begin", seq)
						}
						k.Before, k.State = before, []byte{byte(seq)}
						k.Learn(protocol.Note{Seq: seq, Outcomes: []protocol.Outcome{o}})
						settleAll(t, k)
					}
					if !bytes.Equal(c.Memory.Append(nil), twin.Memory.Append(nil)) || !bytes.Equal(c.State, twin.State) ||
						len(c.Pending) > 0 {
						t.Fatalf("after round %d, %v: the states differ", seq, o)
					}
				}
			})
		})
	}
}

// A process that was restarted does not have the state of before: the update returns to the memory.
func TestCancelledUpdateOfAnEarlierProcessReturns(t *testing.T) {
	codec := newCodec(t, compress.DefaultConfig())
	c := Client[float64]{Codec: codec, Memory: codec.NewMemory(0), Seq: 1, Awaited: true}
	delta := make([]float64, dim)
	delta[3] = 5
	makeUpdate(t, &c, delta)
	c.Learn(protocol.Note{Outcomes: []protocol.Outcome{outcome(1, ledger.Refused, ledger.TooOld)}})
	if n := settleAll(t, &c); n != 1 || c.Memory.Owed()[3] != 5 {
		t.Errorf("%d updates returned, %v is owed", n, c.Memory.Owed())
	}
}
