package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/aggregate"
	"weir/client"
	"weir/coordinator/alarms"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
	"weir/vec"
)

// updateQueue holds complete updates until it proposes them, alone or as a sum
// (leader_preaggregate.go). Only the leader loop uses it, except for bufferQuota.
type updateQueue[T vec.Float] struct {
	cfg           *Config
	log           *zap.Logger
	counters      *counters
	alarms        *alarms.Board
	rateLimiter   *rateLimiter
	spiller       *spiller
	sessions      *sessionTable
	attendance    *attendance
	failures      *failureTracker
	proposer      *batchProposer
	loop          updateLoop[T]
	modelBytes    func() int
	recordsFrames bool // the node records the log, which must then have every update

	mu                  *sync.Mutex // node.mu
	signedVersionLocked func() protocol.Newest
	maySumLocked        func() bool // the node has the memory for a sum

	bufferQuota            *bufferQuota
	earlyUpdates           map[clientRound]*update // complete updates that arrived before their assignment or out of order
	proposedRoundByClient  map[uint32]uint64       // round of each client's update that is proposed but not yet applied
	assignmentLatencyNanos map[uint32]int64        // nanoseconds from proposing to applying each client's newest assignment
	lastUpdateTimestamp    int64                   // timestamp of the newest update or tick
	preAggregator          preAggregator[T]
	waits                  waitTracker
	phases                 phaseMeter
}

// updateLoop is what the update queue needs of the leader.
type updateLoop[T vec.Float] interface {
	withLockedState(do func(s *replica.State[T]))
	processEventsLocked() *replica.State[T]
	nextTimestampFrom(earliest int64) int64
	notifyWorkers()
	sendClientState(client uint32)
	sendNotifications(to *workerSession, notes protocol.Notes)
	serveUntilLogHasRoom(ctx context.Context) error
}

// handleUpdate handles a complete update: it proposes the update, buffers it if it is early, or
// drops it if it is a duplicate or obsolete.
func (q *updateQueue[T]) handleUpdate(ctx context.Context, u *update) error {
	q.phases.endUpload(&u.report)
	var clientState ledger.Standing
	q.loop.withLockedState(func(s *replica.State[T]) { clientState = s.Ledger.Standing(u.client) })
	host, buffered := q.sessions.clientHosts.get(u.client), false
	defer func() {
		if !buffered {
			q.bufferQuota.release(u)
		}
	}()
	switch {
	case host != nil && host.process != u.process: // the client has since moved to another process
		return nil
	case q.proposedRoundByClient[u.client] == u.seq:
		q.rateLimiter.chargeSender(u.worker, uselessMessageCost)
		return nil // a resend of an update that is already proposed
	case u.rejectionReason == ledger.NotFinite && aggregate.WaitsForAll(q.cfg.Run.Aggregate.Policy):
		// The round stays open, so that the corrected trainer repeats it.
		why := cmp.Or(u.trainerError, nonFiniteReason)
		q.failures.stopReason = replica.Failure(fmt.Sprintf("client %d, round %d: %s", u.client, u.seq, why))
		return nil
	case u.seq > clientState.Seq,
		(q.cfg.hasFixedDurations() || q.attendance.delaysWorker(host)) && clientState.Awaited && u.seq == clientState.Seq:
		old := q.earlyUpdates[clientRound{u.client, u.seq}]
		q.earlyUpdates[clientRound{u.client, u.seq}], buffered = u, true
		if old != nil {
			q.bufferQuota.release(old)
			q.rateLimiter.chargeSender(u.worker, uselessMessageCost)
		}
		return nil
	case !clientState.Awaited || u.seq != clientState.Seq:
		q.loop.sendClientState(u.client)
		return nil
	}
	return q.timestampAndPropose(ctx, u)
}

// hasUpdate reports whether a round's update has arrived, and waits for its turn or for the log.
func (q *updateQueue[T]) hasUpdate(client uint32, seq uint64) bool {
	return q.proposedRoundByClient[client] == seq || q.earlyUpdates[clientRound{client, seq}] != nil
}

