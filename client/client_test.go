package client

import (
	"math"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"weir/compress"
	"weir/ledger"
	"weir/protocol"
	"weir/vec"
)

const dim = 12

func newCodec(t testing.TB, c compress.Config) *compress.Codec[float64] {
	t.Helper()
	codec, err := compress.NewCodec[float64](c, dim, 1)
	if err != nil {
		t.Fatal(err)
	}
	return codec
}

func outcome(seq uint64, v ledger.Verdict, why ledger.Reason) protocol.Outcome {
	return protocol.Outcome{Seq: seq, Verdict: v, Reason: why}
}

func committed(seq uint64) protocol.Outcome {
	return protocol.Outcome{Seq: seq, Verdict: ledger.Admitted, Version: 9}
}

// News of one update may come in any order and repeatedly: an update that is in the log is
// committed or pending, whatever becomes of its copies.
func TestNewsInAnyOrder(t *testing.T) {
	admitted := outcome(1, ledger.Admitted, ledger.None)
	gone := outcome(1, ledger.Refused, ledger.UnknownClient)
	twice := outcome(1, ledger.Duplicate, ledger.None)
	rapid.Check(t, func(t *rapid.T) {
		news := rapid.SliceOf(rapid.SampledFrom([]protocol.Outcome{admitted, committed(1), gone, twice})).Draw(t, "news")
		var c Client[float64]
		c.Made(&Update{Seq: 1})
		c.Learn(protocol.Note{Outcomes: news})
		s, err := c.Settle()
		if over := slices.Contains(news, committed(1)); err != nil || over != (s != nil) || over && s.Outcome != committed(1) {
			t.Errorf("after %v: %+v, %v", news, s, err)
		}
	})
}

// What becomes of updates 5 and 6, under rules that need updates in order and under others.
func TestSettle(t *testing.T) {
	type want struct {
		Over     uint64
		Pending  []uint64
		Returned int
		Next     uint64 // round, with a pipeline
	}
	for _, c := range []struct {
		name string
		rule string
		note protocol.Note
		sync bool
		want want
	}{
		{"nothing new", "ec", protocol.Note{Seq: 5, Awaited: true}, false, want{4, []uint64{5, 6}, 0, 0}},
		{"committed", "ec", protocol.Note{Outcomes: []protocol.Outcome{committed(5)}}, false, want{5, []uint64{6}, 0, 7}},
		{"both", "ec", protocol.Note{Outcomes: []protocol.Outcome{committed(6), committed(5)}}, false, want{6, nil, 0, 7}},
		{"the second alone waits", "ec", protocol.Note{Outcomes: []protocol.Outcome{committed(6)}}, false, want{4, []uint64{5, 6}, 0, 0}},
		{
			"late", "econtrol",
			protocol.Note{Outcomes: []protocol.Outcome{outcome(5, ledger.Late, ledger.TooOld)}},
			false,
			want{5, []uint64{6}, 1, 7},
		},
		{
			"late under mean", "mean",
			protocol.Note{Outcomes: []protocol.Outcome{outcome(5, ledger.Late, ledger.TooOld)}},
			false,
			want{5, []uint64{6}, 0, 7},
		},
		{
			"refused, no order", "ec",
			protocol.Note{Outcomes: []protocol.Outcome{outcome(5, ledger.Refused, ledger.BadFrame)}},
			false,
			want{5, []uint64{6}, 1, 7},
		},
		{
			"refused, in order", "econtrol",
			protocol.Note{Outcomes: []protocol.Outcome{outcome(5, ledger.Refused, ledger.BadFrame)}},
			false,
			want{5, nil, 2, 6},
		},
		{
			"a refused copy", "ec",
			protocol.Note{Outcomes: []protocol.Outcome{
				outcome(5, ledger.Admitted, ledger.None),
				outcome(5, ledger.Refused, ledger.NotAssigned),
			}},
			false,
			want{4, []uint64{5, 6}, 0, 0},
		},
		{"void", "ec", protocol.Note{Seq: 6, Awaited: true}, true, want{5, []uint64{6}, 1, 7}},
		{"void needs a sync", "ec", protocol.Note{Seq: 6, Awaited: true}, false, want{4, []uint64{5, 6}, 0, 0}},
		{"both void", "ec", protocol.Note{Seq: 8, Awaited: true}, true, want{7, nil, 2, 8}},
		{
			"in the window is not void", "ec",
			protocol.Note{Seq: 5, Outcomes: []protocol.Outcome{outcome(5, ledger.Admitted, ledger.None)}},
			true,
			want{4, []uint64{5, 6}, 0, 0},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := compress.DefaultConfig()
			cfg.Compressor = compress.TopK{Share: compress.Share{K: 1, Values: compress.FP32}}
			cfg.Feedback = map[string]compress.Feedback{
				"ec": compress.EC{Beta: 1}, "econtrol": compress.EControl{ServerMemory: compress.PerClient},
				"mean": compress.EControl{ServerMemory: compress.ServerMemory{Memory: "mean"}},
			}[c.rule]
			k := Client[float64]{Codec: newCodec(t, cfg), Pipeline: 1, Over: 4, Seq: 5, Awaited: true}
			k.Memory = k.Codec.NewMemory(0)
			for range 2 {
				makeUpdate(t, &k, make([]float64, dim))
			}
			got := want{}
			for range 2 { // the same news again change nothing
				if c.sync {
					k.Sync(c.note)
				} else {
					k.Learn(c.note)
				}
				got.Returned += settleAll(t, &k)
			}
			for _, u := range k.Pending {
				got.Pending = append(got.Pending, u.Seq)
			}
			got.Over = k.Over
			got.Next, _ = k.Begin()
			if d := cmp.Diff(c.want, got); d != "" {
				t.Error(d)
			}
		})
	}
}

