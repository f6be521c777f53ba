package simulate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"weir/config"
	"weir/internal/finding"
	"weir/problem"
	"weir/record"
	"weir/vec"
)

// Releases up to 0.9.0 stored no checkpoint of a run's end, and nor does a run whose disk was full. Before such a run is
// extended, weir rebuilds that checkpoint: it repeats the run from its last checkpoint under its earlier stop conditions,
// and writes nothing else. If other rules or edited code give another model, the stored model, client states and metrics
// take the place of the repeated ones. Only the optimiser's state and the error feedback then come from the repetition.

var (
	errEndRebuilt = errors.New("the checkpoint has the run's earlier end")
	errEndsSooner = errors.New("it ends sooner when it is repeated")
)

// lacksEnd reports whether the run had finished, and its checkpoint is from before the end of its record.
func lacksEnd[T vec.Float](opt Options, from *checkpointReader) (bool, error) {
	if opt.EarlierStop == nil || opt.EarlierRecord == "" {
		return false, nil
	}
	if from.isHeaderOnly() {
		return true, nil
	}
	summary, _, err := record.ReadSummary(opt.EarlierRecord)
	if err != nil {
		return false, err
	}
	var c checkpoint[T]
	if c.decode(from.in) != nil || c.Journal == nil || c.Journal.Newest() == nil {
		return false, nil //nolint:nilerr // restore explains the damage
	}
	newest := c.Journal.Newest()
	return newest.Version < summary.Versions || newest.Metrics == nil && len(summary.Metrics) > 0, nil
}

// rebuildEnd writes the checkpoint of the run's earlier end. It opens the problem by itself, because a trainer
// learns the stop conditions when it starts.
func rebuildEnd[T vec.Float](ctx context.Context, cfg config.Config, opt Options) (err error) {
	repeating := Options{
		Machine: opt.Machine, Rows: discardedRows{}, Progress: opt.Progress, Opened: opt.Opened, Checkpoint: opt.Checkpoint, Resume: true,
		Draw: opt.Draw, Warn: opt.Warn, Code: opt.Code, EarlierRecord: opt.EarlierRecord,
	}
	if repeating.earlierEnd, err = record.ReadEnd(opt.EarlierRecord); err != nil {
		return err
	}
	last := repeating.earlierEnd.LastRow.Version
	cfg.Stop = *opt.EarlierStop
	if _, err = openAndRun[T](ctx, cfg, repeating); errors.Is(err, errEndsSooner) {
		cfg.Stop, repeating.Opened = config.Stop{Versions: int(last), Steps: cfg.Stop.Steps}, nil
		_, err = openAndRun[T](ctx, cfg, repeating)
	}
	if errors.Is(err, errEndRebuilt) {
		return nil
	}
	if errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("the run has no checkpoint of its last version, %d, and weir cannot repeat it up to there: %s\n"+
		"  its folder is unchanged; to train its model in a new run, give model.safetensors as problem.start", last, err.Error()) // not wrapped: the run itself has not diverged
}

// discardedRows lets a journal count rows that the record already has.
type discardedRows struct{}

func (discardedRows) Version(record.VersionRow) error { return nil }
func (discardedRows) Update(record.UpdateRow) error   { return nil }
func (discardedRows) Rewind(int, int) error           { return nil }

func (r *run[T]) isAtEarlierEnd() bool {
	return r.opt.earlierEnd != nil && r.replica.Ledger.Version() >= r.opt.earlierEnd.LastRow.Version
}

// preferStoredMetrics gives a repeated evaluation the values of its stored row.
func (r *run[T]) preferStoredMetrics(version uint64, metrics problem.Metrics) problem.Metrics {
	if r.opt.earlierEnd == nil {
		return metrics
	}
	metrics = slices.Clone(metrics)
	for i, m := range metrics {
		if stored, isStored := r.opt.earlierEnd.Metrics[version].Get(m.Name); isStored && !math.IsNaN(stored) {
			metrics[i].Value = stored
		}
	}
	return metrics
}

// saveRebuiltEnd ends the repetition. It returns errEndRebuilt if it has written the checkpoint.
func (r *run[T]) saveRebuiltEnd() error {
	if !r.isAtEarlierEnd() {
		return errEndsSooner
	}
	end, inProgress := r.opt.earlierEnd, r.finishRoundsInProgress()
	if r.replica.Model.Digest() != end.ModelDigest {
		if err := r.adoptStoredEnd(inProgress); err != nil {
			return err
		}
	}
	if err := r.evaluateFinalModel(); err != nil {
		return err
	}
	*r.replica.Journal.Newest() = end.LastRow
	r.priorWallTime, r.startTime = end.WallTime, time.Now()
	if err := r.writeCheckpoint(); err != nil {
		return err
	}
	return errEndRebuilt
}

// adoptStoredEnd replaces the repeated model and client states by those of the record.
func (r *run[T]) adoptStoredEnd(inProgress []*flight[T]) error {
	end := r.opt.earlierEnd
	x := slices.Clone(r.replica.Model.Newest().X)
	if err := record.LoadFinalModel(r.opt.EarlierRecord, r.replica.Problem, x); err != nil {
		return err
	}
	r.replica.Model.ReplaceNewest(x)
	r.replica.Journal.Updates = end.CommittedUpdateRows
	for client, state := range end.States {
		if err := r.clients.storeClientState(client, state); err != nil {
			return err
		}
	}
	for _, f := range inProgress {
		if f != nil && f.finishTime > r.timeline.now { // the extension trains this round again, from the stored state
			f.err, f.Round.State = context.Canceled, r.clients.stateOf(f.client)
		}
	}
	r.opt.warn(finding.NewNote(fmt.Sprintf("the run has no checkpoint of its end, and its repetition gave another model: "+
		"it goes on from the stored model of version %d, with the optimiser's state of that repetition", end.LastRow.Version)))
	return nil
}
