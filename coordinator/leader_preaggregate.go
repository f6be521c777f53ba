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
// a failover would cost the buffered updates.
const (
	singleFrameFlushDelay = protocol.ResendAfter / 2
	multiFrameFlushDelay  = 5 * singleFrameFlushDelay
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
func (q *updateQueue[T]) shouldPreAggregate(u *update) bool {
	f := &q.preAggregator
	if f.disabled || q.recordsFrames || q.cfg.hasFixedDurations() || u.rejectionReason != ledger.None {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.loop.processEventsLocked()
	if !q.maySumLocked() || !s.Folds() {
		return false
	}
	if len(f.summedUpdates) > 0 { // otherwise u would end the batch
		return true
	}
	dense, window := s.Model.Dense(), q.cfg.Run.InFlight()
	if row := s.Journal.Newest(); row != nil && row.Version > 0 {
		window = row.Updates
	}
	batch := f.batchSizes.predictSize(window)
	switch {
	case 2*u.receivedBytes >= dense && window >= minPreAggregateUpdates && !q.spiller.isEnabled.Load():
		batch = window
	case u.buffer.frameCount() == 1 && !q.proposer.isIdle(): // waiting for the log would take longer than replicating u
		return false
	}
	return u.receivedBytes >= max(minPreAggregateUpdateBytes, minUpdateBytesPerClient*s.Ledger.Clients()) &&
		batch > 1 && batch*u.receivedBytes >= dense
}

// preAggregate adds the queued updates to the sum, and proposes the sum once a client or a commit
// depends on it or its deadline has passed. It returns the delay until it must be called again.
func (q *updateQueue[T]) preAggregate(ctx context.Context) (time.Duration, error) {
	q.acknowledgeHeldUpdates()
	f := &q.preAggregator
	rejected, mustFlush, err := q.sumQueuedUpdates()
	switch wait := time.Until(f.flushTime()); {
	case err != nil || len(f.summedUpdates)+len(rejected) == 0:
		return time.Hour, err
	case wait > 0 && !mustFlush:
		return wait, nil
	}
	return time.Hour, q.serveDuring(ctx, func() error { return q.proposeBatch(ctx, rejected) })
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
func (q *updateQueue[T]) sumQueuedUpdates() (rejected []timestampedUpdate, mustFlush bool, err error) {
	f := &q.preAggregator
	if len(f.summedUpdates) == 0 {
		if len(f.queuedUpdates) == 0 || !q.proposer.isIdle() {
			return nil, false, nil
		}
		if !q.forkUnlessWaiting() {
			return nil, false, nil
		}
		f.flushDeadline = time.Now().Add(maxFlushDelay)
	}
	for len(f.queuedUpdates) > 0 {
		u := f.queuedUpdates[0]
		f.queuedUpdates = f.queuedUpdates[1:]
		frames, err := u.buffer.readFrames()
		if err != nil {
			return nil, false, err
		}
		d := f.sum.Add(*u.admissionEntry(u.timestamp, &q.cfg.Run), frames)
		if d == nil {
			return []timestampedUpdate{u}, true, nil
		}
		q.recordSummedUpdate(u, len(frames))
		var endsBatch bool
		q.loop.withLockedState(func(s *replica.State[T]) { endsBatch = s.EndsBatch(d) })
		if endsBatch || d.Stopped != "" || len(f.summedUpdates) == maxUpdatesPerSum {
			return nil, true, nil
		}
		mustFlush = mustFlush || isAwaited(d) || f.sum.MovesDeadline()
	}
	return nil, mustFlush, nil
}

// forkUnlessWaiting starts a batch, and reports whether it could: a plan that is due will change the ledger.
func (q *updateQueue[T]) forkUnlessWaiting() (hasForked bool) {
	q.loop.withLockedState(func(s *replica.State[T]) {
		if hasForked = !s.Waits(); hasForked {
			s.Fork(&q.preAggregator.sum)
		}
	})
	return hasForked
}

// recordSummedUpdate adds u to the batch, and drops the batch's frames once they are larger than the sum.
func (q *updateQueue[T]) recordSummedUpdate(u timestampedUpdate, frameCount int) {
	f := &q.preAggregator
	if f.flushDelay = singleFrameFlushDelay; frameCount > 1 {
		f.flushDelay = multiFrameFlushDelay
	}
	f.summedUpdates, f.summedBytes = append(f.summedUpdates, u), f.summedBytes+u.receivedBytes
	switch {
	case f.isSumSmaller:
		q.releaseFrames(u.update)
	case len(f.summedUpdates) > 1 && f.summedBytes >= q.modelBytes():
		f.isSumSmaller = true
		for _, u := range f.summedUpdates {
			q.releaseFrames(u.update)
		}
	}
}

func (q *updateQueue[T]) releaseFrames(u *update) {
	q.bufferQuota.release(u)
	u.buffer = nil
}

// proposeBatch proposes the smaller of the summed updates and their sum, and then the given updates.
func (q *updateQueue[T]) proposeBatch(ctx context.Context, later []timestampedUpdate) error {
	f := &q.preAggregator
	summed, isSumSmaller := f.summedUpdates, f.isSumSmaller
	if f.summedUpdates, f.summedBytes, f.isSumSmaller = nil, 0, false; !isSumSmaller {
		return q.proposeIndividually(ctx, append(summed, later...))
	}
	switch err := f.sum.ForEachEntry(func(e replica.Entry) error { return q.proposeAtLogPace(ctx, e) }); {
	case errors.Is(err, compress.ErrNotFinite): // the workers will resend these updates
		q.log.Warn("cannot encode the sum of updates; disabling pre-aggregation for this term", zap.Error(err))
		f.disabled = true
		for _, u := range summed {
			delete(q.proposedRoundByClient, u.client)
		}
	case err != nil:
		return err
	case q.counters.preAggregatedUpdates.Add(uint64(len(summed))) == uint64(len(summed)):
		q.log.Info("pre-aggregating updates; only their sums are replicated")
	}
	return q.proposeIndividually(ctx, later)
}

// proposeIndividually proposes each update with its own frames, without pre-aggregation.
func (q *updateQueue[T]) proposeIndividually(ctx context.Context, updates []timestampedUpdate) error {
	for _, u := range updates {
		err := q.proposeEarlyFrames(ctx, u.update, func() error { return q.serveWhileLogIsBusy(ctx) })
		q.bufferQuota.release(u.update)
		if err != nil {
			return err
		}
		for _, e := range u.logEntries(u.timestamp, &q.cfg.Run) {
			if err := q.proposeAtLogPace(ctx, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// flushAndPropose flushes all buffered updates and then proposes entries, which preserves their
// order. In the middle of another flush, the entries follow that flush.
func (q *updateQueue[T]) flushAndPropose(ctx context.Context, entries ...replica.Entry) error {
	if f := &q.preAggregator; f.isServing {
		f.deferredEntries = append(f.deferredEntries, entries...)
		return nil
	}
	return q.flushUpdates(ctx, entries)
}

// flushAndServe is like flushAndPropose, but answers workers meanwhile; see serveDuring.
func (q *updateQueue[T]) flushAndServe(ctx context.Context, entries ...replica.Entry) error {
	return q.serveDuring(ctx, func() error { return q.flushUpdates(ctx, entries) })
}

func (q *updateQueue[T]) flushUpdates(ctx context.Context, entries []replica.Entry) error {
	rejected, _, err := q.sumQueuedUpdates()
	if err != nil {
		return err
	}
	queued := q.preAggregator.queuedUpdates
	q.preAggregator.queuedUpdates = nil
	if err := q.proposeBatch(ctx, append(rejected, queued...)); err != nil {
		return err
	}
	return q.proposer.add(ctx, entries...)
}

// batchSizes predicts how many updates can share a sum: how many are admitted in a row before a client
// or a version depends on one of them.
type batchSizes struct {
	current      int // updates since the last decision that somebody waited for
	maxInWindow  int
	maxPrevious  int // maxInWindow at the last commit
	hasCommitted bool
}

// recordDecision counts an applied decision.
func (b *batchSizes) recordDecision(d *ledger.Decision, isAdmission bool) {
	if isAdmission && d.Verdict == ledger.Admitted {
		b.current++
	}
	if b.maxInWindow = max(b.maxInWindow, b.current); isAwaited(d) {
		b.current = 0
	}
	if d.Commit != nil {
		*b = batchSizes{maxPrevious: b.maxInWindow, hasCommitted: true}
	}
}

// predictSize returns the largest batch of the previous window, or the window's expected number of
// updates if this leader has seen no commit and no sign of smaller batches.
func (b *batchSizes) predictSize(window int) int {
	switch {
	case b.hasCommitted:
		return b.maxPrevious
	case b.maxInWindow > b.current:
		return b.maxInWindow
	}
	return window
}

// isAwaited reports whether a client, or the run, waits for a decision to be in the log.
func isAwaited(d *ledger.Decision) bool {
	return d.Commit != nil || d.Stopped != "" || len(d.Assign) > 0 || len(d.Cancel) > 0 || d.AwaitsSelection
}

// Writing a large update or sum to the log takes longer than a worker waits for its leader, so the
// leader loop keeps answering workers meanwhile. It proposes no other update, whose frames would
// discard these.

const (
	maxFrameBatchesInFlight = maxBatchesInFlight / 2 // leaves space in the proposal pipeline for other entries
	maxDeferredEntries      = 1024                   // with that many, further calls wait for the end of the flush
)

// serveDuring runs propose, and lets it answer workers while it waits for the log. The ledger's entries
// that result from that have later timestamps, so they are proposed afterwards. Only the top level of
// the leader loop may call serveDuring, since answering a worker changes the leader's state.
func (q *updateQueue[T]) serveDuring(ctx context.Context, propose func() error) error {
	f := &q.preAggregator
	for {
		f.isServing = true
		err := propose()
		deferred := f.deferredEntries
		if f.isServing, f.deferredEntries = false, nil; err != nil || len(deferred) == 0 {
			return err
		}
		propose = func() error { return q.flushUpdates(ctx, deferred) }
	}
}

// proposeAtLogPace proposes an entry of an update or of a sum.
func (q *updateQueue[T]) proposeAtLogPace(ctx context.Context, e replica.Entry) error {
	if err := q.serveWhileLogIsBusy(ctx); err != nil {
		return err
	}
	return q.proposer.add(ctx, e)
}

// serveWhileLogIsBusy answers workers until the log has room for a frame. Outside of serveDuring it
// returns at once.
func (q *updateQueue[T]) serveWhileLogIsBusy(ctx context.Context) error {
	if !q.preAggregator.isServing {
		return nil
	}
	return q.loop.serveUntilLogHasRoom(ctx)
}