// proposeEarlyUpdates proposes buffered early updates whose round is now assigned, and drops those
// of clients that have left.
func (q *updateQueue[T]) proposeEarlyUpdates(ctx context.Context) error {
	var removed, ready []*update
	q.loop.withLockedState(func(s *replica.State[T]) {
		for r, u := range q.earlyUpdates {
			if clientState := s.Ledger.Standing(r.client); clientState.Seq >= u.seq || !clientState.Present {
				delete(q.earlyUpdates, r)
				if clientState.Awaited && clientState.Seq == u.seq {
					ready = append(ready, u)
				}
				removed = append(removed, u)
			}
		}
	})
	defer func() {
		for _, u := range removed {
			q.bufferQuota.release(u) // no effect if the pre-aggregator has taken over the quota
		}
	}()
	for _, u := range ready {
		if err := q.timestampAndPropose(ctx, u); err != nil {
			return err
		}
	}
	return nil
}

// dropEarlyUpdatesOf drops the early updates of the clients that w has just taken over.
func (q *updateQueue[T]) dropEarlyUpdatesOf(w *workerSession) {
	maps.DeleteFunc(q.earlyUpdates, func(r clientRound, u *update) bool {
		if q.sessions.clientHosts.get(r.client) != w {
			return false
		}
		q.bufferQuota.release(u)
		return true
	})
}

// dropEarlyUpdate drops the early update of a cancelled round, if there is one.
func (q *updateQueue[T]) dropEarlyUpdate(round clientRound) {
	if u := q.earlyUpdates[round]; u != nil {
		q.bufferQuota.release(u)
		delete(q.earlyUpdates, round)
	}
}

// minUpdateSpacing is the minimum difference between two updates' timestamps, so that the record
// shows their order.
const minUpdateSpacing = int64(time.Microsecond)

// recordTick spaces the next update from a tick too. A simulation of the record admits an update that has the time of a
// deadline, so one that follows the tick must have a later time.
func (q *updateQueue[T]) recordTick(now int64) {
	if !q.cfg.hasFixedDurations() {
		q.lastUpdateTimestamp = max(q.lastUpdateTimestamp, now)
	}
}

// timestampAndPropose timestamps an update, and proposes it or queues it for pre-aggregation. A spooled
// update that is not pre-aggregated arrives when its frames have been proposed.
func (q *updateQueue[T]) timestampAndPropose(ctx context.Context, u *update) error {
	shouldQueue := q.shouldPreAggregate(u)
	if !shouldQueue {
		if err := q.flushAndServe(ctx); err != nil { // no sum may come between the update's frames
			return err
		}
		if err := q.proposeEarlyFrames(ctx, u, func() error { return q.loop.serveUntilLogHasRoom(ctx) }); err != nil {
			return err
		}
	}
	now := q.loop.nextTimestampFrom(q.lastUpdateTimestamp + minUpdateSpacing)
	q.lastUpdateTimestamp = now
	q.recordArrival(u, now)
	if !shouldQueue {
		return q.flushAndPropose(ctx, u.logEntries(now, &q.cfg.Run)...)
	}
	queued := *u // the copy takes over the buffer and the quota, which the caller would otherwise release
	u.buffer, u.reservedBytes = nil, 0
	q.preAggregator.queuedUpdates = append(q.preAggregator.queuedUpdates, timestampedUpdate{&queued, now})
	return nil
}

// recordArrival marks an update as proposed, and completes its report.
func (q *updateQueue[T]) recordArrival(u *update, now int64) {
	q.proposedRoundByClient[u.client] = u.seq
	u.report.Logged = q.assignmentLatencyNanos[u.client]
	u.report.Waits = q.waits.collectWaits(u.client, &u.report)
	if !q.cfg.Run.PlansRounds() { // no other run reads it from its log
		u.report.Overlapped = 0
	}
	if !q.cfg.hasFixedDurations() {
		q.measureTransfers(u, now)
	}
	u.report.Computed += u.report.Queued // the record counts time queued on the worker as compute time
	u.report.Queued = 0
}

