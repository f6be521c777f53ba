package coordinator

import (
	"context"
	"time"

	"weir/protocol"
	"weir/replica"
)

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
func (l *leader[T]) serveDuring(ctx context.Context, propose func() error) error {
	f := &l.preAggregator
	for {
		f.isServing = true
		err := propose()
		deferred := f.deferredEntries
		if f.isServing, f.deferredEntries = false, nil; err != nil || len(deferred) == 0 {
			return err
		}
		propose = func() error { return l.flushUpdates(ctx, deferred) }
	}
}

// proposeAtLogPace proposes an entry of an update or of a sum.
func (l *leader[T]) proposeAtLogPace(ctx context.Context, e replica.Entry) error {
	if err := l.serveWhileLogIsBusy(ctx); err != nil {
		return err
	}
	return l.proposer.add(ctx, e)
}

// serveWhileLogIsBusy answers workers until the log has room for a frame. Outside of serveDuring it
// returns at once.
func (l *leader[T]) serveWhileLogIsBusy(ctx context.Context) error {
	if !l.preAggregator.isServing {
		return nil
	}
	return l.serveUntilLogHasRoom(ctx)
}

func (l *leader[T]) serveUntilLogHasRoom(ctx context.Context) error {
	for l.proposer.batchesInFlight.Load() >= maxFrameBatchesInFlight {
		if l.preAggregator.heartbeatTicks == nil {
			l.preAggregator.heartbeatTicks = time.Tick(protocol.BeatEvery)
		}
		calls := l.eventLoopCalls
		if len(l.preAggregator.deferredEntries) >= maxDeferredEntries {
			calls = nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case call := <-calls:
			call()
		case <-l.preAggregator.heartbeatTicks:
			l.sendHeartbeatIfDue()
			l.acknowledgeHeldUpdates()
		case <-l.wake:
			l.notifyWorkers()
		}
	}
	return nil
}
