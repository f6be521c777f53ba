package worker

import (
	"slices"
	"time"

	"go.uber.org/zap"
)

// Graceful shutdown: a worker that is asked to exit finishes and delivers the rounds in progress.
// Each client leaves the run as soon as it has done so, and is assigned no further round.

// startDrain begins a graceful shutdown. It returns false if there is nothing to finish.
func (w *worker[T]) startDrain() bool {
	if w.Drain <= 0 {
		return false
	}
	w.drainDeadline, w.drainingClients = time.Now().Add(w.Drain), slices.Clone(w.clients)
	if w.advanceDrain() {
		return false
	}
	w.Log.Info("finishing the rounds in progress before shutting down", zap.Duration("at most", w.Drain))
	w.wakeups.wakeLoopAt(w.drainDeadline)
	return true
}

// advanceDrain lets the clients that have delivered their rounds leave the run. It reports whether
// all have left or the drain has timed out. A client still waiting for its model leaves at once.
func (w *worker[T]) advanceDrain() bool {
	before := len(w.drainingClients)
	w.drainingClients = slices.DeleteFunc(w.drainingClients, func(c *hostedClient[T]) bool {
		c.hasLeft = (c.round == nil || !c.round.inPool) && !c.isEncodingUpdate && c.Due() == nil
		return c.hasLeft
	})
	all := len(w.drainingClients) == 0
	if len(w.drainingClients) < before {
		w.heartbeats.expedite()
	}
	if late := !time.Now().Before(w.drainDeadline); late && !all {
		w.Log.Warn("drain timed out before all rounds were finished; use a longer --drain to wait for them")
		return true
	}
	return all
}
