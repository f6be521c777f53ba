package coordinator

import (
	"context"
	"slices"

	"weir/keys"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// recordExhaustedClientsLocked notes which of a worker's clients have used their privacy budgets, or
// have reached the last step of their scripts.
func (l *leader[T]) recordExhaustedClientsLocked(s *replica.State[T], w *workerSession, h *protocol.Hello) {
	w.exhaustedClients = slices.DeleteFunc(w.exhaustedClients, h.Covers)
	for _, id := range h.Exhausted {
		if folder := l.n.cfg.Keys; !h.Covers(id) || folder != nil && !folder.Users.HostsClient(h.Worker, id) || !s.Ledger.Known(id) {
			continue
		}
		w.exhaustedClients = append(w.exhaustedClients, id)
		if s.Ledger.Standing(id).Present && l.sessions.clientHosts.get(id) == nil && !l.sessions.reconnectGracePeriodOver { // it told an earlier leader
			l.sessions.departedClients = append(l.sessions.departedClients, clientLastSeen{id, l.sessions.windowCountAtTermStart, true})
		}
	}
	slices.Sort(w.exhaustedClients)
	w.exhaustedClients = slices.Compact(w.exhaustedClients)
	l.failures.hasExhaustedClients = l.failures.hasExhaustedClients || len(w.exhaustedClients) > 0
}

// resolveExhaustion proposes what the roster decides for a run that cannot go on without its
// exhausted or revoked clients.
func (l *leader[T]) resolveExhaustion(ctx context.Context) error {
	f := &l.failures
	_, isSample := l.n.cfg.Run.Privacy.Sample()
	if !f.hasExhaustedClients && !isSample || f.stopProposed {
		return nil
	}
	isExhausted := map[uint32]bool{}
	for _, w := range l.sessions.workers {
		for _, id := range w.exhaustedClients {
			isExhausted[id] = true
		}
	}
	var c ledger.Command
	var isNeeded bool
	l.withLockedState(func(s *replica.State[T]) {
		cannotReturn := func(id uint32) bool {
			// A client without a key and without a round may be at a site that has yet to join. The run
			// waits for it only until a first client is exhausted.
			return isExhausted[id] || s.Journal.Exhausted[id] || (f.hasExhaustedClients || s.Ledger.Standing(id).Seq > 0) && l.isRevoked(id)
		}
		c, isNeeded = f.ResolveExhaustion(s.Ledger, cannotReturn, l.n.cfg.Run.Privacy)
	})
	if !isNeeded || c.Kind == ledger.Flush && c.Seq == f.flushedVersion {
		return nil
	}
	f.stopProposed, f.flushedVersion, c.Time = c.Kind == ledger.Stop, c.Seq, l.nextTimestamp()
	return l.proposeCommand(ctx, c)
}

// isRevoked reports whether no worker may host a client. A service withdraws the key of a site that
// has left it, or that refuses the run, as after its limits.time.
func (l *leader[T]) isRevoked(id uint32) bool {
	folder := l.n.cfg.Keys
	hostsClient := func(u keys.User) bool { return u.Role == keys.Worker && u.Clients.Has(id) }
	return folder != nil && !slices.ContainsFunc(folder.Users.All(), hostsClient)
}
