package quorum

import (
	"os"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// These tests pin the undocumented behaviours that the package comment lists.

func TestRaftVersionIsPinned(t *testing.T) {
	module, err := os.ReadFile("../../go.mod")
	requireNoError(t, err)
	lines := regexp.MustCompile(`github.com/hashicorp/raft .*`).FindAllString(string(module), -1) // also finds a replacement
	if !slices.Equal(lines, []string{"github.com/hashicorp/raft v1.8.0"}) {
		t.Errorf("go.mod has %q: before changing the library, follow the last section of go doc ./coordinator/quorum", lines)
	}
}

// stubPeer is the transport of a plain raft server. It answers for a second voter, which agrees to everything.
type stubPeer struct {
	*raft.InmemTransport
	rpcs            chan raft.RPC
	acceptsCommands chan struct{} // a request with a command blocks until this channel is closed

	heartbeats, commands, preVotes, transferVotes atomic.Int32
}

func (p *stubPeer) Consumer() <-chan raft.RPC { return p.rpcs }

func (p *stubPeer) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, c *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	if isHeartbeat(c) {
		p.heartbeats.Add(1)
	} else if slices.ContainsFunc(c.Entries, func(e *raft.Log) bool { return e.Type == raft.LogCommand }) {
		p.commands.Add(1)
		<-p.acceptsCommands
	}
	r.Term, r.Success = c.Term, true
	return nil
}

func (p *stubPeer) RequestPreVote(_ raft.ServerID, _ raft.ServerAddress, c *raft.RequestPreVoteRequest, r *raft.RequestPreVoteResponse,
) error {
	p.preVotes.Add(1)
	r.Term, r.Granted = c.Term, true
	return nil
}

func (p *stubPeer) RequestVote(_ raft.ServerID, _ raft.ServerAddress, c *raft.RequestVoteRequest, r *raft.RequestVoteResponse) error {
	if c.LeadershipTransfer {
		p.transferVotes.Add(1)
	}
	r.Term, r.Granted = c.Term, true
	return nil
}

// withPlainRaft runs a test in virtual time, on a follower that has none of this package's loops.
func withPlainRaft(t *testing.T, test func(*testing.T, *Server, *stubPeer)) {
	synctest.Test(t, func(t *testing.T) {
		_, transport := raft.NewInmemTransport("a")
		peer := &stubPeer{InmemTransport: transport, rpcs: make(chan raft.RPC), acceptsCommands: make(chan struct{})}
		c, store := raft.DefaultConfig(), raft.NewInmemStore()
		c.LocalID, c.Logger = "a", newRaftLogger(zap.NewNop())
		r, err := raft.NewRaft(c, &wordListFSM{busy: make(chan struct{}, 1)}, store, store, raft.NewInmemSnapshotStore(), peer)
		requireNoError(t, err)
		defer func() { requireNoError(t, r.Shutdown().Error()) }()
		voters := []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}}
		requireNoError(t, r.BootstrapCluster(raft.Configuration{Servers: voters}).Error())
		test(t, &Server{cfg: Config{Log: zap.NewNop()}, raft: r}, peer)
	})
}

func TestRaftFiresTimersOnAReload(t *testing.T) {
	withPlainRaft(t, func(t *testing.T, s *Server, peer *stubPeer) {
		s.fireTimers()
		if synctest.Wait(); !s.IsLeader() {
			t.Fatal("a follower without a leader did not campaign")
		}
		before := peer.heartbeats.Load()
		s.fireTimers()
		if synctest.Wait(); peer.heartbeats.Load() == before {
			t.Error("the leader sent no heartbeat")
		}
	})
}

func TestRaftCampaignsOnAnyTimeoutNow(t *testing.T) {
	withPlainRaft(t, func(t *testing.T, s *Server, peer *stubPeer) {
		leader := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte("b")}
		peer.rpcs <- raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: leader, Term: 5}, RespChan: make(chan raft.RPCResponse, 1)}
		peer.rpcs <- newCampaignRPC()
		if synctest.Wait(); !s.IsLeader() || s.Term() != 6 || peer.preVotes.Load() != 0 || peer.transferVotes.Load() != 1 {
			t.Errorf("%v in term %d, after %d pre-votes and %d votes for a transfer",
				s.raft.State(), s.Term(), peer.preVotes.Load(), peer.transferVotes.Load())
		}
	})
}

func TestRaftYieldsToAHeartbeatOfItsOwnTerm(t *testing.T) {
	withPlainRaft(t, func(t *testing.T, s *Server, peer *stubPeer) {
		defer close(peer.acceptsCommands)
		<-s.LeaderCh()
		term, pending := s.Term(), s.Propose(raft.Log{})
		peer.rpcs <- newStepDownRPC(term)
		if synctest.Wait(); s.raft.State() != raft.Follower || s.Term() != term || pending.Error() == nil {
			t.Errorf("the leader of term %d is %v in term %d, or has committed its proposal", term, s.raft.State(), s.Term())
		}
	})
}

func TestRaftWaitsForATransportThatRetries(t *testing.T) {
	withPlainRaft(t, func(t *testing.T, s *Server, peer *stubPeer) {
		<-s.LeaderCh()
		term, first := s.Term(), s.Propose(raft.Log{})
		time.Sleep(10 * time.Minute)
		if !s.IsLeader() || s.Term() != term || peer.commands.Load() != 1 {
			t.Errorf("%v in term %d after %d calls; want the leader of term %d, and one call", s.raft.State(), s.Term(), peer.commands.Load(), term)
		}
		returned := time.Now()
		close(peer.acceptsCommands)
		requireNoError(t, first.Error())
		if requireNoError(t, s.Propose(raft.Log{}).Error()); time.Since(returned) > 0 {
			t.Errorf("raft backed off for %v", time.Since(returned))
		}
	})
}
