package coordinator

import (
	"context"
	"time"

	"weir/internal/retry"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// While workers retry every open round, or all restart, the run can neither advance nor learn of the failures. If
// that time counted towards stop.time, a run whose trainers have failed for good would end as a success.

// blockage is why nothing can make a version.
type blockage int

const (
	unblocked blockage = iota
	blockedByRetries
	blockedByAbsence // no worker attends
)

const (
	// maxClockPause bounds one pause, since an attempt may hang, a worker may claim anything, and workers may have
	// left for good.
	maxClockPause = retry.Timeout + protocol.Lease
	// maxSupervisedPause takes its place for workers that are known to be starting.
	maxSupervisedPause = 10 * time.Minute
)

// clockPause decides whether the run's clock stands still. Its times are those of the lease clock.
type clockPause struct {
	isActive bool
	cause    blockage
	since    time.Duration // when that cause began
}

// recordBlockage takes what blocks the run now.
func (p *clockPause) recordBlockage(cause blockage, now time.Duration, restartsWorkers bool) {
	if cause != p.cause {
		p.cause, p.since = cause, now
	}
	limit := time.Duration(maxClockPause)
	if cause == blockedByAbsence && restartsWorkers {
		limit = maxSupervisedPause
	}
	p.isActive = cause != unblocked && now-p.since < limit
}

// followBlockages stops the clock of a run with stop.time while it is blocked, and starts it again afterwards.
func (l *leader[T]) followBlockages(ctx context.Context) error {
	cfg := &l.n.cfg
	if cfg.Run.Stop.Time == 0 || cfg.hasFixedDurations() {
		return nil
	}
	wasActive := l.clockPause.isActive
	now := l.nextTimestamp() // the clock stops, or continues, from this moment
	cause, isRunning := unblocked, false
	l.withLockedState(func(s *replica.State[T]) {
		isRunning = s.Ledger.Started() && s.Ledger.Stopped() == "" && !s.Ledger.Sealed()
		if isRunning {
			cause = l.findBlockageLocked(s.Ledger)
		}
	})
	l.clockPause.recordBlockage(cause, l.sessions.leaseClock.now, cfg.RestartsWorkers)
	isTimeUp := time.Duration(now)+protocol.HelloEvery >= time.Duration(cfg.Run.Stop.Time)
	if hasGivenUp := cause == blockedByAbsence && !l.clockPause.isActive; hasGivenUp && isTimeUp && cfg.RestartsWorkers {
		l.failures.stopReason = replica.Failure("stop.time has passed while no worker could start: see the workers' logs")
	}
	if !wasActive || !isRunning {
		return nil
	}
	// A further Start decides nothing. It sets the clocks of the followers, one of which may lead next.
	return l.proposeCommand(ctx, ledger.Command{Kind: ledger.Start, Time: l.nextTimestamp()})
}

func (l *leader[T]) findBlockageLocked(run *ledger.Ledger) blockage {
	switch {
	case l.sessions.haveAllLeftGracefully() && !l.n.cfg.RestartsWorkers: // nobody has said that they will return
		return unblocked
	case !l.sessions.hasAttendingWorker():
		return blockedByAbsence
	case l.isBlockedByRetriesLocked(run):
		return blockedByRetries
	}
	return unblocked
}

// haveAllLeftGracefully reports whether no worker remains, and the last ones have announced their exit.
func (t *sessionTable) haveAllLeftGracefully() bool {
	for _, w := range t.workers {
		if !w.leftGracefully {
			return false
		}
	}
	return t.wasLastExitGraceful
}

// hasAttendingWorker reports whether any worker has joined this leader, and still sends heartbeats.
func (t *sessionTable) hasAttendingWorker() bool {
	for _, w := range t.workers {
		if w.hasJoined && !t.isUnresponsive(w) {
			return true
		}
	}
	return false
}

// isBlockedByRetriesLocked reports whether the run has open rounds, and nothing but their retries can make a version.
func (l *leader[T]) isBlockedByRetriesLocked(run *ledger.Ledger) bool {
	isRetrying := func(w *workerSession) bool { return l.sessions.readDelays(w).RetriesAllRounds }
	isAnyRetrying := false
	for _, w := range l.sessions.workers {
		isAnyRetrying = isAnyRetrying || isRetrying(w)
	}
	if !isAnyRetrying || !run.HasOpenRounds() || run.WillCommitByTime() {
		return false
	}
	for client := range uint32(run.Clients()) {
		if !run.Standing(client).Awaited {
			continue
		}
		if host := l.sessions.clientHosts.get(client); host == nil || !isRetrying(host) {
			return false
		}
	}
	return true
}
