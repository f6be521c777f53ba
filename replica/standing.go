package replica

import (
	"strings"

	"weir/ledger"
)

// Standing says whether a client takes part in the run, and if it does not, whether it may yet.
type Standing string

// The standings of a client.
const (
	Expected Standing = "expected" // it has never joined
	Present  Standing = "present"
	Absent   Standing = "absent"   // it has left, and may return
	Finished Standing = "finished" // its script has ended, or its privacy budget is used
	Excluded Standing = "excluded" // its rounds keep failing, or its updates keep exceeding the norm bound
	Retired  Standing = "retired"
)

// Standings holds what the log says about clients that have left, besides Journal.Exhausted.
type Standings struct {
	Excluded  map[uint32]string // the worker process that sent oversized updates, or "" after failed rounds
	Retired   map[uint32]bool   // by an operator
	StoppedAt map[uint32]int64  // when the client left, unless its worker is known to have been lost
}

// FindStanding returns a client's standing according to the log.
func (r *Run[T]) FindStanding(client uint32) Standing {
	state, logged := r.Ledger.Standing(client), &r.Journal.Standings
	_, isExcluded := logged.Excluded[client]
	_, isGroupMember := r.Journal.GroupMembers[client]
	switch hasShare := r.Ledger.Samples(client) > 0; {
	case state.Present:
		return Present
	case r.Journal.Exhausted[client]:
		return Finished
	case !hasShare && (state.Seq > 0 || logged.Retired[client] || isGroupMember):
		return Retired
	case !hasShare:
		return Expected
	case isExcluded:
		return Excluded
	}
	return Absent
}

func isExhaustion(why string) bool { return strings.HasPrefix(why, ledger.LeftExhausted) }

// record updates the standings for a command that the ledger is about to apply.
func (s *Standings) record(c *ledger.Command, l *ledger.Ledger) {
	if c.Kind == ledger.Admit || !l.Started() || l.Stopped() != "" || !l.Known(c.Client) {
		return
	}
	switch process, isExcluded := strings.CutPrefix(c.Why, ledger.LeftExcluded); {
	case c.Kind == ledger.Register:
		delete(s.Excluded, c.Client)
		delete(s.Retired, c.Client)
		delete(s.StoppedAt, c.Client)
	case c.Kind == ledger.Retire && !l.Standing(c.Client).Present:
		setEntry(&s.Retired, c.Client, true)
	case c.Kind == ledger.Leave && isExcluded:
		setEntry(&s.Excluded, c.Client, process)
	case c.Kind == ledger.Leave && c.Why == ledger.LeftStopped:
		setEntry(&s.StoppedAt, c.Client, c.Time)
	}
}

// readmitAll makes a run that resumes with a corrected program wait for its excluded clients.
func (s *Standings) readmitAll(now int64) {
	for client := range s.Excluded {
		setEntry(&s.StoppedAt, client, now)
	}
	s.Excluded = nil
}

// setEntry creates the map if necessary, because gob does not restore an empty one.
func setEntry[V any](m *map[uint32]V, client uint32, value V) {
	if *m == nil {
		*m = map[uint32]V{}
	}
	(*m)[client] = value
}
