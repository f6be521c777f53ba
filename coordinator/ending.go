package coordinator

import (
	"cmp"
	"sync/atomic"
	"time"

	"weir/problem/program"
	"weir/replica"
	"weir/trainer"
)

// finalDownloads keeps a stopped run open for the workers whose trainers get the final model.
type finalDownloads struct {
	arePending atomic.Bool   // read by other goroutines
	deadline   time.Duration // by the lease clock; 0 while the run goes on
}

// updateFinalDownloads finds out whether a worker still lacks the final model.
func (l *leader[T]) updateFinalDownloads() {
	p, isProgram := l.n.cfg.Run.Problem.Config.(program.Config)
	if !isProgram {
		return
	}
	d := &l.finalDownloads
	var isStopped bool
	l.withLockedState(func(s *replica.State[T]) { isStopped = s.Ledger.Stopped() != "" })
	if isStopped && d.deadline == 0 {
		d.deadline = l.sessions.leaseClock.now + cmp.Or(time.Duration(p.ExitTimeout), trainer.DefaultExitTimeout)
	}
	arePending := false
	for _, w := range l.sessions.workers {
		isUnknown := p.Isolate && w.problemDigest == "" // the worker has not reached this leader yet
		arePending = arePending || (w.lacksFinalModel || isUnknown) && !w.leftGracefully
	}
	arePending = arePending && (!isStopped || l.sessions.leaseClock.now < d.deadline)
	if d.arePending.Swap(arePending) && !arePending && isStopped {
		l.mustAnnounceStop = true
	}
}
