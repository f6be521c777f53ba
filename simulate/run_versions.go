package simulate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"weir/config"
	"weir/internal/diagnose"
	"weir/internal/ending"
	"weir/ledger"
	"weir/problem"
	"weir/record"
	"weir/replica"
)

// tally holds the event loop's counters. Its fields are exported because checkpoints store them.
type tally struct {
	Events    uint64   // number of events handled, including ticks
	Published []uint64 // per version: cumulative size in bytes of all published frames

	LastRounds   map[uint32]uint64 // by client whose script has ended: its last round
	TrainingEnds map[uint32]int64  // with local.overlap, by client: when its last round's training ends

	Expiries []event         // a heap with the next expiry of each client's lease
	Shared   sharedTransfers // empty without shared links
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
	r.findings.exchangeFindings(r.replica.Journal, &r.config, &r.opt)
	if err == nil && r.opt.Progress != nil {
		row.Metrics = r.replica.Journal.Latest
		r.opt.Progress(Progress{
			Row: row, Done: r.replica.Done(r.timeline.now), MainMetrics: diagnose.ListMainMetrics(&r.config, row.Metrics),
			EvaluatedVersion: max(1, r.replica.Journal.Evaluated) - 1, Spending: r.replica.Spending(),
		})
	}
	return next, err
}

// recordEvaluation records the metrics of the newest version, and saves its model if it is the best.
func (r *run[T]) recordEvaluation(version uint64, metrics problem.Metrics) (next ledger.Command, err error) {
	if r.config.Evaluate.By == "clients" {
		r.clients.clientStatesAtEvaluation = record.States{}
	}
	copied := len(r.replica.Journal.Membership.EarlierBests)
	next, err = r.replica.Evaluated(version, r.preferStoredMetrics(version, metrics), r.timeline.now)
	if earlier := r.replica.Journal.Membership.EarlierBests; err == nil && len(earlier) > copied && r.opt.CopyBest != nil {
		err = r.opt.CopyBest(earlier[copied])
	}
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

// openCombiner starts the external aggregation program, if the run has one.
func (r *run[T]) openCombiner(ctx context.Context) (err error) {
	r.combiner, err = config.OpenCombiner[T](ctx, r.config, r.opt.Machine, r.problem)
	return err
}

func (r *run[T]) closeCombiner() {
	if r.combiner != nil && any(r.combiner) != any(r.problem) {
		problem.Close(r.combiner) //nolint:errcheck // the run already has all its results
	}
}

// combine calls the aggregation program on the sealed window. The call takes no virtual time.
func (r *run[T]) combine() (*ledger.Decision, error) {
	w := r.replica.Window()
	next, state, err := r.combiner.Combine(w)
	if err != nil {
		return nil, fmt.Errorf("combining the updates of version %d: %w", w.Version, err)
	}
	return r.replica.Combined(next, state), nil
}

// result returns the result of the run, however it ended.
func (r *run[T]) result(err error) Result {
	stopped := r.replica.Ledger.Stopped()
	var diverged *DivergedError
	switch {
	case errors.As(err, &diverged):
		stopped = ending.Diverged
	case errors.Is(err, context.Canceled):
		stopped = ending.Interrupt
	case err != nil:
		stopped = ending.Error
	}
	r.rounds.recordUnfinishedTime()
	r.findings.exchangeFindings(r.replica.Journal, &r.config, &r.opt)
	s := r.replica.Summary(replica.End{
		Kind: "sim", Now: r.timeline.now, Wall: r.elapsedSeconds(), StoppedBy: stopped, Error: err, Epochs: r.clients.feedbackResetCount,
	})
	if diverged != nil {
		s.Divergence = diverged.describeCause()
	}
	s.Extra = map[string]float64{"events": float64(r.counters.Events)}
	result := Result{Summary: s, Saved: r.checkpoints.checkpointExists, States: r.clients.finalClientStates()}
	result.Model = r.replica.Final()
	return result
}

// evaluate evaluates a version on all cores. It ignores cancellation of the run, because the state
// is consistent enough for a checkpoint only once the current event has been handled in full.
func (r *run[T]) evaluate(v *ledger.Version[T]) (problem.Metrics, error) {
	if !r.config.Privacy.AllowsEvaluation() {
		return nil, nil
	}
	model := r.replica.Model
	defer model.Release(model.Hold(v))
	if r.config.Evaluate.By != "clients" {
		metrics, counts, err := problem.EvaluateWithCounts(context.Background(), r.problem, v.Number, v.X, r.pool.parallelFor)
		metrics, classification := replica.Classify(v.Number, metrics, counts, nil)
		r.replica.Classified(classification)
		return metrics, err
	}
	clients := make([]problem.Validation, r.replica.CountClients())
	for i := range clients {
		clients[i] = problem.Validation{
			Client: i, Version: v.Number, State: r.clients.stateOf(uint32(i)), Position: r.replica.FindPosition(v.Number),
		}
	}
	all, err := problem.Validate(context.Background(), r.problem, clients, v.X, r.pool.parallelFor)
	if err != nil {
		return nil, err
	}
	sum := problem.SumOf(all)
	return sum.Mean(), r.replica.Validated(v.Number, all)
}
