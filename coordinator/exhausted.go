package coordinator

import (
	"slices"

	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// recordExhaustedClientsLocked notes which of a worker's clients have used their privacy budgets,
// and schedules a stop if no client is left that could train.
func (l *leader[T]) recordExhaustedClientsLocked(s *replica.State[T], w *workerSession, h *protocol.Hello) {
	if _, isSample := l.n.cfg.Run.Privacy.Sample(); !isSample {
		return
	}
	w.exhaustedClients = slices.DeleteFunc(w.exhaustedClients, h.Covers)
	for _, id := range h.Exhausted {
		if keys := l.n.cfg.Keys; h.Covers(id) && (keys == nil || keys.Users.HostsClient(h.Worker, id)) && s.Ledger.Known(id) {
			w.exhaustedClients = append(w.exhaustedClients, id)
		}
	}
	slices.Sort(w.exhaustedClients)
	w.exhaustedClients = slices.Compact(w.exhaustedClients)
	if len(w.exhaustedClients) > 0 && s.Ledger.Stopped() == "" && !l.failures.stopProposed && !l.canAnyClientTrain(s.Ledger) {
		l.failures.stopReason = replica.StoppedByBudget
	}
}

func (l *leader[T]) canAnyClientTrain(state *ledger.Ledger) bool {
	isExhausted := map[uint32]bool{}
	for _, w := range l.workers {
		for _, id := range w.exhaustedClients {
			isExhausted[id] = true
		}
	}
	return l.failures.CanAnyTrain(state, func(id uint32) bool { return isExhausted[id] })
}
