package quorum

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// startRaft starts raft on a node of a network, with a log that continues with later entries.
func startRaft(t *testing.T, node *MemoryEndpoint, members []raft.Server, later ...*raft.Log) (*raft.Raft, *raft.InmemStore) {
	t.Helper()
	e := &electionFilter{Network: node, rpcs: make(chan raft.RPC), stop: make(chan struct{}), membership: &membership{}}
	go e.forwardRPCs()
	logs, votes, snapshots := raft.NewInmemStore(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput = raft.ServerID(node.name), io.Discard
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
	if err := raft.BootstrapCluster(c, logs, votes, snapshots, e, raft.Configuration{Servers: members}); err != nil {
		t.Fatal(err)
	}
	if err := logs.StoreLogs(later); err != nil {
		t.Fatal(err)
	}
	r, err := raft.NewRaft(c, &raft.MockFSM{}, logs, votes, snapshots, e)
	if err != nil {
		t.Fatal(err)
	}
	e.raft.Store(r)
	t.Cleanup(func() {
		if err := r.Shutdown().Error(); err != nil {
			t.Error(err)
		}
		e.close()
	})
	return r, logs
}

// newRPCHeader returns the header of a leader's messages.
func newRPCHeader(leader string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader), Addr: []byte(leader)}
}

// A leader was killed with an entry that only it had, and starts again. The next leader's messages
// may say that as many entries are committed before they compare that one: it must not be applied.
func TestEntriesOfALostTermAreNotApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewMemoryNetwork().Add("a")
		_, b := raft.NewInmemTransport("b")
		b.Connect("a", a.InmemTransport)
		members := []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}, {ID: "c", Address: "c"}}
		r, _ := startRaft(t, a, members, &raft.Log{Index: 2, Term: 2, Type: raft.LogCommand, Data: []byte("nobody else has this")})
		message := raft.AppendEntriesRequest{RPCHeader: newRPCHeader("b"), Term: 3, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 7}
		var answer raft.AppendEntriesResponse
		if err := b.AppendEntries("a", "a", &message, &answer); err != nil || !answer.Success {
			t.Fatal(answer, err)
		}
		if at := r.CommitIndex(); at != 1 {
			t.Errorf("entries up to %d count as committed, want 1", at)
		}
	})
}

// A leader that hears the next one's heartbeat writes no entry with the next one's term.
func TestLeaderWritesNothingInTheNextTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewMemoryNetwork().Add("a")
		r, logs := startRaft(t, a, []raft.Server{{ID: "a", Address: "a"}})
		<-r.LeaderCh()
		if err := r.Barrier(0).Error(); err != nil {
			t.Fatal(err)
		}
		const next = 1000
		answer := make(chan raft.RPCResponse, 1)
		a.heartbeatHandler(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: newRPCHeader("b"), Term: next}, RespChan: answer})
		if got := <-answer; got.Error != nil {
			t.Fatal(got.Error)
		}
		_ = r.Apply([]byte("late"), 0).Error() //nolint:errcheck // it leads no longer, or has not noticed
		last, err := logs.LastIndex()
		if err != nil {
			t.Fatal(err)
		}
		var entry raft.Log
		if err := logs.GetLog(last, &entry); err != nil || entry.Term == next {
			t.Errorf("entry %d is of term %d: %v", last, entry.Term, err)
		}
	})
}

// ahead is a network in which the other node is in a later term, and refuses.
type ahead struct{ Network }

func (ahead) RequestPreVote(_ raft.ServerID, _ raft.ServerAddress, _ *raft.RequestPreVoteRequest, r *raft.RequestPreVoteResponse) error {
	r.Term = 2002
	return nil
}

// A candidate hears of a later term at once. It waited for its rival first, so raft had begun its
// next attempt, and dropped the answer: of two nodes that had started without the third, one in a
// later term and the other with the longer log, neither could ever lead.
func TestCandidateHearsOfLaterTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &electionFilter{
			Network: ahead{}, membership: &membership{},
			tieBreaker: tieBreaker{sentRequests: map[raft.ServerID]preVoteRecord{}},
		}
		began := time.Now()
		var answer raft.RequestPreVoteResponse
		err := e.RequestPreVote("b", "b", &raft.RequestPreVoteRequest{Term: 1003}, &answer)
		if waited := time.Since(began); err != nil || answer.Term != 2002 || waited > 0 {
			t.Errorf("term %d after %v, %v", answer.Term, waited, err)
		}
	})
}
