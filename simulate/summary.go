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
	r.recordUnfinishedTime()
	s := r.replica.Summary(replica.End{
		Kind: "sim", Now: r.timeline.now, Wall: r.elapsedSeconds(), StoppedBy: stopped, Error: err, Epochs: r.clients.feedbackResetCount,
	})
	s.Extra = map[string]float64{"events": float64(r.counters.Events)}
	result := Result{Summary: s, Saved: r.checkpoints.checkpointExists, States: r.clients.finalClientStates()}
	result.Model = r.replica.Final()
	return result
}

// recordUnfinishedTime adds the time spent on rounds that are still in progress when the run ends.
func (r *run[T]) recordUnfinishedTime() {
	for _, p := range r.pipelines {
		if f := p.activeRound; f != nil {
			r.replica.Journal.Spent(max(0, min(r.timeline.now, f.finishTime)-f.startTime), 0)
		} else {
			r.replica.Journal.Spent(0, r.networkWaitTime(p))
		}
	}
	for _, f := range r.flights {
		if f == nil {
			continue
		}
		worked := max(0, min(r.timeline.now, f.finishTime)-f.startTime)
		r.replica.Journal.Spent(worked, r.timeline.now-f.assignTime-worked)
	}
}
