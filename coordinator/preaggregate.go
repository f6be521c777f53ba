package coordinator

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/compress"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
	"weir/vec"
)

// The leader pre-aggregates updates (ledger.Fold) and replicates only their sum, if that is smaller
// than the updates. It buffers updates only while that is unobservable, that is, while they trigger
// no assignment, no new version and no new deadline, and it proposes them before any other entry that
// affects the ledger. The log therefore has the same commands and timestamps as without
// pre-aggregation.
//
// The leader decides on buffered updates speculatively, on a copy of the state taken once all
// proposals are applied. Updates that arrive earlier are queued with their timestamps.

const (
	minPreAggregateUpdateBytes = 8 << 10 // below this, per-message overhead outweighs the size of an update
	minUpdateBytesPerClient    = 128     // update bytes needed to justify copying one client's ledger state
	minPreAggregateUpdates     = 3       // from this window size on, dense updates that wait for a busy log share a sum
	maxUpdatesPerSum           = 1024    // updates in one log entry
)

// A sum is proposed early once no frame has arrived for a while: the leader's link is idle then, and
// a failover would cost the buffered updates. A worker of an earlier release ignores repeated
// acknowledgements, so its update is never buffered for longer than these times.
const (
	singleFrameFlushDelay = protocol.ResendAfter / 2  // any longer, and such a worker would resend a single-frame update
	multiFrameFlushDelay  = 5 * singleFrameFlushDelay // it waits five times as long once frames were acknowledged
	maxFlushDelay         = 5 * time.Minute
)

// preAggregator buffers timestamped updates until they are proposed. Only the leader loop uses it,
// except for lastFrameUnixNanos.
type preAggregator[T vec.Float] struct {
	sum           replica.Folder[T]
	summedUpdates []timestampedUpdate // already in the sum; they keep their frames while those are smaller than the sum
	summedBytes   int                 // total size of summedUpdates
	isSumSmaller  bool                // the sum will be proposed, so summedUpdates have no frames
	queuedUpdates []timestampedUpdate // waiting to be added to the sum
	flushDelay    time.Duration       // the sum is proposed after this long without a frame
	flushDeadline time.Time           // latest time at which the sum must be proposed
	disabled      bool                // set after an error, for the rest of the term

	// While the loop answers workers in the middle of a flush, their entries wait in deferredEntries.
	isServing       bool
	deferredEntries []replica.Entry
	heartbeatTicks  <-chan time.Time

	batchSizes         batchSizes
	acks               heldUpdateAcks
	lastFrameUnixNanos atomic.Int64 // when the newest frame of any update arrived
}

// timestampedUpdate is an update with its arrival timestamp, in nanoseconds of run time.
type timestampedUpdate struct {
	*update
	timestamp int64
}

