package coordinator

import (
	"context"
	"slices"

	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// recordExhaustedClientsLocked notes which of a worker's clients have used their privacy budgets, or
// have reached the last step of their scripts.
func (l *leader[T]) recordExhaustedClientsLocked(s *replica.State[T], w *workerSession, h *protocol.Hello) {
	w.exhaustedClients = slices.DeleteFunc(w.exhaustedClients, h.Covers)
	for _, id := range h.Exhausted {
		if keys := l.n.cfg.Keys; h.Covers(id) && (keys == nil || keys.Users.HostsClient(h.Worker, id)) && s.Ledger.Known(id) {
			w.exhaustedClients = append(w.exhaustedClients, id)
		}
	}
	slices.Sort(w.exhaustedClients)
	w.exhaustedClients = slices.Compact(w.exhaustedClients)
	l.failures.hasExhaustedClients = l.failures.hasExhaustedClients || len(w.exhaustedClients) > 0
}

// resolveExhaustion proposes what the roster decides for a run that cannot go on without its
// exhausted clients.
func (l *leader[T]) resolveExhaustion(ctx context.Context) error {
	f := &l.failures
	if !f.hasExhaustedClients || f.stopProposed {
		return nil
	}
	isExhausted := map[uint32]bool{}
	for _, w := range l.workers {
		for _, id := range w.exhaustedClients {
			isExhausted[id] = true
		}
	}
	var c ledger.Command
	var isNeeded bool
	l.withLockedState(func(s *replica.State[T]) {
		c, isNeeded = f.ResolveExhaustion(s.Ledger, func(id uint32) bool { return isExhausted[id] }, l.n.cfg.Run.Privacy)
	})
	if !isNeeded || c.Kind == ledger.Flush && c.Seq == f.flushedVersion {
		return nil
	}
	f.stopProposed, f.flushedVersion, c.Time = c.Kind == ledger.Stop, c.Seq, l.nextTimestamp()
	return l.proposeCommand(ctx, c)
}
