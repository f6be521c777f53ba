package quorum

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// pacemakerInterval spaces a leader's heartbeats.
const pacemakerInterval = 50 * time.Millisecond

// runPacemaker keeps a long heartbeat timeout from slowing anything else, until ctx is done. Raft alone
// would space heartbeats by up to a fifth of the timeout, notice a silent leader after up to three
// timeouts, and hold a cluster's first election after one or two.
func (s *Server) runPacemaker(ctx context.Context) {
	sleepContext(ctx, rand.N(pacemakerInterval)) // nodes that start together should not campaign together
	state, term, since := raft.Follower, s.Term(), time.Now()
	lastLeader := ""
	for ; ctx.Err() == nil; sleepContext(ctx, pacemakerInterval) {
		if newState, newTerm := s.raft.State(), s.Term(); newState != state || newTerm != term {
			if state == raft.Leader && newTerm == term {
				s.explainStepDown()
			}
			state, term, since = newState, newTerm, time.Now()
		}
		_, leader := s.raft.LeaderWithID()
		if leader != "" && s.Term() == term {
			s.elections.recordLeader(term)
			lastLeader = nodeNameFromServerID(leader)
		}
		timeout := s.raft.ReloadableConfig().HeartbeatTimeout
		isOverdue := state != raft.Leader && time.Since(s.raft.LastContact()) >= timeout
		if isOverdue && lastLeader != "" && lastLeader != s.cfg.Node {
			s.elections.recordCause(fmt.Sprintf("%s was silent for %v: %s", lastLeader, timeout.Round(10*time.Millisecond), silenceAdvice))
			lastLeader = ""
		}
		if state == raft.Leader || isOverdue && time.Since(since) >= minElectionTime { // a new term may be about to get its leader
			s.fireTimers()
		}
	}
}

const silenceAdvice = "check the nodes' links and load; a cluster file can raise timeouts.heartbeat"

func (s *Server) explainStepDown() {
	cause := s.cfg.Node + " lost contact with a majority: " + silenceAdvice
	if s.CheckDisk() != nil {
		cause = "the disk of " + s.cfg.Node + " stalled: check what else is writing to it"
	}
	s.elections.recordCause(cause)
}

// fireTimers makes a leader send heartbeats, and a follower compare its leader's silence with the
// timeout. Raft does both whenever the heartbeat timeout shrinks.
func (s *Server) fireTimers() {
	s.reloadConfig(
		func(c *raft.ReloadableConfig) { c.HeartbeatTimeout-- },
		func(c *raft.ReloadableConfig) { c.HeartbeatTimeout++ },
	)
}

// reloadConfig passes raft's configuration through the changes, and loads it after each.
func (s *Server) reloadConfig(changes ...func(*raft.ReloadableConfig)) {
	s.reloadMu.Lock()
	defer s.reloadMu.Unlock()
	c := s.raft.ReloadableConfig()
	for _, change := range changes {
		change(&c)
		if err := s.raft.ReloadConfig(c); err != nil {
			s.cfg.Log.Error("cannot change raft's configuration", zap.Error(err))
		}
	}
}
