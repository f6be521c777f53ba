package replica

import (
	"slices"
	"strings"

	"weir/internal/finding"
	"weir/ledger"
)

// Departures is the set of clients that have left because they have nothing more to train. Such a
// client is not absent: nobody waits for it, and it still evaluates.
type Departures map[uint32]bool

// recordDeparture updates the departures after a command, and warns of a group that was cut short.
func (j *Journal) recordDeparture(c *ledger.Command) {
	if c.Kind == ledger.Register {
		delete(j.Exhausted, c.Client)
	}
	if c.Kind != ledger.Leave || !isExhaustion(c.Why) || j.Exhausted[c.Client] {
		return
	}
	if j.Exhausted == nil {
		j.Exhausted = Departures{}
	}
	j.Exhausted[c.Client] = true
	if site, isCutShort := strings.CutPrefix(c.Why, ledger.LeftWithMember); isCutShort {
		j.raiseFinding(finding.New(finding.GroupCutShort, nil).On(site))
	}
}

// readmitFinishedScripts makes a run wait for the clients whose scripts had ended it.
func (j *Journal) readmitFinishedScripts(now int64) {
	for client := range j.Exhausted {
		setEntry(&j.Standings.StoppedAt, client, now)
	}
	j.Exhausted = nil
}

// keepAbsent returns the clients that have not departed.
func (d Departures) keepAbsent(clients []uint32) []uint32 {
	if len(d) == 0 {
		return clients
	}
	return slices.DeleteFunc(slices.Clone(clients), func(id uint32) bool { return d[id] })
}
