package ledger

import (
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"

	"weir/aggregate"
	"weir/selection"
	"weir/staleness"
)

// No two updates of a client are fewer than b versions apart, whatever leaves, returns, retirements,
// repeated updates and restored snapshots occur. Once all clients are back, the run continues.
func TestNoGapIsBelowTheSeparation(t *testing.T) {
	const clients = 12 // as many as history uses
	rapid.Check(t, func(t *rapid.T) {
		config, b := anyConfig(t), rapid.IntRange(2, 4).Draw(t, "separation")
		if _, timed := config.Aggregate.Policy.(aggregate.Timed); timed || config.Aggregate.Weights == (aggregate.Block{}) {
			config.Aggregate.Policy, config.Aggregate.Weights = aggregate.FedBuff{Size: clients / b}, aggregate.Identical{}
		}
		if aggregate.Rounds(config.Aggregate.Policy) {
			config.Concurrency = min(config.Concurrency, clients/b)
		}
		config.Rules, config.Aggregate.Separation = NewestRules, b
		l, h := must(New(config)), &history{random: rand.New(rand.NewPCG(config.Seed, 1))}
		last := map[uint32]uint64{}
		apply := func(c Command) {
			d := applyAndReport(l, c)
			h.pending = append(h.pending, d.Assign...)
			if d.Reason == TooSoon && c.Seq == l.Standing(c.Client).Seq {
				t.Fatalf("client %d was assigned round %d too soon", c.Client, c.Seq)
			}
			if d.Commit == nil {
				return
			}
			for _, e := range d.Commit.Updates {
				if v := last[e.Client]; v > 0 && d.Commit.Version-v < uint64(b) {
					t.Fatalf("client %d is in versions %d and %d", e.Client, v, d.Commit.Version)
				}
				last[e.Client] = d.Commit.Version
			}
		}
		registerAll := func() {
			for i := range uint32(clients) {
				apply(Command{Kind: Register, Time: h.now, Client: i, Samples: 1})
			}
		}
		registerAll()
		apply(Command{Kind: Start})
		for range 400 {
			c := h.next(l)
			apply(c)
			if c.Kind == Leave && h.random.IntN(2) == 0 {
				apply(Command{Kind: Retire, Time: h.now, Client: c.Client})
			}
			if h.random.IntN(40) == 0 {
				restored := must(New(config))
				if must(0, restored.Restore(l.AppendSnapshot(nil))); restored.Digest() != l.Digest() {
					t.Fatal("the restored ledger has another digest")
				}
				l = restored
			}
		}
		registerAll()
		for goal := l.Version() + 10; l.Version() < goal; {
			if len(h.pending) == 0 || l.ClientsNeededForSeparation() > 0 {
				t.Fatalf("the run is stuck at version %d with all clients present", l.Version())
			}
			a := h.pending[0]
			h.pending = h.pending[1:]
			apply(Command{Kind: Admit, Time: h.now, Client: a.Client, Seq: a.Seq, Base: a.Base})
		}
	})
}

// With too few clients the run waits and says so, refuses a resting client's update, and continues
// when a client returns. The rest lasts exactly b-1 versions.
func TestSeparationWaitsForAbsentClients(t *testing.T) {
	l := must(New(Config{
		Rules: NewestRules, Concurrency: 4, Staleness: staleness.DefaultConfig(), Selection: selection.DefaultConfig(),
		Aggregate: aggregate.Config{
			Policy: aggregate.FedBuff{Size: 2}, Memory: aggregate.NoMemory{}, Weights: aggregate.Identical{}, Separation: 2,
		},
	}))
	for i := range uint32(4) {
		l.Apply(Command{Kind: Register, Client: i, Samples: 1})
	}
	l.Apply(Command{Kind: Start})
	for i, step := range []struct {
		c                Command
		reason           Reason
		assigned, needed int
	}{
		{c: Command{Kind: Leave, Client: 3}},
		{c: Command{Kind: Admit, Client: 0, Seq: 1}},
		{c: Command{Kind: Admit, Client: 1, Seq: 1}},
		{c: Command{Kind: Admit, Client: 2, Seq: 1}, needed: 1},
		{c: Command{Kind: Admit, Client: 0, Seq: 2}, reason: TooSoon, needed: 1},
		{c: Command{Kind: Leave, Client: 0}, needed: 1},
		{c: Command{Kind: Retire, Client: 0}, needed: 1},
		{c: Command{Kind: Register, Client: 0, Samples: 1}, needed: 1},
		{c: Command{Kind: Register, Client: 3, Samples: 1}, assigned: 1},
		{c: Command{Kind: Admit, Client: 3, Seq: 2}, assigned: 2},
	} {
		d := l.Apply(step.c)
		if needed := l.ClientsNeededForSeparation(); d.Reason != step.reason || len(d.Assign) != step.assigned || needed != step.needed {
			t.Fatalf("step %d: reason %q, %d rounds assigned, %d clients needed; want %+v", i, d.Reason, len(d.Assign), needed, step)
		}
	}
}