type fataler interface {
	Helper()
	Fatal(...any)
}

// makeUpdate has the client do its next round, if there is one.
func makeUpdate(t fataler, c *Client[float64], delta []float64) bool {
	t.Helper()
	seq, ok := c.Begin()
	if !ok {
		return false
	}
	frames, _, err := c.Codec.NewEncoder().Encode(nil, compress.ID{Seq: seq, Base: c.Base}, c.Memory, delta)
	if err != nil {
		t.Fatal(err)
	}
	c.Made(&Update{Seq: seq, Base: c.Base, Frames: frames})
	return true
}

// settleAll applies all outcomes that are known, and counts the updates that went back.
func settleAll(t fataler, c *Client[float64]) (returned int) {
	t.Helper()
	for {
		s, err := c.Settle()
		if err != nil {
			t.Fatal(err)
		}
		if s == nil {
			return returned
		}
		returned += s.Returned
	}
}

// server decides on one client's updates by chance.
type server struct {
	seq      uint64
	awaited  bool
	decoded  map[uint64][]byte
	weights  map[uint64]float64
	outcomes []protocol.Outcome // not committed ones last
}

// note is all that a leader tells of a client.
func (s *server) note() protocol.Note {
	return protocol.Note{Seq: s.seq, Awaited: s.awaited, Outcomes: slices.Clone(s.outcomes[max(0, len(s.outcomes)-3):])}
}

// step decides on the update that is due, commits the one in the window, or gives up the round.
func (s *server) step(t *rapid.T, due *Update) {
	last := len(s.outcomes) - 1
	switch {
	case last >= 0 && !s.outcomes[last].Settled():
		s.outcomes[last].Version = s.seq
	case !s.awaited:
		s.seq, s.awaited = s.seq+1, true
	case due == nil || due.Seq != s.seq || rapid.IntRange(0, 9).Draw(t, "gone") == 0:
		s.awaited = false // void
	default:
		o := rapid.SampledFrom([]protocol.Outcome{
			outcome(s.seq, ledger.Admitted, ledger.None), outcome(s.seq, ledger.Admitted, ledger.None),
			outcome(s.seq, ledger.Late, ledger.TooOld),
			outcome(s.seq, ledger.Refused, ledger.BadFrame), outcome(s.seq, ledger.Refused, ledger.TooLarge),
		}).Draw(t, "outcome")
		s.outcomes, s.awaited = append(s.outcomes, o), false
		if o.Verdict.Decoded() {
			s.decoded[s.seq] = due.Frames
		}
		if o.Verdict == ledger.Admitted {
			s.weights[s.seq] = 1
		}
	}
}