// shouldPreAggregate reports whether pre-aggregating u is possible, and likely to make the log smaller.
func (l *leader[T]) shouldPreAggregate(u *update) bool {
	n, f := l.n, &l.preAggregator
	if f.disabled || n.logRecorder != nil || n.cfg.hasFixedDurations() || u.rejectionReason != ledger.None {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	s := l.processEventsLocked()
	if !n.hasMemoryForSums || !s.Folds() {
		return false
	}
	if len(f.summedUpdates) > 0 { // otherwise u would end the batch
		return true
	}
	dense, window := s.Model.Dense(), n.cfg.Run.InFlight()
	if row := s.Journal.Newest(); row != nil && row.Version > 0 {
		window = row.Updates
	}
	batch := f.batchSizes.predictSize(window)
	switch {
	case 2*u.receivedBytes >= dense && window >= minPreAggregateUpdates && !n.spiller.isEnabled.Load():
		batch = window
	case u.buffer.frameCount() == 1 && !l.proposer.isIdle(): // waiting for the log would take longer than replicating u
		return false
	}
	return u.receivedBytes >= max(minPreAggregateUpdateBytes, minUpdateBytesPerClient*s.Ledger.Clients()) &&
		batch > 1 && batch*u.receivedBytes >= dense
}

// preAggregate adds the queued updates to the sum, and proposes the sum once a client or a commit
// depends on it or its deadline has passed. It returns the delay until it must be called again.
func (l *leader[T]) preAggregate(ctx context.Context) (time.Duration, error) {
	l.acknowledgeHeldUpdates()
	f := &l.preAggregator
	rejected, mustFlush, err := l.sumQueuedUpdates()
	switch wait := time.Until(f.flushTime()); {
	case err != nil || len(f.summedUpdates)+len(rejected) == 0:
		return time.Hour, err
	case wait > 0 && !mustFlush:
		return wait, nil
	}
	return time.Hour, l.serveDuring(ctx, func() error { return l.proposeBatch(ctx, rejected) })
}

// flushTime returns when the sum must be proposed, unless more frames arrive.
func (f *preAggregator[T]) flushTime() time.Time {
	if idle := time.Unix(0, f.lastFrameUnixNanos.Load()).Add(f.flushDelay); idle.Before(f.flushDeadline) {
		return idle
	}
	return f.flushDeadline
}

// sumQueuedUpdates moves updates from the queue into the sum, until one ends the batch. It returns the
// update that cannot be part of a sum, if there is one, and whether the batch must be proposed now.
func (l *leader[T]) sumQueuedUpdates() (rejected []timestampedUpdate, mustFlush bool, err error) {
	f := &l.preAggregator
	if len(f.summedUpdates) == 0 {
		if len(f.queuedUpdates) == 0 || !l.proposer.isIdle() {
			return nil, false, nil
		}
		l.withLockedState(func(s *replica.State[T]) { s.Fork(&f.sum) })
		f.flushDeadline = time.Now().Add(maxFlushDelay)
	}
	for len(f.queuedUpdates) > 0 {
		u := f.queuedUpdates[0]
		f.queuedUpdates = f.queuedUpdates[1:]
		frames, err := u.buffer.readFrames()
		if err != nil {
			return nil, false, err
		}
		d := f.sum.Add(*u.admissionEntry(u.timestamp), frames)
		if d == nil {
			return []timestampedUpdate{u}, true, nil
		}
		l.recordSummedUpdate(u, len(frames))
		if d.Commit != nil || d.Stopped != "" || len(f.summedUpdates) == maxUpdatesPerSum {
			return nil, true, nil
		}
		mustFlush = mustFlush || isAwaited(d) || f.sum.MovesDeadline()
	}
	return nil, mustFlush, nil
}

// recordSummedUpdate adds u to the batch, and drops the batch's frames once they are larger than the sum.
func (l *leader[T]) recordSummedUpdate(u timestampedUpdate, frameCount int) {
	f := &l.preAggregator
	if f.flushDelay = singleFrameFlushDelay; frameCount > 1 {
		f.flushDelay = multiFrameFlushDelay
	}
	if host, deadline := l.sessions.clientHosts.get(u.client), time.Now().Add(f.flushDelay); deadline.Before(f.flushDeadline) &&
		(host == nil || !host.heedsRepeatedAcks) {
		f.flushDeadline = deadline
	}
	f.summedUpdates, f.summedBytes = append(f.summedUpdates, u), f.summedBytes+u.receivedBytes
	switch {
	case f.isSumSmaller:
		l.releaseFrames(u.update)
	case len(f.summedUpdates) > 1 && f.summedBytes >= l.n.modelBytes():
		f.isSumSmaller = true
		for _, u := range f.summedUpdates {
			l.releaseFrames(u.update)
		}
	}
}

func (l *leader[T]) releaseFrames(u *update) {
	l.bufferQuota.release(u)
	u.buffer = nil
}

// proposeBatch proposes the smaller of the summed updates and their sum, and then the given updates.
func (l *leader[T]) proposeBatch(ctx context.Context, later []timestampedUpdate) error {
	f := &l.preAggregator
	summed, isSumSmaller := f.summedUpdates, f.isSumSmaller
	if f.summedUpdates, f.summedBytes, f.isSumSmaller = nil, 0, false; !isSumSmaller {
		return l.proposeIndividually(ctx, append(summed, later...))
	}
	switch err := f.sum.ForEachEntry(func(e replica.Entry) error { return l.proposeAtLogPace(ctx, e) }); {
	case errors.Is(err, compress.ErrNotFinite): // the workers will resend these updates
		l.n.log.Warn("cannot encode the sum of updates; disabling pre-aggregation for this term", zap.Error(err))
		f.disabled = true
		for _, u := range summed {
			delete(l.proposedRoundByClient, u.client)
		}
	case err != nil:
		return err
	case l.n.counters.preAggregatedUpdates.Add(uint64(len(summed))) == uint64(len(summed)):
		l.n.log.Info("pre-aggregating updates; only their sums are replicated")
	}
	return l.proposeIndividually(ctx, later)
}

// proposeIndividually proposes each update with its own frames, without pre-aggregation.
func (l *leader[T]) proposeIndividually(ctx context.Context, updates []timestampedUpdate) error {
	for _, u := range updates {
		err := l.proposeEarlyFrames(ctx, u.update, func() error { return l.serveWhileLogIsBusy(ctx) })
		if l.bufferQuota.release(u.update); err != nil {
			return err
		}
		for _, e := range u.logEntries(u.timestamp) {
			if err := l.proposeAtLogPace(ctx, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// flushAndPropose flushes all buffered updates and then proposes entries, which preserves their
// order. In the middle of another flush, the entries follow that flush.
func (l *leader[T]) flushAndPropose(ctx context.Context, entries ...replica.Entry) error {
	if f := &l.preAggregator; f.isServing {
		f.deferredEntries = append(f.deferredEntries, entries...)
		return nil
	}
	return l.flushUpdates(ctx, entries)
}

// flushAndServe is like flushAndPropose, but answers workers meanwhile; see serveDuring.
func (l *leader[T]) flushAndServe(ctx context.Context, entries ...replica.Entry) error {
	return l.serveDuring(ctx, func() error { return l.flushUpdates(ctx, entries) })
}

func (l *leader[T]) flushUpdates(ctx context.Context, entries []replica.Entry) error {
	rejected, _, err := l.sumQueuedUpdates()
	if err != nil {
		return err
	}
	queued := l.preAggregator.queuedUpdates
	l.preAggregator.queuedUpdates = nil
	if err := l.proposeBatch(ctx, append(rejected, queued...)); err != nil {
		return err
	}
	return l.proposer.add(ctx, entries...)
}
