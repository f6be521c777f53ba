package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Troubles describes what endangers a cluster that still works. Each text is empty while all is well.
type Troubles struct {
	Elections string // the leader keeps changing
	Lag       string // a voter stays behind; only the leader knows
}

const (
	minRepeatedElections = 3 // within electionWindow
	electionWindow       = 2 * time.Minute
	maxVoterLag          = 20 * time.Second
)

// FindTroubles must be called every PollInterval, from one goroutine.
func (s *Server) FindTroubles() Troubles {
	t := Troubles{Elections: s.elections.describeRepeats(s.cfg.Node)}
	if !s.IsLeader() {
		s.commits = nil
		return t
	}
	due := s.commits.recordPoll(s.raft.CommitIndex())
	var lagging []string
	for _, v := range listVoters(s.raft) {
		node := nodeNameFromServerID(v.ID)
		if f := s.membership.followers.findState(node); time.Since(f.answerTime) < peerTimeout && f.lastIndex < due {
			lagging = append(lagging, node)
		}
	}
	if len(lagging) > 0 {
		t.Lag = fmt.Sprintf("the log of %s is more than %v behind, so the loss of another node may stop the cluster: "+
			"check its disk and load, and its link and the leader's",
			strings.Join(lagging, " and "), maxVoterLag)
	}
	return t
}

// commitHistory holds a leader's commit index at its recent polls, oldest first.
type commitHistory []uint64

// recordPoll adds a poll, and returns the commit index of maxVoterLag ago, or 0.
func (h *commitHistory) recordPoll(committed uint64) (due uint64) {
	if *h = append(*h, committed); len(*h) > int(maxVoterLag/PollInterval) {
		due, *h = (*h)[0], (*h)[1:]
	}
	return due
}

// electionHistory holds the recent changes of leader that this node has seen, in any role.
type electionHistory struct {
	mu          sync.Mutex
	term        uint64      // the newest term with a known leader
	changeTimes []time.Time // at most minRepeatedElections, oldest first
	cause       string      // the newest known reason for the loss of a leader
	causeTime   time.Time
}

func (h *electionHistory) recordCause(cause string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cause, h.causeTime = cause, time.Now()
}

func (h *electionHistory) recordLeader(term uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.term != 0 && term > h.term {
		h.changeTimes = append(h.changeTimes, time.Now())
		h.changeTimes = slices.Delete(h.changeTimes, 0, max(0, len(h.changeTimes)-minRepeatedElections))
	}
	h.term = term
}

func (h *electionHistory) describeRepeats(node string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.changeTimes) < minRepeatedElections || time.Since(h.changeTimes[0]) > electionWindow {
		return ""
	}
	cause := ""
	if time.Since(h.causeTime) <= electionWindow {
		cause = h.cause
	}
	return fmt.Sprintf("%s has seen %d elections within %.0f minutes; %s", node, minRepeatedElections, electionWindow.Minutes(),
		cmp.Or(cause, "it knows no cause: see the other nodes' logs"))
}
