package ledger_test

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"weir/aggregate"
	"weir/client"
	"weir/compress"
	_ "weir/internal/suite/seeded"
	"weir/ledger"
	"weir/outer"
	"weir/protocol"
	"weir/selection"
	"weir/staleness"
)

// memoryRun is a run whose server remembers updates, with clients of unequal data.
type memoryRun struct {
	t       *rapid.T
	machine *ledger.Machine[float64]
	encoder *compress.Encoder[float64]
	clients []*client.Client[float64]
	now     int64
}

const (
	memoryDim     = 6
	memoryClients = 4
)

func (r *memoryRun) samples(i int) uint64 { return uint64(1 + i) }

func (r *memoryRun) apply(c ledger.Command, update []byte) *ledger.Decision {
	r.now++
	c.Time = r.now
	return r.machine.Apply(c, update)
}

// note tells a client its state at the server, as a Sync does.
func (r *memoryRun) note(i int, outcomes ...protocol.Outcome) {
	at := r.machine.Ledger.Standing(uint32(i))
	r.clients[i].Sync(protocol.Note{
		Seq: at.Seq, Base: r.machine.Ledger.Version(), Awaited: at.Awaited,
		Epoch: r.machine.Model.Cursor(uint32(i)).Epoch, Outcomes: outcomes,
	})
	for {
		if s, err := r.clients[i].Settle(); err != nil {
			r.t.Fatal(err)
		} else if s == nil {
			return
		}
	}
}

// round has a client do a round, whose update arrives or is damaged on its way.
func (r *memoryRun) round(i int) {
	c, m := r.clients[i], r.machine
	r.note(i)
	seq, ok := c.Begin()
	if !ok {
		return
	}
	delta := rapid.SliceOfN(rapid.Float64Range(-1, 1), memoryDim, memoryDim).Draw(r.t, "delta")
	id := compress.ID{Client: uint32(i), Seq: seq, Base: c.Base}
	frames, _, err := r.encoder.Encode(nil, id, c.Memory, delta)
	if err != nil {
		r.t.Fatal(err)
	}
	c.Made(&client.Update{Seq: seq, Base: c.Base, Frames: frames})
	command := ledger.Command{Kind: ledger.Admit, Client: id.Client, Seq: seq, Base: id.Base}
	if rapid.IntRange(0, 5).Draw(r.t, "damaged") == 0 {
		command.Fault = ledger.BadFrame
	}
	d := r.apply(command, frames)
	outcome := protocol.Outcome{Seq: seq, Verdict: d.Verdict, Reason: d.Reason}
	if d.Verdict == ledger.Admitted {
		outcome.Version = m.Ledger.Version() + 1 // it stays in the window for no longer
	}
	r.note(i, outcome)
}

// loseState has a client begin again with an empty folder.
func (r *memoryRun) loseState(i int) {
	at := r.machine.Ledger.Standing(uint32(i))
	c := &client.Client[float64]{Codec: r.machine.Model.Codec()}
	n := protocol.Note{Seq: at.Seq, Awaited: at.Awaited, Epoch: r.machine.Model.Cursor(uint32(i)).Epoch}
	if at.Admitted > 0 {
		n.Outcomes = []protocol.Outcome{{Seq: at.Admitted, Verdict: ledger.Admitted}}
	}
	c.Recognise(n)
	r.clients[i] = c
}

// What the server remembers is the sum of what the clients remember, through damaged and late
// updates, lost folders, and clients that retire and return. Clients that have not heard of a
// restart yet have no part in it.
func TestServerRemembersWhatClientsDo(t *testing.T) {
	compression := compress.DefaultConfig()
	compression.Compressor = compress.TopK{Share: compress.Share{K: 2, Values: compress.FP32}}
	compression.Feedback = compress.EControl{Eta: .1, ServerMemory: compress.ServerMemory{Memory: "mean"}}
	rapid.Check(t, func(t *rapid.T) {
		m, err := ledger.NewMachine(ledger.Config{
			Concurrency: 3, Selection: selection.DefaultConfig(), Staleness: staleness.Config{Rule: staleness.Constant{}, Max: 2},
			Aggregate: aggregate.Config{
				Policy: aggregate.FedBuff{Size: 2}, Memory: aggregate.MeanMemory{Fresh: .5},
				Weights: aggregate.Share{},
			},
		}, compression, outer.Default, make([]float64, memoryDim))
		if err != nil {
			t.Fatal(err)
		}
		r := &memoryRun{t: t, machine: m, encoder: m.Model.Codec().NewEncoder()}
		for i := range memoryClients {
			r.clients = append(r.clients, &client.Client[float64]{Codec: m.Model.Codec(), Memory: m.Model.Codec().NewMemory(0)})
			r.apply(ledger.Command{Kind: ledger.Register, Client: uint32(i), Samples: r.samples(i)}, nil)
		}
		r.apply(ledger.Command{Kind: ledger.Start}, nil)
		for range rapid.IntRange(1, 80).Draw(t, "events") {
			i := rapid.IntRange(0, memoryClients-1).Draw(t, "client")
			switch rapid.IntRange(0, 19).Draw(t, "event") {
			case 0:
				r.loseState(i)
			case 1:
				r.apply(ledger.Command{Kind: ledger.Leave, Client: uint32(i)}, nil)
				r.apply(ledger.Command{Kind: ledger.Retire, Client: uint32(i)}, nil)
				r.apply(ledger.Command{Kind: ledger.Register, Client: uint32(i), Samples: r.samples(i)}, nil)
			default:
				r.round(i)
			}
			r.compare()
		}
	})
}

