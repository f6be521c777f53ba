package worker

import (
	"fmt"
	"time"

	"weir/protocol"
	"weir/transport"
)

// leaderView is what the worker knows of its run's leader.
type leaderView struct {
	cfg *Config

	subjects           transport.Subjects // the subjects of the worker's run; zero while the run is unknown
	newestKnownVersion protocol.Newest    // the newest version that the worker has heard of
	term               uint64             // raft term of the last leader that answered a heartbeat; only it is sent updates
	maxUngrantedBytes  int                // from that leader's protocol.Sync
	lastContact        time.Time          // when the last message from the run's leader arrived
	lastBusyTime       time.Time          // when the leader last said that its replies are delayed
	heartbeat          protocol.Beat      // the leader's latest heartbeat
}

// leaderChange is what a heartbeat says that the one before did not.
type leaderChange struct {
	hasNewLeader bool
	hasStopped   bool // the run has stopped, or its final evaluation has ended
	hasNewBest   bool
}

// recordHeartbeat makes b the latest heartbeat, unless it is from a deposed leader. The run's stop and
// its version never go back.
func (l *leaderView) recordHeartbeat(b protocol.Beat) (change leaderChange, isCurrent bool) {
	l.recordNewestVersion(b.Newest)
	l.lastContact = time.Now()
	if b.Term < l.heartbeat.Term {
		return change, false
	}
	if b.IsBusy {
		l.lastBusyTime = l.lastContact
	}
	change.hasNewLeader = b.Term != l.heartbeat.Term || b.Node != l.heartbeat.Node
	change.hasStopped = l.heartbeat.Stopped == "" && b.Stopped != "" || l.heartbeat.Evaluating && !b.Evaluating
	if l.heartbeat.Stopped != "" {
		b.Stopped = l.heartbeat.Stopped
	}
	b.Version = max(b.Version, l.heartbeat.Version)
	change.hasNewBest = b.Best > l.heartbeat.Best
	l.heartbeat = b
	return change, true
}

// bindToRun binds the worker to the run of the first leader heartbeat, and reports whether b is
// from that run. It returns an error if that run is gone and another run has taken its name.
func (l *leaderView) bindToRun(b protocol.Beat) (bool, error) {
	known := l.subjects != transport.Subjects{}
	switch {
	case !known && b.Listening:
		return false, nil
	case !known:
		l.subjects = l.cfg.Subjects.WithRun(b.Run)
		return true, nil
	case l.subjects == l.cfg.Subjects.WithRun(b.Run):
		return true, nil
	case b.Listening || time.Since(l.lastContact) < protocol.Lease:
		return false, nil
	}
	return false, fmt.Errorf(
		"%w: %s belongs to an earlier run that has no leader, not to the run that %s leads; give every run its own name or --dir",
		ErrState, l.cfg.Dir, b.Node)
}

// recordNewestVersion remembers the newest model version that the worker has heard of.
func (l *leaderView) recordNewestVersion(v protocol.Newest) {
	if v.Version > l.newestKnownVersion.Version && v.Proof != "" {
		l.newestKnownVersion = v
	}
}

// lengthenDuration returns an interval or a timeout under the leader's stretch.
func (l *leaderView) lengthenDuration(d time.Duration) time.Duration {
	return protocol.LengthenDuration(l.heartbeat.Stretch, d)
}
