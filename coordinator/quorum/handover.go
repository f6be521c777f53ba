package quorum

import (
	"fmt"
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

// transferTimeout bounds TransferLeadershipTo. Raft gives up after one election timeout, in which a slow
// link may not have carried the successor's missing entries, so the transfer is repeated.
const transferTimeout = 10 * time.Second

// TransferLeadershipTo makes a voter the leader, by raft's leadership transfer. Proposals fail meanwhile.
func (s *Server) TransferLeadershipTo(node string) error {
	voters := listVoters(s.raft)
	i := slices.IndexFunc(voters, func(v raft.Server) bool { return nodeNameFromServerID(v.ID) == node })
	switch {
	case i < 0:
		return fmt.Errorf("%s is not a voting node of this run: weir status lists the nodes", node)
	case !s.IsLeader():
		return raft.ErrNotLeader
	case node != s.cfg.Node && !s.IsInContact(node):
		return fmt.Errorf("%s does not answer the leader %s: start it, or choose another node", node, s.cfg.Node)
	}
	for began := time.Now(); time.Since(began) < transferTimeout; {
		if _, leader := s.raft.LeaderWithID(); leader == voters[i].ID {
			return nil
		}
		if s.IsLeader() { // raft refuses a second transfer during the first, and its future may never end in a shutdown
			s.raft.LeadershipTransferToServer(voters[i].ID, voters[i].Address)
		}
		if !s.electionFilter.awaitDelay(pacemakerInterval) {
			return raft.ErrLeadershipLost
		}
	}
	return fmt.Errorf("%s has not become the leader within %v: check with weir status that it has caught up, and retry", node, transferTimeout)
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
