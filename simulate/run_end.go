package simulate

import (
	"weir/config"
	"weir/vec"
)

// A finished run's checkpoint is its end, after the final evaluation. An extension goes on from there, so that it
// makes no stored version again.

// saveEnd writes the checkpoint of a run that has finished.
func (r *run[T]) saveEnd() {
	if r.opt.Checkpoint == "" || r.opt.KeepsEnd != nil && !r.opt.KeepsEnd(r.estimateCheckpointBytes()) {
		return
	}
	// A trainer's schedule may follow stop.steps. If that is raised, the speed of the cores must not decide which of
	// the rounds in progress have had the earlier budget. A prepared script has its own length.
	if r.config.Stop.Steps > 0 && !r.config.Problem.IsPrepared() {
		r.finishRoundsInProgress()
	}
	r.tryCheckpoint()
}

// estimateCheckpointBytes returns a lower bound: the model, the feedback memories and the clients' states.
func (r *run[T]) estimateCheckpointBytes() int64 {
	vector := int64(r.replica.Problem.Dim * vec.Size[T]())
	bytes := vector
	for client := range uint32(r.config.Clients.Capacity()) {
		if r.clients.feedbackMemories.Has(client) {
			bytes += vector
		}
		bytes += int64(len(r.clients.stateOf(client)))
	}
	return bytes
}

// finishRoundsInProgress waits for the training of the rounds that have begun, and returns those rounds by client.
// It has nothing to do with a pipeline, whose rounds in progress a resumed run always repeats.
func (r *run[T]) finishRoundsInProgress() []*flight[T] {
	plain, isPlain := r.rounds.(*plainRounds[T])
	if !isPlain {
		return nil
	}
	r.pool.waitForAll(plain.flights)
	return plain.flights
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
