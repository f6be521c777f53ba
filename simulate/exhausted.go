package simulate

import (
	"weir/internal/roster"
	"weir/ledger"
	"weir/replica"
)

func (r *run[T]) isBeyondBudget(a ledger.Assignment) bool {
	s, isSample := r.config.Privacy.Sample()
	return isSample && roster.IsBeyondBudget(a.Seq, s.Rounds)
}

// isExhausted reports whether a client has been assigned a round beyond its budget.
func (r *run[T]) isExhausted(id uint32) bool {
	return r.isBeyondBudget(ledger.Assignment{Seq: r.replica.Ledger.Standing(id).Seq})
}

// hasExhaustedClient reports whether any client is exhausted.
func (r *run[T]) hasExhaustedClient() bool {
	for id := range uint32(len(r.flights)) {
		if r.isExhausted(id) {
			return true
		}
	}
	return false
}

// removeExhaustedClient lets a client without budget leave, and stops the run if no other can train.
func (r *run[T]) removeExhaustedClient(client uint32) error {
	if !r.replica.Ledger.Standing(client).Present {
		return nil
	}
	if err := r.applyAndExecute(ledger.Command{Kind: ledger.Leave, Time: r.now, Client: client}); err != nil {
		return err
	}
	if r.replica.Ledger.Stopped() != "" || r.roster.CanAnyTrain(r.replica.Ledger, r.isExhausted) {
		return nil
	}
	return r.applyAndExecute(ledger.Command{Kind: ledger.Stop, Time: r.now, Why: replica.StoppedByBudget})
}
