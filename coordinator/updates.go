package coordinator

import (
	"context"
	"maps"
	"time"

	"weir/ledger"
	"weir/replica"
)

// handleUpdate handles a complete update: it proposes the update, buffers it if it is early, or
// drops it if it is a duplicate or obsolete.
func (l *leader[T]) handleUpdate(ctx context.Context, u *update) error {
	n := l.n
	var clientState ledger.Standing
	l.withLockedState(func(s *replica.State[T]) { clientState = s.Ledger.Standing(u.client) })
	host, buffered := l.sessions.clientHosts.get(u.client), false
	defer func() {
		if !buffered {
			l.bufferQuota.release(u)
		}
	}()
	switch {
	case host != nil && host.process != u.process: // the client has since moved to another process
		return nil
	case l.proposedRoundByClient[u.client] == u.seq:
		n.rateLimiter.chargeSender(u.worker, uselessMessageCost)
		return nil // a resend of an update that is already proposed
	case u.seq > clientState.Seq || n.cfg.hasFixedDurations() && clientState.Awaited && u.seq == clientState.Seq:
		old := l.earlyUpdates[clientRound{u.client, u.seq}]
		l.earlyUpdates[clientRound{u.client, u.seq}], buffered = u, true
		if old != nil {
			l.bufferQuota.release(old)
			n.rateLimiter.chargeSender(u.worker, uselessMessageCost)
		}
		return nil
	case !clientState.Awaited || u.seq != clientState.Seq:
		l.sendClientState(u.client)
		return nil
	}
	return l.timestampAndPropose(ctx, u)
}

// proposeEarlyUpdates proposes buffered early updates whose round is now assigned, and drops those
// of clients that have left.
func (l *leader[T]) proposeEarlyUpdates(ctx context.Context) error {
	var removed, ready []*update
	l.withLockedState(func(s *replica.State[T]) {
		for r, u := range l.earlyUpdates {
			if clientState := s.Ledger.Standing(r.client); clientState.Seq >= u.seq || !clientState.Present {
				delete(l.earlyUpdates, r)
				if clientState.Awaited && clientState.Seq == u.seq {
					ready = append(ready, u)
				}
				removed = append(removed, u)
			}
		}
	})
	defer func() {
		for _, u := range removed {
			l.bufferQuota.release(u) // no effect if the pre-aggregator has taken over the quota
		}
	}()
	for _, u := range ready {
		if err := l.timestampAndPropose(ctx, u); err != nil {
			return err
		}
	}
	return nil
}

// dropEarlyUpdatesOf drops the early updates of the clients that w has just taken over.
func (l *leader[T]) dropEarlyUpdatesOf(w *workerSession) {
	maps.DeleteFunc(l.earlyUpdates, func(r clientRound, u *update) bool {
		if l.sessions.clientHosts.get(r.client) != w {
			return false
		}
		l.bufferQuota.release(u)
		return true
	})
}

// minUpdateSpacing is the minimum difference between two updates' timestamps, so that the record
// shows their order.
const minUpdateSpacing = int64(time.Microsecond)

// timestampAndPropose timestamps an update, and proposes it or queues it for pre-aggregation. A spooled
// update that is not pre-aggregated arrives when its frames have been proposed.
func (l *leader[T]) timestampAndPropose(ctx context.Context, u *update) error {
	shouldQueue := l.shouldPreAggregate(u)
	if !shouldQueue {
		if err := l.flushAndServe(ctx); err != nil { // no sum may come between the update's frames
			return err
		}
		if err := l.proposeEarlyFrames(ctx, u, func() error { return l.serveUntilLogHasRoom(ctx) }); err != nil {
			return err
		}
	}
	now := max(l.nextTimestamp(), l.lastUpdateTimestamp+minUpdateSpacing)
	l.lastTimestamp, l.lastUpdateTimestamp = now, now
	if l.recordArrival(u, now); !shouldQueue {
		return l.flushAndPropose(ctx, u.logEntries(now)...)
	}
	queued := *u // the copy takes over the buffer and the quota, which the caller would otherwise release
	u.buffer, u.reservedBytes = nil, 0
	l.preAggregator.queuedUpdates = append(l.preAggregator.queuedUpdates, timestampedUpdate{&queued, now})
	return nil
}

// recordArrival marks an update as proposed, and completes its report.
func (l *leader[T]) recordArrival(u *update, now int64) {
	l.proposedRoundByClient[u.client] = u.seq
	u.report.Logged = l.assignmentLatencyNanos[u.client]
	if u.rejectionReason == ledger.None && !l.n.cfg.hasFixedDurations() {
		took := l.estimateTransferTime(u, now)
		l.n.alarms.RecordRoundTimes(u.client, u.worker, u.seq, &u.report, took)
		if host := l.sessions.clientHosts.get(u.client); host != nil {
			host.transferTime = max(took, 1)
		}
	}
	u.report.Computed += u.report.Queued // the record counts time queued on the worker as compute time
	u.report.Queued = 0
}

// estimateTransferTime estimates the network time of an update that arrives now: the time since its
// assignment, minus replication, queueing and computation. Clients that train during their
// transfers report their blocked time instead.
func (l *leader[T]) estimateTransferTime(u *update, now int64) time.Duration {
	r := &u.report
	if l.n.cfg.Run.Local.TrainsDuringTransfers() {
		return time.Duration(r.Blocked)
	}
	var assigned int64
	l.withLockedState(func(s *replica.State[T]) { assigned = s.Clients[u.client].Assigned })
	return time.Duration(now - assigned - r.Logged - r.Queued - r.Computed)
}