// The conservation law: what was admitted, what is pending and what the error memory holds add up
// to all work of the client, whatever becomes of its updates, under every rule that sends all work
// in the end, but for those that are too large. Without such a rule late updates are forgotten,
// too. And no round is decoded twice.
func TestNothingIsLost(t *testing.T) {
	for name, rule := range map[string]func(*compress.Config){
		"none": func(*compress.Config) {},
		"ec": func(c *compress.Config) {
			c.Compressor, c.Feedback = compress.TopK{Share: compress.Share{K: 3, Values: compress.Int8}}, compress.EC{Beta: 1}
		},
		"ef21": func(c *compress.Config) { c.Feedback = compress.EF21{ServerMemory: compress.PerClient} },
		"econtrol": func(c *compress.Config) {
			c.Compressor, c.Feedback = compress.TopK{Share: compress.Share{K: 3, Values: compress.FP32}},
				compress.EControl{Eta: 0.1, ServerMemory: compress.PerClient}
		},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := compress.DefaultConfig()
			rule(&cfg)
			codec := newCodec(t, cfg)
			rapid.Check(t, func(t *rapid.T) {
				c := Client[float64]{Codec: codec, Pipeline: rapid.IntRange(0, 1).Draw(t, "pipeline"), Memory: codec.NewMemory(0)}
				s := server{decoded: map[uint64][]byte{}, weights: map[uint64]float64{}}
				work := make([]float64, dim)
				for range rapid.IntRange(1, 60).Draw(t, "steps") {
					if rapid.Bool().Draw(t, "works") {
						delta := rapid.SliceOfN(rapid.Float64Range(-1, 1), dim, dim).Draw(t, "delta")
						if makeUpdate(t, &c, delta) {
							vec.Add(work, delta)
						}
						continue
					}
					s.step(t, c.Due())
					if rapid.IntRange(0, 3).Draw(t, "news are lost") == 0 {
						continue
					}
					c.Sync(s.note())
					large := slices.ContainsFunc(c.Pending, func(u *Update) bool { return c.outcomes[u.Seq].Reason == ledger.TooLarge })
					if settleAll(t, &c); large {
						work = s.found(codec, &c) // it was forgotten
					}
					if len(c.Pending) > 1+c.Pipeline {
						t.Fatalf("%d updates are pending", len(c.Pending))
					}
					found := s.found(codec, &c)
					for i := range work {
						if math.Abs(found[i]-work[i]) > 1e-9 {
							t.Fatalf("coordinate %d: %v was worked, %v is accounted for", i, work[i], found[i])
						}
					}
				}
			})
		})
	}
}

// found adds up where a client's work is.
func (s *server) found(codec *compress.Codec[float64], c *Client[float64]) []float64 {
	found, mirror := make([]float64, dim), codec.NewMirror()
	add := func(update []byte, weight float64) {
		frames, err := codec.Frames(nil, update)
		if err != nil {
			panic(err)
		}
		for _, f := range frames {
			if codec.Mirrored() {
				codec.Advance(mirror, found, weight, f)
			} else {
				codec.Add(found, weight, f)
			}
		}
	}
	for seq := uint64(1); seq <= s.seq; seq++ {
		if s.decoded[seq] != nil {
			weight := s.weights[seq]
			if !codec.Owes() {
				weight = 1 // a late update was forgotten
			}
			add(s.decoded[seq], weight)
		}
	}
	for _, u := range c.Pending {
		if s.decoded[u.Seq] == nil {
			add(u.Frames, 1)
		}
	}
	if owed := c.Memory.Owed(); owed != nil {
		vec.Add(found, owed)
	}
	return found
}

// An update that is refused for its size is forgotten, and the next one holds half of its own
// round.
func TestNextUpdateAfterOneThatWasTooLarge(t *testing.T) {
	codec := newCodec(t, compress.DefaultConfig())
	delta := make([]float64, dim)
	delta[0], delta[1] = 3, 4
	for reason, want := range map[ledger.Reason]float64{ledger.TooLarge: 2.5, ledger.BadFrame: 10} {
		c := Client[float64]{Codec: codec, Memory: codec.NewMemory(0), Seq: 1, Awaited: true}
		makeUpdate(t, &c, delta)
		c.Learn(protocol.Note{Outcomes: []protocol.Outcome{outcome(1, ledger.Refused, reason)}})
		settleAll(t, &c)
		if _, stats, err := codec.NewEncoder().Encode(nil, compress.ID{Seq: 2}, c.Memory, delta); err != nil || stats.Norm != want {
			t.Errorf("after %v: norm %v, %v, want %v", reason, stats.Norm, err, want)
		}
	}
}
