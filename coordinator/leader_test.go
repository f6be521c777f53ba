package coordinator

import (
	"context"
	"testing"

	"weir/ledger"
	"weir/replica"
)

// The clock of a run that is over stands still, also for later leaders.
func TestTimeStopsWithTheRun(t *testing.T) {
	cfg := loadConfig(t, "problem: {kind: none, dim: 3}\nclients: {count: 1}")
	n := newStatelessNode(cfg)
	n.state = newOpenedState(t, cfg)
	n.state.Decide(ledger.Command{Kind: ledger.Register, Samples: 1}, nil)
	n.state.Decide(ledger.Command{Kind: ledger.Start}, nil)
	n.state.Decide(ledger.Command{Kind: ledger.Stop, Time: 7, Why: "time"}, nil)
	n.state.Time = 7
	if at := n.newLeader(1, nil).nextTimestamp(); at != 7 {
		t.Errorf("a command after the end has the time %d, want 7", at)
	}
}

// What a client sends two rounds early does not take the place of what it sent one round early: the
// ledger may have come to that round already, and the leader not.
func TestEarlyUpdatesAreKeptByRound(t *testing.T) {
	cfg := loadConfig(t, "problem: {kind: none, dim: 3}\nclients: {count: 1}\nlocal: {pipeline: 1}")
	n := newStatelessNode(cfg)
	n.state = newOpenedState(t, cfg)
	n.state.Decide(ledger.Command{Kind: ledger.Register, Samples: 1}, nil)
	n.state.Decide(ledger.Command{Kind: ledger.Start}, nil)
	l := n.newLeader(1, nil)
	for seq := uint64(2); seq <= 3; seq++ {
		if err := l.updateQueue.handleUpdate(context.Background(), &update{seq: seq}); err != nil {
			t.Fatal(err)
		}
	}
	for seq := uint64(2); seq <= 3; seq++ {
		if u := l.updateQueue.earlyUpdates[clientRound{0, seq}]; u == nil || u.seq != seq {
			t.Errorf("update %d is not kept: %+v", seq, u)
		}
	}
}

// The last frame of the initial model creates a new ledger, so it must not follow a stop in the log:
// the run would then neither start nor end.
func TestAProposedStopEndsTheOpening(t *testing.T) {
	cfg := loadConfig(t, oneGroup)
	n := newStatelessNode(cfg)
	var err error
	if n.state, err = replica.New[float32](cfg, nil); err != nil {
		t.Fatal(err)
	}
	l := n.newLeader(1, nil)
	if !l.tasks.selectTask().Describe {
		t.Fatal("no worker is asked for the initial model")
	}
	l.failures.stopReason = replica.Failure("a group is incomplete")
	if err := l.proposeProgress(t.Context()); err != nil {
		t.Fatal(err)
	}
	if l.tasks.selectTask().Describe {
		t.Error("the initial model is still accepted while the stop is on its way into the log")
	}
}
