package worker

import "time"

// With local.overlap a trainer takes the first steps of a round before the worker requests the
// round. The worker exchanges models as usual, and only has to account for that time.

// countOverlap moves the time of a finished round's overlapped steps from the client's blocked time
// to the round's training time.
func (w *worker[T]) countOverlap(c *hostedClient[T], t *roundJob[T]) {
	overlapped := max(0, time.Duration(t.report.TrainingTime)-t.trainingTime)
	t.trainingTime += overlapped
	if w.Emulate {
		overlapped = w.emulatedOverlap(c, c.round, t.seq)
	}
	c.blockedTime = max(0, c.blockedTime-overlapped)
}

// emulatedOverlap returns for how long an emulated machine has trained when its round's base arrives.
func (w *worker[T]) emulatedOverlap(c *hostedClient[T], r *activeRound[T], seq uint64) time.Duration {
	if c.emulatedTrainingEnd.IsZero() {
		return 0
	}
	return time.Duration(w.fleet.Overlapped(c.id, seq, int64(r.baseReadyAt.Sub(c.emulatedTrainingEnd))))
}
