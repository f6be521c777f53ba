package ledger

import "slices"

// With Config.FollowsScript, the step budget counts the steps that a script takes alone. The owner of the ledger
// knows the clients' speeds, so it plans each round after the Apply that has assigned it.

// scriptPlan says where the next version will stand on the script's timeline.
type scriptPlan struct {
	end    uint64
	length uint64 // 0 until it is known
}

// PlanVersion sets the position of the next version on a timeline of the given length.
func (l *Ledger) PlanVersion(position, length uint64) {
	l.budget.script = &scriptPlan{position, length}
}

// PlannedPosition returns the position of the next version, or SpentSteps if it has none yet.
func (l *Ledger) PlannedPosition() uint64 { return max(l.budget.script.end, l.budget.spent) }

// Withdraw takes back a round that d has assigned, before anybody is told of it. The client is idle until the next
// version. Another client must keep its round.
func (l *Ledger) Withdraw(d *Decision, client uint32) {
	k := &l.clients[client]
	k.seq--
	l.activeClientCount--
	l.endRound(k)
	l.markIdle(client, k)
	l.roundClients = slices.DeleteFunc(l.roundClients, func(id uint32) bool { return id == client })
	d.Assign = slices.DeleteFunc(d.Assign, func(a Assignment) bool { return a.Client == client })
}
