package coordinator

import (
	"weir/ledger"
	"weir/protocol"
)

// A client whose updates often exceed aggregate.max_norm also harms the run with the updates that
// stay just below the bound. The leader first raises an alarm for such a client, and then excludes
// it.

// oversizeTracker tracks the clients whose updates were refused for exceeding the norm bound.
type oversizeTracker map[uint32]*oversizeRecord

type oversizeRecord struct {
	refusedUpdates  int
	penaltyScore    int
	excludedProcess string // the worker process at the time of exclusion; a new process readmits the client
}

// An oversized update adds penaltyPerOversizedUpdate to the client's score, and any other update
// subtracts 1. A client is thus excluded after twenty oversized updates in a row, or later if
// merely more than a quarter are oversized. The threshold is high because error feedback carries a
// refused update over, so one bad update can inflate the next dozen.
const (
	penaltyPerOversizedUpdate = 3
	oversizeAlarmScore        = 3 * penaltyPerOversizedUpdate
	oversizeExclusionScore    = 20 * penaltyPerOversizedUpdate
)

// recordDecision scores the ledger's decision on a client's update. It returns the client's record
// if the update was oversized, and reports whether the client's score has just returned to zero.
func (o oversizeTracker) recordDecision(client uint32, why ledger.Reason) (x *oversizeRecord, forgiven bool) {
	x = o[client]
	if why == ledger.TooLarge {
		if x == nil {
			x = &oversizeRecord{}
			o[client] = x
		}
		x.refusedUpdates++
		x.penaltyScore += penaltyPerOversizedUpdate
		return x, false
	}
	if x == nil || x.excludedProcess != "" {
		return nil, false
	}
	if x.penaltyScore--; x.penaltyScore <= 0 {
		delete(o, client)
		return nil, true
	}
	return nil, false
}

// excludedCount returns the number of excluded clients.
func (o oversizeTracker) excludedCount() (n int) {
	for _, x := range o {
		if x.excludedProcess != "" {
			n++
		}
	}
	return n
}

// tryReadmit reports whether a client may rejoin the run. An excluded client may rejoin only from a
// new worker process, which also clears its record.
func (o oversizeTracker) tryReadmit(m protocol.Member, process string) (admitted, forgiven bool) {
	x := o[m.Client]
	if x == nil || x.excludedProcess == "" {
		return true, false
	}
	if x.excludedProcess == process {
		return false, false
	}
	delete(o, m.Client)
	return true, true
}
