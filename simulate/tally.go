package simulate

import (
	"time"

	"weir/ledger"
	"weir/problem"
	"weir/record"
)

// tally has the event loop's own counters. Its fields are exported since checkpoints contain it.
type tally struct {
	Events    uint64   // that the loop has handled, ticks included
	Published []uint64 // by version: bytes of the frames of all versions up to it
}

// version evaluates and records a version: c, or the initial model if c is nil. It returns the
// command that follows from the evaluation.
func (r *run[T]) version(c *ledger.Commit) (next ledger.Command, err error) {
	var metrics problem.Metrics
	number := r.replica.Ledger.Version()
	evaluates := r.replica.Evaluates(c)
	r.measured = nil
	if evaluates {
		if metrics, err = r.evaluate(r.replica.Model.Newest()); err != nil {
			return next, err
		}
	}
	row, err := r.replica.Version(c, r.elapsed())
	if err == nil && r.opt.Keep != nil && r.replica.KeepsVersion(number) {
		err = r.opt.Keep(r.keptModel(), record.Kept{Version: number})
	}
	if err == nil && evaluates {
		next, err = r.evaluated(number, metrics)
	}
	if err == nil && r.opt.Progress != nil {
		row.Metrics = r.replica.Journal.Latest
		r.opt.Progress(Progress{Row: row, Done: r.replica.Done(r.now)})
	}
	return next, err
}

// evaluated records the evaluation of the newest version, and keeps its model if it is the best.
func (r *run[T]) evaluated(version uint64, metrics problem.Metrics) (next ledger.Command, err error) {
	if r.config.Evaluate.By == "clients" {
		r.measured = record.States{}
	}
	next, err = r.replica.Evaluated(version, metrics, r.now)
	if best, ok := r.replica.Best(); err == nil && ok && best.Version == version && r.opt.Keep != nil {
		err = r.opt.Keep(r.keptModel(), best)
	}
	return next, err
}

// elapsed is the real time that the run has taken, in seconds.
func (r *run[T]) elapsed() float64 { return (r.wall + time.Since(r.began)).Seconds() }

// finish evaluates the final model, unless that was done.
func (r *run[T]) finish() error {
	last := r.replica.Journal.Newest()
	if last == nil || last.Metrics != nil {
		return nil
	}
	metrics, err := r.evaluate(r.replica.Model.Newest())
	if err != nil {
		return err
	}
	if _, err := r.evaluated(last.Version, metrics); err != nil {
		return err
	}
	if why := r.replica.Journal.Diverged(); why != "" {
		return r.diverged(last.Version-1, -1, why)
	}
	return nil
}
