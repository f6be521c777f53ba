package ledger

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"weir/aggregate"
	"weir/selection"
	"weir/staleness"
)

func startScript(clients int) (*Ledger, *Decision) {
	l := must(New(Config{
		Rules: NewestRules, Clients: clients, Concurrency: clients, Staleness: staleness.DefaultConfig(),
		Aggregate: aggregate.Config{Policy: aggregate.FedAvg{}, Memory: aggregate.NoMemory{}, Weights: aggregate.Steps{}},
		Selection: selection.DefaultConfig(), WeighsSteps: true, FollowsScript: true, IsAsynchronous: true,
	}))
	for client := range uint32(clients) {
		l.Apply(Command{Kind: Register, Client: client, Samples: 1})
	}
	return l, l.Apply(Command{Kind: Start})
}

func TestALateUpdateJoinsALaterVersionByItsSteps(t *testing.T) {
	l, _ := startScript(3)
	admit := func(time int64, client uint32, base, steps uint64) *Decision {
		return l.Apply(Command{Kind: Admit, Time: time, Client: client, Seq: l.Standing(client).Seq, Base: base, Steps: steps})
	}
	l.PlanWindow(ScriptWindow{QuorumSteps: 4, Grace: 10})
	if admit(1, 0, 0, 1); l.Due() != aggregate.Never {
		t.Fatal("one step has started the grace period")
	}
	if admit(5, 1, 0, 4); l.Due() != 15 {
		t.Fatalf("the window closes at %d, want 15", l.Due())
	}
	if d := l.Apply(Command{Kind: Tick, Time: 15}); d.Commit == nil || len(d.Assign) != 2 {
		t.Fatalf("the others have not gone on: %+v", d)
	}
	l.PlanWindow(ScriptWindow{AwaitsStragglers: true})
	if admit(20, 0, 1, 4); admit(20, 1, 1, 4).Commit != nil {
		t.Fatal("a boundary has not waited for the straggler")
	}
	d := admit(99, 2, 0, 8)
	if d.Verdict != Admitted || d.Staleness != 1 || d.Commit == nil || d.Commit.Weight(d.Commit.Updates[2]) != 0.5 || len(d.Assign) != 3 {
		t.Fatalf("got %+v, with the commit %+v", d, d.Commit)
	}
}

func TestAFlushGivesARestartingScriptACurrentRound(t *testing.T) {
	l, _ := startScript(2)
	l.PlanWindow(ScriptWindow{AwaitsStragglers: true})
	l.Apply(Command{Kind: Admit, Time: 1, Client: 0, Seq: 1, Steps: 4})
	d := l.Apply(Command{Kind: Flush, Time: 2, Seq: 1})
	if d.Commit == nil || len(d.Cancel) != 1 || d.Cancel[0].Client != 1 || len(d.Assign) != 2 || l.CountOpenRounds() != 2 {
		t.Fatalf("got %+v", d)
	}
	if d := l.Apply(Command{Kind: Admit, Time: 3, Client: 1, Seq: 1, Steps: 4}); d.Verdict == Admitted {
		t.Fatal("the update of a cancelled round has counted")
	}
}

// Clients arrive, repeat themselves, leave and return at random, and the ledger is restored after every command.
func TestNoUpdateOfAScriptCountsTwice(t *testing.T) {
	for seed := range uint64(50) {
		random, counted, late := rand.New(rand.NewPCG(seed, 1)), map[[2]uint64]bool{}, 0
		l, d := startScript(4)
		bases := make([]uint64, 4)
		for now := range int64(400) {
			if len(d.Assign) > 0 {
				l.PlanWindow([]ScriptWindow{{AwaitsStragglers: true}, {QuorumSteps: 4, Grace: 1}}[min(1, random.IntN(5))])
			}
			for _, a := range d.Assign {
				bases[a.Client] = a.Base
			}
			snapshot, awaitsAll := l.AppendSnapshot(nil), l.scriptWindow.AwaitsStragglers
			if l = must(New(l.config)); l.Restore(snapshot) != nil || !bytes.Equal(l.AppendSnapshot(nil), snapshot) {
				t.Fatalf("seed %d: the snapshot at %d has not survived", seed, now)
			}
			client := random.Uint32N(4)
			c := Command{Kind: []Kind{Leave, Register, Register, Admit}[min(3, random.IntN(20))], Time: now, Client: client, Samples: 1}
			if c.Kind == Admit {
				c.Seq, c.Base, c.Steps = l.Standing(client).Seq, bases[client], 4
			}
			if l.Due() <= now {
				c = Command{Kind: Tick, Time: now}
			}
			if d = l.Apply(c); d.Commit == nil {
				continue
			}
			for _, u := range d.Commit.Updates {
				key := [2]uint64{uint64(u.Client), u.Seq}
				if counted[key] || awaitsAll && d.Commit.InFlight > 0 {
					t.Fatalf("seed %d: version %d has %v again, or is a boundary that a client has missed", seed, d.Commit.Version, key)
				}
				counted[key], late = true, late+int(min(1, u.Staleness))
			}
		}
		if late == 0 {
			t.Errorf("seed %d: none of %d updates was late", seed, len(counted))
		}
	}
}
