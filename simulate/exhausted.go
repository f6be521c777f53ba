package simulate

import (
	"weir/internal/roster"
	"weir/ledger"
)

// A client is exhausted if it has used its privacy budget, or if its script has reached its last step.

// isBeyondLastRound reports whether an assigned round never begins, because its client is exhausted.
func (r *run[T]) isBeyondLastRound(a ledger.Assignment) bool {
	if last, isFinished := r.counters.LastRounds[a.Client]; isFinished {
		return a.Seq > last
	}
	s, isSample := r.config.Privacy.Sample()
	return isSample && roster.IsBeyondBudget(a.Seq, s.Rounds)
}

// isExhausted reports whether a client has been assigned a round beyond its last.
func (r *run[T]) isExhausted(id uint32) bool {
	return r.isBeyondLastRound(ledger.Assignment{Client: id, Seq: r.replica.Ledger.Standing(id).Seq})
}

// recordLastRound notes the last round of a client's script.
func (t *tally) recordLastRound(client uint32, seq uint64) {
	if t.LastRounds == nil { // gob does not restore an empty map
		t.LastRounds = map[uint32]uint64{}
	}
	t.LastRounds[client] = seq
}

// dropEmptyRound ends a round for which the client's script had no step left.
func (r *run[T]) dropEmptyRound(id uint32) error {
	seq := r.rounds.dropEmptyRound(id)
	if r.counters.recordLastRound(id, seq-1); !r.isExhausted(id) { // an earlier update is still on its way
		return nil
	}
	return r.removeExhaustedClient(id)
}

// removeExhaustedClient lets an exhausted client leave.
func (r *run[T]) removeExhaustedClient(client uint32) error {
	if !r.replica.Ledger.Standing(client).Present {
		return nil
	}
	if err := r.applyAndExecute(roster.NewDeparture(client, r.timeline.now)); err != nil {
		return err
	}
	_, err := r.resolveExhaustion()
	return err
}

// resolveExhaustion carries out what the roster decides for a run that cannot go on without its
// exhausted clients, and reports whether there was anything to do.
func (r *run[T]) resolveExhaustion() (bool, error) {
	c, isNeeded := r.roster.ResolveExhaustion(r.replica.Ledger, r.isExhausted, r.config.Privacy)
	if c.Time = r.timeline.now; !isNeeded {
		return false, nil
	}
	return true, r.applyAndExecute(c)
}
