// Package roster decides which clients stay in a run.
// A client leaves if its rounds keep failing, if its updates keep exceeding aggregate.max_norm, or if
// it is exhausted: it has used its privacy budget, or its script has ended. The package is pure:
// a simulation and a cluster's leader tell it what happened, and carry out what it decides.
//
// The roster decides only who trains. A client evaluates for as long as its data can be reached,
// also after it has left.
package roster

import (
	"weir/client"
	"weir/ledger"
)

// Roster holds the clients' recent offences. The zero value has none.
type Roster struct {
	client.Failures
	Oversized map[uint32]Oversize // only clients with a penalty
	// KeepsOversized makes an exclusion for oversized updates a mere finding. It suits a simulation, where
	// no operator could readmit the client.
	KeepsOversized bool
}

// Oversize is the record of a client whose updates were refused for exceeding the norm bound. Such a
// client also harms the run with the updates that stay just below the bound.
type Oversize struct {
	Refused    int // updates
	Penalty    int
	IsExcluded bool
}

// An oversized update adds penaltyPerRefusal to the client's penalty, and any other update subtracts
// 1. A client is thus excluded after twenty oversized updates in a row, or later if merely more than
// a quarter are oversized. The threshold is high because one bad update can inflate the next dozen.
const (
	penaltyPerRefusal = 3
	minAlarmPenalty   = 3 * penaltyPerRefusal
	exclusionPenalty  = 20 * penaltyPerRefusal
)

// Change is what a decision means for a client.
type Change uint8

// The changes that RecordDecision returns.
const (
	Unchanged Change = iota
	Forgiven         // its penalty has returned to zero
	Suspected        // its updates keep exceeding the bound
	Excluded         // it must leave the run
)

// RecordDecision scores the ledger's decision on an update, in a run with the given number of clients.
func (r *Roster) RecordDecision(id uint32, why ledger.Reason, clients int) Change {
	o, hasPenalty := r.Oversized[id]
	switch {
	case o.IsExcluded || !hasPenalty && why != ledger.TooLarge:
		return Unchanged
	case why != ledger.TooLarge && o.Penalty <= 1:
		delete(r.Oversized, id)
		return Forgiven
	case why != ledger.TooLarge:
		o.Penalty--
		r.Oversized[id] = o
		return Unchanged
	case r.Oversized == nil:
		r.Oversized = map[uint32]Oversize{}
	}
	o.Refused++
	o.Penalty += penaltyPerRefusal
	// Never exclude a majority: if many clients exceed the bound, the bound itself may be wrong.
	o.IsExcluded = o.Penalty >= exclusionPenalty && 2*r.countExcludedForSize() < clients-2
	switch r.Oversized[id] = o; {
	case o.IsExcluded:
		return Excluded
	case o.Penalty >= minAlarmPenalty:
		return Suspected
	}
	return Unchanged
}

func (r *Roster) countExcludedForSize() (n int) {
	for _, o := range r.Oversized {
		if o.IsExcluded {
			n++
		}
	}
	return n
}

// RestoreExclusion takes over an exclusion for oversized updates from the log.
func (r *Roster) RestoreExclusion(id uint32) {
	if r.Oversized == nil {
		r.Oversized = map[uint32]Oversize{}
	}
	r.Oversized[id] = Oversize{IsExcluded: true}
}

// Readmit clears the record of a client's oversized updates.
func (r *Roster) Readmit(id uint32) { delete(r.Oversized, id) }

// IsExcluded reports whether a client's failed rounds or oversized updates keep it out of the run.
func (r *Roster) IsExcluded(id uint32) bool {
	return r.Aside(id) || !r.KeepsOversized && r.Oversized[id].IsExcluded
}

// IsBeyondBudget reports whether a round comes after the last one that privacy.rounds pays for. Such
// a round never begins, and its client leaves.
func IsBeyondBudget(round uint64, paidRounds int) bool { return round > uint64(paidRounds) }

// NewDeparture returns the command by which an exhausted client leaves.
func NewDeparture(id uint32, now int64) ledger.Command {
	return ledger.Command{Kind: ledger.Leave, Time: now, Client: id, Why: ledger.LeftExhausted}
}