// measureTransfers completes the phases of an update that arrives now, and notes the time of its transfers.
func (q *updateQueue[T]) measureTransfers(u *update, now int64) {
	var assigned int64
	q.loop.withLockedState(func(s *replica.State[T]) { assigned = s.Clients[u.client].Assigned })
	r, host := &u.report, q.sessions.clientHosts.get(u.client)
	q.phases.completePhases(u, host, assigned, now)
	took := r.Waited + r.Phases.Upload
	switch {
	case u.rejectionReason != ledger.None:
		return
	case q.cfg.Run.HidesTransferTimes():
		took = r.Blocked
	case r.Phases.Upload == 0: // without a measurement, the upload is what the other times leave
		took = now - assigned - r.Logged - r.Queued - r.Computed + r.Overlapped
	}
	q.alarms.RecordRoundTimes(u.client, u.worker, u.seq, r, time.Duration(took))
	if host != nil {
		host.transferTime = time.Duration(max(took, 1))
	}
}

// proposeEarlyFrames empties an update's buffer, and leaves in u.frames what the admission needs. It
// calls beforeFrame before each frame that it proposes.
func (q *updateQueue[T]) proposeEarlyFrames(ctx context.Context, u *update, beforeFrame func() error) (err error) {
	if u.buffer == nil {
		return nil
	}
	u.frames, err = u.buffer.takeFrames(func(frame []byte) error {
		if err := beforeFrame(); err != nil {
			return err
		}
		u.proposedFrames++
		return q.proposer.add(ctx, replica.Frame{Client: u.client, Seq: u.seq, Bytes: frame})
	})
	return err
}

// A worker resends an update that has had no outcome for a while. An update may wait much longer than
// that for its window's sum or for a slow log, so the leader repeats its acknowledgement meanwhile.
const (
	heldUpdateCheckInterval = protocol.ResendAfter / 4 // the first acknowledgement follows the second check
	heldUpdateAckInterval   = protocol.ResendAfter     // a worker waits five times as long
)

// heldUpdateAcks schedules the acknowledgements of updates that are complete, but not yet applied.
// Only the leader loop uses it.
type heldUpdateAcks struct {
	nextCheckTime time.Time
	nextAckTimes  map[clientRound]time.Time
}

// acknowledgeHeldUpdates sends the acknowledgements that are due.
func (q *updateQueue[T]) acknowledgeHeldUpdates() {
	a, now := &q.preAggregator.acks, time.Now()
	if now.Before(a.nextCheckTime) {
		return
	}
	a.nextCheckTime = now.Add(heldUpdateCheckInterval)
	if a.nextAckTimes == nil {
		a.nextAckTimes = map[clientRound]time.Time{}
	}
	notes := map[*workerSession][]protocol.Note{}
	var newest protocol.Newest
	q.loop.withLockedState(func(s *replica.State[T]) {
		maps.DeleteFunc(a.nextAckTimes, func(r clientRound, _ time.Time) bool { return q.proposedRoundByClient[r.client] != r.seq })
		for client, seq := range q.proposedRoundByClient {
			round, host := clientRound{client, seq}, q.sessions.clientHosts.get(client)
			switch at, isKnown := a.nextAckTimes[round]; {
			case !isKnown:
				a.nextAckTimes[round] = now
			case host != nil && !now.Before(at):
				note := s.Note(client)
				note.AckSeq, note.Received = seq, uint32(s.Model.Codec().Fragments())
				notes[host], a.nextAckTimes[round] = append(notes[host], note), now.Add(heldUpdateAckInterval)
				newest = q.signedVersionLocked()
			}
		}
	})
	for host, hostNotes := range notes {
		for chunk := range slices.Chunk(hostNotes, protocol.MaxClients) {
			q.loop.sendNotifications(host, protocol.Notes{Newest: newest, Clients: chunk})
		}
	}
}