// compare checks the server's sum, unless a restart is due or a client's loss is not known yet.
func (r *memoryRun) compare() {
	if r.machine.Model.Restarting() {
		return
	}
	want := make([]float64, memoryDim)
	for i, c := range r.clients {
		at := r.machine.Model.Cursor(uint32(i))
		if at.Step == 0 {
			continue
		}
		if c.Memory.Epoch() > at.Epoch {
			return
		}
		for j, v := range c.Memory.Estimate() {
			want[j] += float64(r.samples(i)) * v
		}
	}
	got := r.machine.Model.Remembered()
	for j := range want {
		if math.Abs(got[j]-want[j]) > 1e-9 {
			r.t.Fatalf("coordinate %d: the server remembers %v, the clients %v", j, got[j], want[j])
		}
	}
}

// A retired client has no data, but its update may still be in the open window, and its term in the
// memory. The next version must stay near the model, whichever clients remain.
func TestRetiringAClientCausesNoLargeStep(t *testing.T) {
	compression := compress.DefaultConfig()
	compression.Feedback = compress.EF21{ServerMemory: compress.ServerMemory{Memory: "mean"}}
	for _, lastWindow := range [][]uint32{{1}, {1, 2}} {
		m, err := ledger.NewMachine(ledger.Config{
			Rules: ledger.NewestRules, Concurrency: 3, Selection: selection.DefaultConfig(),
			Staleness: staleness.Config{Rule: staleness.Constant{}},
			Aggregate: aggregate.Config{
				Policy: aggregate.FedFix{}.Every(10), Memory: aggregate.MeanMemory{Fresh: .5}, Weights: aggregate.Share{},
			},
		}, compression, outer.Default, []float64{0})
		if err != nil {
			t.Fatal(err)
		}
		var memories []*compress.Memory[float64]
		for i, samples := range []uint64{6000, 3999, 1} {
			m.Apply(ledger.Command{Kind: ledger.Register, Client: uint32(i), Samples: samples})
			memories = append(memories, m.Model.Codec().NewMemory(0))
		}
		m.Apply(ledger.Command{Kind: ledger.Start})
		var before float64
		for i, window := range [][]uint32{{0, 1, 2}, {1, 2}, {1, 2}, {1, 2}, lastWindow} {
			now := int64(10*i + 1)
			for _, c := range window {
				id := compress.ID{Client: c, Seq: m.Ledger.Standing(c).Seq, Base: m.Ledger.Version()}
				frames, _, err := m.Model.Codec().NewEncoder().Encode(nil, id, memories[c], []float64{1})
				d := m.Apply(ledger.Command{Kind: ledger.Admit, Time: now, Client: c, Seq: id.Seq, Base: id.Base}, frames)
				if err != nil || d.Verdict != ledger.Admitted {
					t.Fatal(err, d.Verdict, d.Reason)
				}
			}
			if before = m.Model.Newest().X[0]; i == 4 {
				m.Apply(ledger.Command{Kind: ledger.Leave, Time: now, Client: 1})
				m.Apply(ledger.Command{Kind: ledger.Retire, Time: now, Client: 1})
			}
			m.Apply(ledger.Command{Kind: ledger.Tick, Time: now + 9})
		}
		if step := before - m.Model.Newest().X[0]; m.Ledger.Version() != 5 || !(math.Abs(step) < 3) {
			t.Errorf("last window %v: version %d has a step of %v, after updates of 1", lastWindow, m.Ledger.Version(), step)
		}
	}
}
