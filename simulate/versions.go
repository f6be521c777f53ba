package simulate

import (
	"time"

	"weir/ledger"
	"weir/problem"
	"weir/record"
)

// tally holds the event loop's counters. Its fields are exported because checkpoints store them.
type tally struct {
	Events    uint64   // number of events handled, including ticks
	Published []uint64 // per version: cumulative size in bytes of all published frames

	LastRounds   map[uint32]uint64 // by client whose script has ended: its last round
	TrainingEnds map[uint32]int64  // with local.overlap, by client: when its last round's training ends

	Shared sharedTransfers // empty without shared links
}

func (t *tally) recordTrainingEnd(client uint32, at int64) {
	if t.TrainingEnds == nil { // gob does not restore an empty map
		t.TrainingEnds = map[uint32]int64{}
	}
	t.TrainingEnds[client] = at
}

// recordVersion evaluates and records the version of commit c, or the initial model if c is nil. It
// returns the ledger command that the evaluation triggers, if any.
func (r *run[T]) recordVersion(c *ledger.Commit) (next ledger.Command, err error) {
	var metrics problem.Metrics
	number := r.replica.Ledger.Version()
	evaluates := r.replica.Evaluates(c)
	r.clients.clientStatesAtEvaluation = nil
	if evaluates {
		if metrics, err = r.evaluate(r.replica.Model.Newest()); err != nil {
			return next, err
		}
	}
	row, err := r.replica.Version(c, r.elapsedSeconds())
	if err == nil && r.opt.Keep != nil && r.replica.KeepsVersion(number) {
		err = r.opt.Keep(r.clients.modelWithClientStates(), record.Kept{Version: number})
	}
	if err == nil && evaluates {
		next, err = r.recordEvaluation(number, metrics)
	}
	if err == nil && r.opt.Progress != nil {
		row.Metrics = r.replica.Journal.Latest
		r.opt.Progress(Progress{Row: row, Done: r.replica.Done(r.timeline.now)})
	}
	return next, err
}

// recordEvaluation records the metrics of the newest version, and saves its model if it is the best.
func (r *run[T]) recordEvaluation(version uint64, metrics problem.Metrics) (next ledger.Command, err error) {
	if r.config.Evaluate.By == "clients" {
		r.clients.clientStatesAtEvaluation = record.States{}
	}
	next, err = r.replica.Evaluated(version, metrics, r.timeline.now)
	if best, ok := r.replica.Best(); err == nil && ok && best.Version == version && r.opt.Keep != nil {
		err = r.opt.Keep(r.clients.modelWithClientStates(), best)
	}
	return next, err
}

// elapsedSeconds returns the wall time that the run has taken, including time before a resume.
func (r *run[T]) elapsedSeconds() float64 {
	return (r.priorWallTime + time.Since(r.startTime)).Seconds()
}

// evaluateFinalModel evaluates the final model, unless it has been evaluated already.
func (r *run[T]) evaluateFinalModel() error {
	last := r.replica.Journal.Newest()
	if last == nil || last.Metrics != nil {
		return nil
	}
	metrics, err := r.evaluate(r.replica.Model.Newest())
	if err != nil {
		return err
	}
	if _, err := r.recordEvaluation(last.Version, metrics); err != nil {
		return err
	}
	if why := r.replica.Journal.Diverged(); why != "" {
		return r.newDivergedError(last.Version-1, -1, why)
	}
	return nil
}
