package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/coordinator/alarms"
	"weir/internal/build"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// Only one process at a time may use a worker's name; otherwise two processes would mistake each
// other's rounds for their own. The log records the owner of each name, so ownership survives a
// failover. A process acquires a name if the name is free, if its folder proves that it is the
// owner's successor, or if the owner's lease has expired.

// isLeaseExpired reports whether w has sent no heartbeat for a whole lease period.
func (l *leader[T]) isLeaseExpired(w *workerSession) bool {
	return l.leaseClock.now-w.lastHeartbeat >= protocol.Lease
}

// restoreSessionsLocked rebuilds the worker sessions from the replicated state at the start of a
// term. Each session gets a fresh lease.
func (l *leader[T]) restoreSessionsLocked(s *replica.State[T]) {
	l.failures.hasExhaustedClients = len(s.Journal.Exhausted) > 0 // their workers may be gone for good
	for _, name := range slices.Sorted(maps.Keys(s.Holders)) {
		l.workers[name] = &workerSession{name: name, process: s.Holders[name], windowCountAtHeartbeat: l.windowCountAtTermStart, isRestored: true}
	}
}

// findConflictingSession returns another live session that already owns h's worker name or one of
// its clients, and describes the contested resource. It returns nil if there is no conflict.
func (l *leader[T]) findConflictingSession(h *protocol.Hello) (w *workerSession, what string) {
	if w := l.workers[h.Worker]; w != nil && w.process != h.Process && !slices.Contains(h.After, w.process) && !l.isLeaseExpired(w) {
		return w, "the name " + w.name
	}
	for _, m := range h.Clients {
		if w := l.clientHosts.get(m.Client); w != nil && w.name != h.Worker && !l.isLeaseExpired(w) {
			return w, fmt.Sprintf("client %d", m.Client)
		}
	}
	return nil, ""
}

// beginJoin proposes h's process as the owner of the worker name, and defers the reply until the
// entry is applied.
func (l *leader[T]) beginJoin(ctx context.Context, h *protocol.Hello, reply string) error {
	n := l.n
	if w := l.workers[h.Worker]; w == nil || w.process != h.Process {
		n.log.Info("worker joined", zap.String("worker", h.Worker), zap.String("process", h.Process), zap.Int("clients", len(h.Clients)))
		if own := build.Version(); h.Build != own && h.Build != "" {
			n.log.Warn("worker runs a different weir build; this is expected during a rolling upgrade", zap.String("worker", h.Worker),
				zap.String("its build", h.Build), zap.String("own build", own))
		}
		l.replaceSession(w, &workerSession{name: h.Worker, process: h.Process, lastHeartbeat: l.leaseClock.now}, h.Clients)
		if err := l.proposer.add(ctx, replica.Holder{Worker: h.Worker, Process: h.Process}); err != nil {
			return err
		}
	}
	l.pendingJoins = slices.DeleteFunc(l.pendingJoins, func(e pendingJoin) bool { return e.hello.Worker == h.Worker })
	l.pendingJoins = append(l.pendingJoins, pendingJoin{h, reply})
	return nil
}

// replaceSession moves a worker's clients from the old session to w. This fences the old process:
// none of its updates are proposed afterwards.
func (l *leader[T]) replaceSession(old, w *workerSession, clients []protocol.Member) {
	l.workers[w.name] = w
	if old != nil {
		w.windowCountAtHeartbeat, w.wasUnresponsive, w.clients = old.windowCountAtHeartbeat, l.isUnresponsive(old), old.clients
		w.exhaustedClients, w.isRestored = old.exhaustedClients, old.isRestored
	}
	for _, client := range w.clients {
		if l.clientHosts.get(client) == old {
			l.clientHosts.set(client, w)
		}
	}
	for _, m := range clients {
		l.clientHosts.set(m.Client, w)
	}
	maps.DeleteFunc(l.earlyUpdates, func(r clientRound, u *update) bool {
		if l.clientHosts.get(r.client) != w {
			return false
		}
		l.bufferQuota.release(u)
		return true
	})
}

// completePendingJoins retries the deferred heartbeats, and answers those whose process now owns
// its name.
func (l *leader[T]) completePendingJoins(ctx context.Context) error {
	if len(l.pendingJoins) == 0 {
		return nil
	}
	waiting := l.pendingJoins
	l.pendingJoins = nil
	for _, e := range waiting {
		if err := l.handleHeartbeat(ctx, e.hello, e.replySubject); err != nil {
			return err
		}
	}
	return nil
}

// isUnresponsive reports whether w has missed several heartbeats in a row.
func (l *leader[T]) isUnresponsive(w *workerSession) bool {
	return l.leaseClock.now-w.lastHeartbeat >= unresponsiveTimeout
}

// registerReturnedClients re-registers clients whose worker was briefly unresponsive, so that the
// ledger discounts the windows they missed.
func (l *leader[T]) registerReturnedClients(ctx context.Context) error {
	returned := l.returnedClients
	l.returnedClients = nil
	for _, s := range returned {
		c := ledger.Command{Kind: ledger.Register, Time: l.nextTimestamp(), Client: s.client, Seq: s.windowCount}
		if err := l.proposeCommand(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// checkOverdueRounds checks the next batch of clients, round-robin, for overdue rounds.
func (l *leader[T]) checkOverdueRounds() {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	s, now := l.processEventsLocked(), l.leaseClock.now
	runTime, clients := l.toRunTimeLocked(time.Now()), s.Ledger.Clients()
	for range min(maxClientStatusesPerLockHold, clients) {
		l.lastCheckedClient = (l.lastCheckedClient + 1) % uint32(clients)
		clientState := s.Ledger.Standing(l.lastCheckedClient)
		host := l.clientHosts.get(l.lastCheckedClient)
		hasArrived := l.proposedRoundByClient[l.lastCheckedClient] == clientState.Seq
		if !clientState.Awaited || hasArrived || host == nil || s.Ledger.Stopped() != "" {
			l.n.alarms.ClearHungAlarm(l.lastCheckedClient)
			continue
		}
		age, last := time.Duration(0), time.Duration(0)
		if runTime > 0 { // otherwise run time does not measure how long clients really take
			age, last = time.Duration(max(0, runTime-clientState.Assigned)), time.Duration(clientState.Cycle)
		}
		l.n.alarms.RecordRoundStart(l.lastCheckedClient, clientState.Seq, now-age)
		worker := host.name
		if l.groups != nil {
			worker = l.describeAwaitedMembers(l.lastCheckedClient)
		}
		l.n.alarms.CheckOpenRound(alarms.OpenRound{
			Client: l.lastCheckedClient, Worker: worker, Last: last,
			Works:   l.lastDownloadRoundByClient[l.lastCheckedClient] >= clientState.Seq,
			Waiting: s.Ledger.Gathered(),
		}, now)
	}
}
