package quorum

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// tieBreaker makes one of two simultaneous candidates yield. Raft's pre-vote lets both continue and
// vote for themselves, and after this split vote the next election starts only after ten to twenty
// syncs of the slowest disk.
type tieBreaker struct {
	server     raft.ServerID
	requestTTL time.Duration // how long a sent pre-vote request counts as a candidacy

	mu           sync.Mutex
	sentRequests map[raft.ServerID]preVoteRecord
	rival        preVoteRecord // the newest request of another candidate that this node has let pass
}

// preVoteRecord records a pre-vote request of a candidate.
type preVoteRecord struct {
	sentTime time.Time
	logEnd   logPosition // end of the candidate's log at that time
}

func (r *tieBreaker) recordRequest(other raft.ServerID, end logPosition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sentRequests[other] = preVoteRecord{time.Now(), end}
}

func (r *tieBreaker) forgetRequest(by raft.ServerID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.sentRequests, by)
}

func (r *tieBreaker) recordRival(end logPosition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rival = preVoteRecord{time.Now(), end}
}

// findRivalTime returns when a candidate last asked for whom a node with this log would vote, or zero.
func (r *tieBreaker) findRivalTime(own logPosition) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rival.logEnd.isBefore(own) {
		return time.Time{}
	}
	return r.rival.sentTime
}

// hasPriority reports whether this node is also a candidate and takes precedence over the other: it
// has the newer log or, with equal logs, the higher server ID.
func (r *tieBreaker) hasPriority(other raft.ServerID, end logPosition) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	own, both := r.sentRequests[other]
	if !both || time.Since(own.sentTime) > r.requestTTL {
		return false
	}
	return end.isBefore(own.logEnd) || end == own.logEnd && other < r.server
}
