package quorum

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// TransferLeadership gives up the leader's role, if this server has it and is not the only voter. It waits
// only briefly for a successor, since the other nodes may be stopping too.
func (s *Server) TransferLeadership() {
	term := s.Term()
	if !s.IsLeader() || len(listVoters(s.raft)) == 1 {
		return
	}
	s.raft.LeadershipTransfer() // its future would wait for the election timeout
	end := time.Now().Add(2 * s.membership.estimateElectionTime())
	for s.IsLeader() && s.hasReachableVoter() && time.Now().Before(end) {
		time.Sleep(time.Millisecond)
	}
	if s.IsLeader() {
		s.stepDown(term)
	}
}

func (s *Server) hasReachableVoter() bool {
	return slices.ContainsFunc(listVoters(s.raft), func(v raft.Server) bool {
		node := nodeNameFromServerID(v.ID)
		f := s.membership.followers.findState(node)
		return node != s.cfg.Node && !f.failureTime.After(f.answerTime)
	})
}

// stepDown does what the end of the lease would do later: pending proposals fail, and the followers'
// crashDetectors hold an election. Raft has no call for it, but yields to any heartbeat of its own term.
func (s *Server) stepDown(term uint64) {
	select {
	case s.electionFilter.rpcs <- newStepDownRPC(term):
	case <-time.After(s.membership.estimateElectionTime()): // raft waits for the disk
	}
}

func newStepDownRPC(term uint64) raft.RPC {
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}
	return raft.RPC{Command: heartbeat, RespChan: make(chan raft.RPCResponse, 1)}
}
