package simulate

import (
	"slices"

	"weir/ledger"
	"weir/replica"
)

// isBeyondBudget reports whether a round comes after the last one that privacy.rounds pays for. As on
// a cluster, such a round never begins, and its client leaves.
func (r *run[T]) isBeyondBudget(a ledger.Assignment) bool {
	s, isSample := r.config.Privacy.Sample()
	return isSample && a.Seq > uint64(s.Rounds)
}

// hasExhaustedClient reports whether any client has been assigned a round beyond its budget.
func (r *run[T]) hasExhaustedClient() bool {
	for id := range uint32(len(r.flights)) {
		if r.isBeyondBudget(ledger.Assignment{Seq: r.replica.Ledger.Standing(id).Seq}) {
			return true
		}
	}
	return false
}

// removeExhaustedClient lets a client without budget leave, and stops the run if it was the last.
func (r *run[T]) removeExhaustedClient(client uint32) error {
	if !r.replica.Ledger.Standing(client).Present {
		return nil
	}
	if err := r.applyAndExecute(ledger.Command{Kind: ledger.Leave, Time: r.now, Client: client}); err != nil {
		return err
	}
	for id := range uint32(len(r.flights)) {
		if r.replica.Ledger.Standing(id).Present {
			return nil
		}
	}
	if r.replica.Ledger.Stopped() != "" || slices.ContainsFunc(r.events, func(e event) bool { return e.Kind == eventReconnect }) {
		return nil
	}
	return r.applyAndExecute(ledger.Command{Kind: ledger.Stop, Time: r.now, Why: replica.StoppedByBudget})
}
