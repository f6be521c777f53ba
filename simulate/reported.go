package simulate

import (
	"context"
	"errors"

	"weir/client"
)

// This file covers rounds whose duration follows the samples that a trainer reports. Such a round
// is trained as soon as its base version is known, and only then is its end scheduled. The pool can
// therefore train in parallel only the rounds that start together.

// trainAhead queues a round's training, and the event that reads its report.
func (r *run[T]) trainAhead(f *flight[T]) {
	r.pool.submit(f)
	r.timeline.events.push(event{r.timeline.now, eventWorkReported, f.client})
}

// scheduleReportedEnd waits for a round's report, and schedules the round's end or its dropout.
// Other errors than a cancellation wait for the round's end, where every round's result is read.
func (r *run[T]) scheduleReportedEnd(f *flight[T]) error {
	r.pool.wait(f)
	if _, isVoid := client.IsVoid(f.err); !isVoid && errors.Is(f.err, context.Canceled) {
		return context.Canceled
	}
	f.finishTime = f.startTime + r.fleet.ComputeReported(f.client, f.seq, f.report.Samples)
	f.dropoutTime = max(r.timeline.now, min(f.dropoutTime, r.dropoutTime(f)))
	if f.dropoutTime < f.finishTime && f.rollbackMemory != nil { // the client never encodes this update
		f.feedbackMemory, f.rollbackMemory = f.rollbackMemory, nil
	}
	r.scheduleTraining(f)
	return nil
}

// mayDiscardTrainedRounds reports whether a round can be undone after the pool has encoded its update.
func (r *run[T]) mayDiscardTrainedRounds() bool {
	return r.config.Staleness.Cutoff > 0 || r.fleet.FollowsReports() && r.config.Clients.Dropout > 0
}
