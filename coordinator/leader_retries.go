package coordinator

import (
	"context"
	"time"

	"weir/internal/retry"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// While workers retry every open round, the run can neither advance nor learn of the failures. If that
// time counted towards stop.time, a run whose trainers have failed for good would end as a success.

// maxRetryPause bounds one pause, since an attempt may hang, and a worker may claim anything.
const maxRetryPause = retry.Timeout + protocol.Lease

// retryPause decides whether the run's clock stands still for retries. Its times are those of the lease clock.
type retryPause struct {
	isActive  bool
	isBlocked bool
	since     time.Duration // when the run became blocked
}

// update takes whether retries block the run now.
func (p *retryPause) update(isBlocked bool, now time.Duration) {
	if isBlocked && !p.isBlocked {
		p.since = now
	}
	p.isBlocked, p.isActive = isBlocked, isBlocked && now-p.since < maxRetryPause
}

// followRetries stops the clock of a run with stop.time while retries block it, and starts it again afterwards.
func (l *leader[T]) followRetries(ctx context.Context) error {
	if l.n.cfg.Run.Stop.Time == 0 || l.n.cfg.hasFixedDurations() {
		return nil
	}
	wasActive := l.retryPause.isActive
	l.nextTimestamp() // the clock stops, or continues, from this moment
	var isBlocked, isRunning bool
	l.withLockedState(func(s *replica.State[T]) {
		isRunning = s.Ledger.Stopped() == "" && !s.Waits()
		isBlocked = isRunning && l.isBlockedByRetriesLocked(s.Ledger)
	})
	l.retryPause.update(isBlocked, l.sessions.leaseClock.now)
	if !wasActive || !isRunning {
		return nil
	}
	// A further Start decides nothing. It sets the clocks of the followers, one of which may lead next.
	return l.proposeCommand(ctx, ledger.Command{Kind: ledger.Start, Time: l.nextTimestamp()})
}

// isBlockedByRetriesLocked reports whether the run has open rounds, and nothing but their retries can make a version.
func (l *leader[T]) isBlockedByRetriesLocked(run *ledger.Ledger) bool {
	isRetrying := func(w *workerSession) bool {
		delays := l.sessions.readDelays(w)
		return delays != nil && delays.RetriesAllRounds
	}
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
