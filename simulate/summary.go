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
	r.countInFlight()
	s := r.replica.Summary(replica.End{Kind: "sim", Now: r.now, Wall: r.elapsed(), StoppedBy: stopped, Error: err, Epochs: r.epochs})
	s.Extra = map[string]float64{"events": float64(r.tally.Events)}
	result := Result{Summary: s, Saved: r.saver.saved, States: r.finalStates()}
	result.Model = r.replica.Final()
	return result
}

// countInFlight adds the time of the clients that are in flight at the end.
func (r *run[T]) countInFlight() {
	for _, p := range r.ahead {
		if f := p.busy; f != nil {
			r.replica.Journal.Spent(max(0, min(r.now, f.finished)-f.started), 0)
		} else {
			r.replica.Journal.Spent(0, r.blocked(p))
		}
	}
	for _, f := range r.flights {
		if f == nil {
			continue
		}
		worked := max(0, min(r.now, f.finished)-f.started)
		r.replica.Journal.Spent(worked, r.now-f.assigned-worked)
	}
}
