package coordinator

import (
	"weir/internal/ending"
	"weir/ledger"
	"weir/replica"
	"weir/vec"
)

// evaluationQueue holds the version being evaluated and the newest version waiting for evaluation.
// Versions in between are skipped, so slow evaluation never delays training. The queue is guarded
// by node.mu, because a version must be retained before the next commit reuses its memory. Only the
// leader uses the queue.
type evaluationQueue[T vec.Float] struct {
	current, next        *ledger.Version[T] // retained with Model.Hold; nil if there is none
	lastQueuedVersion    int64              // newest version queued for evaluation; -1 if none
	lastEvaluatedVersion int64              // newest version whose evaluation has been proposed
	versionQueued        chan struct{}      // signals that a version was queued
}

func newEvaluationQueue[T vec.Float]() evaluationQueue[T] {
	return evaluationQueue[T]{lastQueuedVersion: -1, lastEvaluatedVersion: -1, versionQueued: make(chan struct{}, 1)}
}

// takeVersionLocked returns the version being evaluated, promoting the waiting version if
// necessary. It returns nil if the queue is empty.
func (e *evaluationQueue[T]) takeVersionLocked() *ledger.Version[T] {
	if e.current == nil {
		e.current, e.next = e.next, nil
	}
	return e.current
}

// enqueueIfDueLocked queues the newest version if its evaluation is due.
func (e *evaluationQueue[T]) enqueueIfDueLocked(s *replica.State[T]) {
	row := s.Journal.Newest()
	why := s.Ledger.Stopped()
	stopped := why != ""
	if row != nil && (why == ending.Diverged || replica.Failed(why) != "") {
		e.lastEvaluatedVersion = max(e.lastEvaluatedVersion, int64(row.Version)) // a diverged or failed run cannot be evaluated
		return
	}
	if row == nil || s.Finished || row.Metrics != nil || int64(row.Version) <= e.lastQueuedVersion {
		if stopped && row != nil && row.Metrics != nil {
			e.lastEvaluatedVersion = max(e.lastEvaluatedVersion, int64(row.Version)) // an earlier leader has evaluated it
		}
		return
	}
	if !stopped && !s.Journal.AwaitsNewest() {
		return
	}
	if e.next != nil {
		s.Model.Release(e.next)
	}
	e.lastQueuedVersion = int64(row.Version)
	e.next = s.Model.Hold(s.Model.Newest())
	select {
	case e.versionQueued <- struct{}{}:
	default:
	}
}

// isEvaluatedLocked reports whether the version's evaluation has been proposed or committed.
func (e *evaluationQueue[T]) isEvaluatedLocked(version uint64) bool {
	return e.lastEvaluatedVersion >= int64(version)
}

// cancelAllLocked cancels the current and the waiting evaluation, and releases their versions.
func (e *evaluationQueue[T]) cancelAllLocked(model *ledger.Model[T]) {
	for _, v := range []*ledger.Version[T]{e.current, e.next} {
		if v != nil {
			model.Release(v)
		}
	}
	e.current, e.next = nil, nil
}

// resetLocked empties the queue at the end of a term.
func (e *evaluationQueue[T]) resetLocked(model *ledger.Model[T]) {
	e.cancelAllLocked(model)
	e.lastQueuedVersion, e.lastEvaluatedVersion = -1, -1
}
