package coordinator

import (
	"cmp"
	"context"

	"go.uber.org/zap"

	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// registerClients proposes the registration of connected clients in id order, and starts the run
// once enough have joined.
func (l *leader[T]) registerClients(ctx context.Context, nextTimestamp func() int64) error {
	n := l.n
	if err := l.registerReturnedClients(ctx, nextTimestamp); err != nil {
		return err
	}
	if l.groups != nil {
		return l.registerGroups(ctx)
	}
	// An earlier leader may have registered all clients without starting the run.
	if len(l.sessions.joiningClients) == 0 && l.startProposed {
		return nil
	}
	n.mu.Lock()
	s := l.processEventsLocked()
	ready, absent, ok := l.planRegistrationLocked(s)
	fleet := s.Fleet
	n.mu.Unlock()
	if !ok {
		return nil
	}
	clear(l.sessions.joiningClients)
	now := nextTimestamp()
	for _, m := range ready {
		if absent[m.Client] {
			if err := l.registerAbsentClient(ctx, m.Client, now); err != nil {
				return err
			}
			continue
		}
		if n.cfg.hasFixedDurations() { // use the configured duration instead of the measured one
			m.Cycle = fleet.Compute(m.Client, 1)
		}
		c := ledger.Command{Kind: ledger.Register, Time: now, Client: m.Client, Samples: m.Samples, Cycle: m.Cycle}
		if err := l.proposeCommand(ctx, c); err != nil {
			return err
		}
	}
	if l.startProposed {
		return nil
	}
	l.startProposed = true
	n.log.Info("starting", zap.Int("clients", n.cfg.Run.Clients.Count-len(absent)), zap.Int("may still come", len(absent)))
	return l.proposeCommand(ctx, ledger.Command{Kind: ledger.Start, Time: now})
}

// registerReturnedClients re-registers clients whose worker was briefly unresponsive, so that the
// ledger discounts the windows they missed.
func (l *leader[T]) registerReturnedClients(ctx context.Context, nextTimestamp func() int64) error {
	returned := l.sessions.returnedClients
	l.sessions.returnedClients = nil
	if l.n.cfg.waitsForRounds() { // they have missed nothing
		return nil
	}
	for _, s := range returned {
		if l.sessions.clientHosts.get(s.client) == nil { // lost again during a pause: no lease would ever end its round
			continue
		}
		c := ledger.Command{Kind: ledger.Register, Time: nextTimestamp(), Client: s.client, Seq: s.windowCount}
		if err := l.proposeCommand(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// registerAbsentClient registers and immediately retires a client that has not joined when the run
// starts, because the ledger numbers clients without gaps. The client's data counts only once it
// joins.
func (l *leader[T]) registerAbsentClient(ctx context.Context, id uint32, now int64) error {
	var samples, mark uint64
	l.withLockedState(func(s *replica.State[T]) {
		samples, mark = 1, s.Ledger.Mark()
		if !s.Problem.Private {
			samples = uint64(s.Problem.Samples[id])
		}
	})
	for _, c := range []ledger.Command{
		{Kind: ledger.Register, Time: now, Client: id, Samples: samples},
		{Kind: ledger.Leave, Time: now, Client: id, Seq: mark},
		{Kind: ledger.Retire, Time: now, Client: id},
	} {
		if err := l.proposeCommand(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// isReadyToRegisterLocked updates the count of missing clients, and reports whether the run need
// not wait any longer.
func (l *leader[T]) isReadyToRegisterLocked(s *replica.State[T]) bool {
	n := l.n
	missing, problemAgreed := countMissingClients(l.decideProgressLocked(s)), s.Problem != nil && s.Ledger.Stopped() == ""
	for _, w := range l.sessions.workers { // a mismatched worker that joined early is rejected at its next heartbeat
		problemAgreed = problemAgreed && n.statusView.Load().matchesProblem(w.problemDigest)
	}
	l.sessions.missingClientCount.Store(int64(cmp.Or(min(missing, l.sessions.schemaAgreement.missingSummaries), missing)))
	return missing == 0 && n.nameIsUnique && problemAgreed
}

// planRegistrationLocked returns the clients to register in id order. Those marked as absent have
// not joined in time for the start. The result ok is false while the run must still wait.
func (l *leader[T]) planRegistrationLocked(s *replica.State[T]) (ready []protocol.Member, absent map[uint32]bool, ok bool) {
	n := l.n
	if !l.isReadyToRegisterLocked(s) {
		return nil, nil, false
	}
	absent = map[uint32]bool{}
	for i := range uint32(n.cfg.Run.Clients.Capacity()) {
		m, joins := l.sessions.joiningClients[i]
		switch present := s.Ledger.Standing(i).Present; {
		case joins && (!present || isResized(s.Ledger, m)):
			ready = append(ready, m)
		case !present && !l.startProposed && int(i) < n.cfg.Run.Clients.Count:
			ready, absent[i] = append(ready, protocol.Member{Client: i}), true
		}
	}
	return ready, absent, true
}

// isResized reports whether a worker states another size than the run has for its client.
func isResized(l *ledger.Ledger, m protocol.Member) bool {
	return l.IsResized(&ledger.Command{Kind: ledger.Register, Client: m.Client, Samples: m.Samples})
}

// expireLeases removes from the run the clients of workers whose lease has expired, and the clients
// that no worker has claimed.
func (l *leader[T]) expireLeases(ctx context.Context) error {
	l.sessions.leaseClock.tick()
	var leave []clientLastSeen
	l.withLockedState(func(s *replica.State[T]) {
		gone := l.sessions.removeExpiredSessionsLocked(s.Ledger, s.Finished)
		leave = l.attendance.selectDepartures(gone, s.Ledger)
	})
	l.exchanges.dropEndedSessions(l.sessions.workers)
	for id := range l.attendance.held { // its absence is no sign of a slow machine
		l.n.alarms.ResetRoundTime(id, l.sessions.leaseClock.read())
	}
	for _, g := range leave {
		c := ledger.Command{Kind: ledger.Leave, Time: l.nextTimestamp(), Client: g.client, Seq: g.windowCount, Why: g.why}
		if err := l.proposeCommand(ctx, c); err != nil {
			return err
		}
	}
	return nil
}
