package coordinator

import (
	"context"
	"time"

	"go.uber.org/zap"

	"weir/ledger"
	"weir/protocol"
	"weir/replica"
	"weir/vec"
)

// The leader pre-aggregates dense updates (ledger.Fold) and replicates only their sum. It buffers
// updates only while that is unobservable, that is, while they trigger no assignment, no new
// version and no new deadline, and it proposes them before any other entry that affects the ledger.
// The log therefore has the same commands and timestamps as without pre-aggregation.
//
// The leader decides on buffered updates speculatively, on a copy of the state taken once all
// proposals are applied. Updates that arrive earlier are queued with their timestamps.

const (
	minPreAggregateModelBytes        = 16 << 10                   // below this, per-message overhead outweighs the size of an update
	minPreAggregateUpdates           = 3                          // updates that the previous version must have aggregated
	minModelBytesPerClient           = 256                        // model bytes needed to justify copying one client's ledger state
	maxPreAggregationDelay           = protocol.ResendAfter / 2   // any longer, and a worker would resend a single-frame update
	maxMultiFramePreAggregationDelay = 5 * maxPreAggregationDelay // a worker waits five times as long once frames were acknowledged
	maxUpdatesPerSum                 = 1024                       // updates in one log entry
)

// preAggregator buffers timestamped updates until they are proposed. Only the leader loop uses it.
type preAggregator[T vec.Float] struct {
	sum           replica.Folder[T]
	summedUpdates []timestampedUpdate // already in the sum; only a lone update keeps its frames
	queuedUpdates []timestampedUpdate // waiting to be added to the sum
	flushDeadline time.Time           // latest time at which the sum must be proposed
	disabled      bool                // set after an error, for the rest of the term
}

// timestampedUpdate is an update with its arrival timestamp, in nanoseconds of run time.
type timestampedUpdate struct {
	*update
	timestamp int64
}

// shouldPreAggregate reports whether pre-aggregating u is possible and worthwhile.
func (l *leader[T]) shouldPreAggregate(u *update) bool {
	if l.preAggregator.disabled || l.n.logRecorder != nil || l.n.hasFixedDurations() || u.rejectionReason != ledger.None {
		return false
	}
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	s := l.processEventsLocked()
	dense, window := s.Model.Dense(), l.n.cfg.Run.InFlight()
	if row := s.Journal.Newest(); row != nil && row.Version > 0 {
		window = row.Updates
	}
	return s.Folds() && dense >= max(minPreAggregateModelBytes, minModelBytesPerClient*s.Ledger.Clients()) &&
		2*u.receivedBytes >= dense && window >= minPreAggregateUpdates
}

// preAggregate adds the queued updates to the sum, and proposes the sum once a client or a commit
// depends on it or its deadline has passed. It returns the delay until it must be called again.
func (l *leader[T]) preAggregate(ctx context.Context) (time.Duration, error) {
	f, mustFlush := &l.preAggregator, false
	if len(f.summedUpdates) == 0 {
		if len(f.queuedUpdates) == 0 || !l.proposer.isIdle() {
			return time.Hour, nil
		}
		l.withLockedState(func(s *replica.State[T]) { s.Fork(&f.sum) })
		f.flushDeadline = time.Now().Add(maxPreAggregationDelay)
		if len(f.queuedUpdates[0].frames) > 1 {
			f.flushDeadline = time.Now().Add(maxMultiFramePreAggregationDelay)
		}
	}
	for len(f.queuedUpdates) > 0 {
		u := f.queuedUpdates[0]
		f.queuedUpdates = f.queuedUpdates[1:]
		d := f.sum.Add(*u.admissionEntry(u.timestamp), u.frames)
		if d == nil {
			if err := l.proposeSum(ctx); err != nil {
				return 0, err
			}
			return time.Hour, l.proposeIndividually(ctx, u)
		}
		if f.summedUpdates = append(f.summedUpdates, u); len(f.summedUpdates) > 1 {
			l.releaseFrames(f.summedUpdates[0].update)
			l.releaseFrames(u.update)
		}
		if d.Commit != nil || d.Stopped != "" || len(f.summedUpdates) == maxUpdatesPerSum {
			return time.Hour, l.proposeSum(ctx)
		}
		mustFlush = mustFlush || len(d.Assign) > 0 || len(d.Cancel) > 0 || f.sum.MovesDeadline()
	}
	if wait := time.Until(f.flushDeadline); wait > 0 && !mustFlush {
		return wait, nil
	}
	return time.Hour, l.proposeSum(ctx)
}

func (l *leader[T]) releaseFrames(u *update) {
	l.bufferQuota.release(u)
	u.frames = nil
}

// proposeSum proposes the sum of the pre-aggregated updates. A lone update is proposed as it is.
func (l *leader[T]) proposeSum(ctx context.Context) error {
	f := &l.preAggregator
	summed := f.summedUpdates
	if f.summedUpdates = nil; len(summed) < 2 {
		return l.proposeIndividually(ctx, summed...)
	}
	entries, err := f.sum.Entries()
	if err != nil { // the workers will resend these updates
		l.n.log.Warn("cannot encode the sum of updates; disabling pre-aggregation for this term", zap.Error(err))
		f.disabled = true
		for _, u := range summed {
			delete(l.proposedRoundByClient, u.client)
		}
		return nil
	}
	if n := uint64(len(summed)); l.n.counters.preAggregatedUpdates.Add(n) == n {
		l.n.log.Info("pre-aggregating dense updates; only their sums are replicated")
	}
	return l.proposer.add(ctx, entries...)
}

// proposeIndividually proposes each update with its own frames, without pre-aggregation.
func (l *leader[T]) proposeIndividually(ctx context.Context, updates ...timestampedUpdate) error {
	for _, u := range updates {
		l.bufferQuota.release(u.update)
		if err := l.proposer.add(ctx, u.logEntries(u.timestamp)...); err != nil {
			return err
		}
	}
	return nil
}

// flushAndPropose flushes all buffered updates and then proposes entries, which preserves their
// order.
func (l *leader[T]) flushAndPropose(ctx context.Context, entries ...replica.Entry) error {
	if _, err := l.preAggregate(ctx); err != nil {
		return err
	}
	queued := l.preAggregator.queuedUpdates
	l.preAggregator.queuedUpdates = nil
	if err := l.proposeSum(ctx); err != nil {
		return err
	}
	if err := l.proposeIndividually(ctx, queued...); err != nil {
		return err
	}
	return l.proposer.add(ctx, entries...)
}
