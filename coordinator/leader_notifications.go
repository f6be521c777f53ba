package coordinator

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"weir/problem/program"
	"weir/protocol"
	"weir/replica"
)

// notifyWorkers notifies workers of the decisions applied since the last call: it sends the state
// of each affected client, and a heartbeat if the run has stopped.
func (l *leader[T]) notifyWorkers() {
	notes := map[*workerSession][]protocol.Note{}
	var newest protocol.Newest
	l.withLockedState(func(s *replica.State[T]) {
		for client := range l.clientsToNotify {
			if l.groups != nil {
				l.groups.appendNotesLocked(s, client, notes)
			} else if host := l.sessions.clientHosts.get(client); host != nil {
				notes[host] = append(notes[host], s.Note(client))
			}
		}
		newest = l.n.signedVersionLocked()
	})
	clear(l.clientsToNotify)
	for host, hostNotes := range notes {
		for chunk := range slices.Chunk(hostNotes, protocol.MaxClients) {
			l.sendNotifications(host, protocol.Notes{Newest: newest, Clients: chunk})
		}
	}
	if l.mustAnnounceStop {
		l.mustAnnounceStop = false
		l.sendHeartbeat()
	}
}

// sendClientState sends a client's state to its worker. Any goroutine may call it. The members
// of a group get their state from handleMaskedMessage instead.
func (l *leader[T]) sendClientState(client uint32) {
	host := l.sessions.clientHosts.get(client)
	if host == nil || l.groups != nil {
		return
	}
	l.n.mu.Lock()
	notes := protocol.Notes{Newest: l.n.signedVersionLocked(), Clients: []protocol.Note{l.n.state.Note(client)}}
	l.n.mu.Unlock()
	l.sendNotifications(host, notes)
}

func (l *leader[T]) sendNotifications(to *workerSession, notes protocol.Notes) {
	l.n.publish(l.subjects.Worker(to.name, to.process), protocol.Encode(notes))
}

// maxSkippedHeartbeats is the number of heartbeats skipped between two that are sent, once all
// workers know the leader. Sending every heartbeat would use a seventh of a 64 kbit/s link.
const maxSkippedHeartbeats = 3

// sendHeartbeatIfDue sends a heartbeat unless this one can be skipped. None are skipped with
// local.pipeline, because pipelined clients learn of new versions from heartbeats.
func (l *leader[T]) sendHeartbeatIfDue() {
	l.skippedHeartbeats++
	// A new leader announces itself more often, but only briefly to many workers, whose return keeps it busy.
	isAnnouncing := l.sessions.isInFirstLease() &&
		(len(l.sessions.workers) <= protocol.MaxSmallFleet || l.sessions.leaseClock.now < protocol.HelloEvery)
	if l.skippedHeartbeats > maxSkippedHeartbeats || isAnnouncing || l.n.cfg.Run.Local.Pipeline > 0 {
		l.skippedHeartbeats = 0
		l.sendHeartbeat()
	}
}

// sendHeartbeat sends the leader's heartbeat to all workers.
func (l *leader[T]) sendHeartbeat() {
	l.n.mu.Lock()
	b := l.n.newHeartbeatLocked(l.term)
	l.n.mu.Unlock()
	b.IsBusy = l.sessions.leaseClock.throttle.isSlowing // workers that changed servers would add to the load
	l.heartbeats.sendHeartbeat(b)
}

// serveUntilLogHasRoom answers workers until the log has room for a frame.
func (l *leader[T]) serveUntilLogHasRoom(ctx context.Context) error {
	for l.proposer.batchesInFlight.Load() >= maxFrameBatchesInFlight {
		if l.busyHeartbeatTicks == nil {
			l.busyHeartbeatTicks = time.Tick(protocol.BeatEvery)
		}
		calls := l.eventLoopCalls
		if len(l.updateQueue.preAggregator.deferredEntries) >= maxDeferredEntries {
			calls = nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case call := <-calls:
			call()
			l.wasRepeatedHeartbeat = false // this wait may be part of another call, which is no heartbeat
		case <-l.busyHeartbeatTicks:
			l.sendHeartbeatIfDue()
			l.updateQueue.acknowledgeHeldUpdates()
		case <-l.wake:
			l.notifyWorkers()
		}
	}
	return nil
}

// finalDownloadTimeout ends the wait for a worker that has been lost, unless problem.exit_timeout is set.
const finalDownloadTimeout = 10 * time.Minute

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
		d.deadline = l.sessions.leaseClock.now + cmp.Or(time.Duration(p.ExitTimeout), finalDownloadTimeout)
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
