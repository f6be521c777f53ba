package simulate

import (
	"context"
	"errors"

	"weir/config"
	"weir/vec"
)

// A finished run resumes from its last checkpoint, and makes the versions since then again. Other stop
// conditions change none of them, but stop.steps is the length of the learning rate's schedule. Under a new
// budget, the moment of that checkpoint on the wall clock would decide the model.

// errEarlierEndSaved ends the first part of repeatToEarlierEnd.
var errEarlierEndSaved = errors.New("the checkpoint has the run's earlier end")

func mustRepeatToEarlierEnd(cfg config.Config, opt Options) bool {
	return opt.Resume && opt.EarlierStop != nil && opt.EarlierStop.Steps > 0 && cfg.Stop.Steps > 0 &&
		opt.EarlierStop.Steps != cfg.Stop.Steps
}

// repeatToEarlierEnd runs under the earlier stop conditions, saves their end, and resumes from there. It opens the
// problem twice, because a trainer learns the budget when it starts.
func repeatToEarlierEnd[T vec.Float](ctx context.Context, cfg config.Config, opt Options) (Result, error) {
	earlier := cfg
	earlier.Stop, opt.EarlierStop = *opt.EarlierStop, nil
	repeating := opt
	repeating.isRepeating = true
	if result, err := openAndRun[T](ctx, earlier, repeating); !errors.Is(err, errEarlierEndSaved) {
		return result, err
	}
	opt.Opened, opt.Resumed = nil, nil
	return openAndRun[T](ctx, cfg, opt)
}

// saveEarlierEnd writes the checkpoint of a stopped run. The rounds in progress first finish under the earlier
// budget, or the speed of the cores would decide which of them do.
func (r *run[T]) saveEarlierEnd() error {
	if plain, isPlain := r.rounds.(*plainRounds[T]); isPlain { // a checkpoint has no pipelined round in progress
		r.pool.waitForAll(plain.flights)
	}
	return r.writeCheckpoint()
}

// passEarlierEnd lets the run go on if its checkpoint has an end under other stop conditions.
func (r *run[T]) passEarlierEnd(checkpointConfig []byte) error {
	if r.replica.Ledger.Stopped() == "" {
		return nil
	}
	if stop, err := config.StopOf(checkpointConfig); err != nil || stop == r.config.Stop {
		return err
	}
	return r.executeDecision(r.replica.ResumeStopped(r.timeline.now))
}
