package quorum

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// rivalTracker decides when to retry a refused pre-vote. A node that has not yet noticed the loss
// of the leader refuses the first candidate, and becomes a candidate itself a moment later. If its
// log is shorter, it cannot win, so the first candidate immediately repeats its request. Without
// this retry no node could win before the election timeout, which is long if disks are slow.
type rivalTracker struct {
	timeout  time.Duration // once one node notices the loss of the leader, all do within this time
	mu       sync.Mutex
	refusals map[raft.ServerID]refusedPreVote
}

// refusedPreVote is a refused pre-vote request that may be worth retrying.
type refusedPreVote struct {
	logEnd      logPosition   // end of this node's log when it was refused
	retrySignal chan struct{} // closed when the refusing node campaigns with a shorter log
}

func newRivalTracker(heartbeat time.Duration) *rivalTracker {
	return &rivalTracker{timeout: min(2*heartbeat, time.Second), refusals: map[raft.ServerID]refusedPreVote{}}
}

// observeCandidate records that a node is a candidate whose log ends at end.
func (r *rivalTracker) observeCandidate(id raft.ServerID, end logPosition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if was, ok := r.refusals[id]; ok && end.isBefore(was.logEnd) {
		delete(r.refusals, id)
		close(was.retrySignal)
	}
}

// awaitWeakerCandidate waits until a node that refused a pre-vote campaigns itself, with a log that
// ends before end. It returns false if that does not happen within r.timeout.
func (r *rivalTracker) awaitWeakerCandidate(id raft.ServerID, end logPosition) bool {
	mine := refusedPreVote{end, make(chan struct{})}
	r.mu.Lock()
	r.refusals[id] = mine
	r.mu.Unlock()
	timer := time.NewTimer(r.timeout)
	defer timer.Stop()
	select {
	case <-mine.retrySignal:
		return true
	case <-timer.C:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refusals[id] == mine {
		delete(r.refusals, id)
	}
	return false
}