// With clients.durations, the configured durations determine the run time, as in the simulator. An
// update counts as arriving when its round has lasted the configured duration, regardless of when
// its messages arrive. The leader proposes arrivals and ticks in that order and with those
// timestamps. It waits for the next update in this order even if later updates are complete, and
// does not advance time until every working client has its base model, and with a pipeline
// that of its next round. A cluster therefore makes the same decisions as the simulator.

// proposeInOrder proposes arrivals and ticks in virtual-time order until the next event is not yet
// available.
func (q *updateQueue[T]) proposeInOrder(ctx context.Context) error {
	for ctx.Err() == nil {
		q.loop.notifyWorkers()
		u, tick, now := q.takeNextEvent()
		switch {
		case u != nil:
			if err := q.proposeUpdateAndWait(ctx, u, now); err != nil {
				return err
			}
		case tick:
			if err := q.proposer.proposeAndWait(replica.Command{Kind: ledger.Tick, Time: now}); err != nil {
				return err
			}
		default:
			return nil
		}
	}
	return nil
}

// proposeUpdateAndWait proposes an update with the given timestamp, and waits until it is applied.
func (q *updateQueue[T]) proposeUpdateAndWait(ctx context.Context, u *update, now int64) error {
	defer q.bufferQuota.release(u)
	if err := q.proposeEarlyFrames(ctx, u, ctx.Err); err != nil {
		return err
	}
	all := u.logEntries(now, &q.cfg.Run)
	last := len(all) - 1
	if err := q.proposer.add(ctx, all[:last]...); err != nil {
		return err
	}
	return q.proposer.proposeAndWait(all[last])
}

// takeNextEvent returns the next event and its timestamp: an update, a tick, or neither if the
// leader must wait. When a worker leaves or returns, the log's time advances by the leader's clock.
// Events that were due earlier then get that later timestamp, because a log with decreasing
// timestamps cannot be replayed.
func (q *updateQueue[T]) takeNextEvent() (u *update, tick bool, now int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.loop.processEventsLocked()
	if !s.Ledger.Started() || s.Ledger.Stopped() != "" {
		return nil, false, 0
	}
	if s.Journal.Awaits() || s.Waits() || s.Ledger.AwaitsSelection() {
		return nil, false, 0
	}
	if _, isDue := s.FindDueArrival(); isDue {
		return nil, false, 0
	}
	at, first := int64(aggregate.Never), uint32(0)
	isPaced := client.IsPaced(q.cfg.Run.Aggregate.Policy, q.cfg.Run.Local.Pipeline, true)
	for i := range uint32(len(s.Clients)) {
		k := s.Ledger.Standing(i)
		if !k.Awaited {
			continue
		}
		newestRound, arrives := k.Seq, s.Clients[i].Assigned+s.Fleet.Compute(i, k.Seq)
		if isPaced {
			if u := q.earlyUpdates[clientRound{i, k.Seq}]; u == nil || u.rejectionReason == ledger.None {
				newestRound++ // only a failing client may start no further round
			}
			if k.Seq > 1 { // the round began when the client's last update reached the ledger
				arrives = max(s.Clients[i].Assigned, s.Clients[i].Arrived+s.Fleet.Compute(i, k.Seq))
			}
		}
		if q.sessions.lastDownloadRoundByClient[i] < newestRound {
			return nil, false, 0
		}
		if arrives < at {
			at, first = arrives, i
		}
	}
	due := s.Ledger.Due()
	switch {
	case at == aggregate.Never && !s.Ledger.CanAdvanceByTime(): // without clients, empty windows would never end
		return nil, false, 0
	case due < at:
		return nil, true, max(due, s.Time)
	}
	awaited := clientRound{first, s.Ledger.Standing(first).Seq}
	if u = q.earlyUpdates[awaited]; u == nil {
		return nil, false, 0
	}
	delete(q.earlyUpdates, awaited)
	return u, false, max(at, s.Time)
}
