package simulate

import (
	"context"
	"errors"

	"weir/replica"
)

// result returns the result of the run, however it ended.
func (r *run[T]) result(err error) Result {
	stopped := r.replica.Ledger.Stopped()
	var diverged *DivergedError
	switch {
	case errors.As(err, &diverged):
		stopped = "diverged"
	case errors.Is(err, context.Canceled):
		stopped = "interrupt"
	case err != nil:
		stopped = "error"
	}
	r.rounds.recordUnfinishedTime()
	s := r.replica.Summary(replica.End{
		Kind: "sim", Now: r.timeline.now, Wall: r.elapsedSeconds(), StoppedBy: stopped, Error: err, Epochs: r.clients.feedbackResetCount,
	})
	s.Extra = map[string]float64{"events": float64(r.counters.Events)}
	result := Result{Summary: s, Saved: r.checkpoints.checkpointExists, States: r.clients.finalClientStates()}
	result.Model = r.replica.Final()
	return result
}
