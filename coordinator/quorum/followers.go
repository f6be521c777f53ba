package quorum

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// followerTable holds what this node has heard from the others as their leader.
type followerTable struct {
	mu     sync.Mutex
	byNode map[string]followerState
}

type followerState struct {
	answerTime  time.Time
	lastIndex   uint64    // the end of the follower's log at answerTime
	failureTime time.Time // when the newest failed heartbeat was sent
	// refusedProbe has the leader's term and the index of a failed findLaterMatch, which need not be repeated.
	refusedProbe logPosition
}

func (t *followerTable) findState(node string) followerState {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byNode[node]
}

func (t *followerTable) updateState(id raft.ServerID, change func(*followerState)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byNode == nil {
		t.byNode = map[string]followerState{}
	}
	node := nodeNameFromServerID(id)
	f := t.byNode[node]
	change(&f)
	t.byNode[node] = f
}

func isHeartbeat(c *raft.AppendEntriesRequest) bool {
	return c.PrevLogEntry == 0 && len(c.Entries) == 0 && c.LeaderCommitIndex == 0
}

// appendRetryInterval spaces a leader's attempts to reach a follower.
const appendRetryInterval = 100 * time.Millisecond

// AppendEntries sends entries or a heartbeat. It repeats entries while this node leads the follower, because
// raft's own backoff would leave a node that returns without entries for up to ten seconds.
func (e *electionFilter) AppendEntries(id raft.ServerID, at raft.ServerAddress, c *raft.AppendEntriesRequest,
	r *raft.AppendEntriesResponse,
) error {
	for {
		sent := time.Now()
		err := e.appendOrSkipEntries(raft.Server{ID: id, Address: at}, c, r)
		if err == nil {
			e.membership.followers.updateState(id, func(f *followerState) { f.answerTime, f.lastIndex = time.Now(), r.LastLog })
			return nil
		}
		if isHeartbeat(c) {
			e.membership.followers.updateState(id, func(f *followerState) { f.failureTime = sent })
			return err
		}
		own := e.raft.Load()
		if own == nil || !e.awaitDelay(appendRetryInterval) {
			return err
		}
		committed := own.CommitIndex() // of the request's term, if the following check passes
		if own.State() != raft.Leader || own.CurrentTerm() != c.Term || !slices.ContainsFunc(own.GetConfiguration().Configuration().Servers,
			func(s raft.Server) bool { return s.ID == id && s.Address == at }) {
			return err
		}
		c.LeaderCommitIndex = committed
	}
}
