package ledger

import "slices"

// With Config.FollowsScript, the step budget counts the steps that a script takes alone. The owner of the ledger
// knows the clients' speeds, so it plans each round after the Apply that has assigned it.

// scriptPlan says where the next version will stand on the script's timeline.
type scriptPlan struct {
	end    uint64
	length uint64 // 0 until it is known
}

// gainPlan has what the planner and outer.Gain tell each other.
type gainPlan struct {
	agreement  float64 // after the newest version
	rateFactor float64 // of the next version's rounds
}

// Agreement returns the agreement of the updates that outer.Gain has measured, as far as the guard trusts it, or 1 with
// another optimiser.
func (l *Ledger) Agreement() float64 {
	if !l.config.MeasuresGain {
		return 1
	}
	return max(l.budget.gain.agreement, l.guard.findMinAgreement())
}

func (l *Ledger) recordAgreement(agreement float64) {
	if l.config.MeasuresGain {
		l.budget.gain.agreement = agreement
	}
}

// PlanRateFactor sets the factor of the scripts' learning rates for the next version. The commit needs it, since it cannot
// compute it again if an update is lost. It requires Config.MeasuresGain.
func (l *Ledger) PlanRateFactor(factor float64) { l.budget.gain.rateFactor = factor }

// ExpectJump prepares the next version for updates that move the weights far at the script's own wish, as to a checkpoint. The
// version gets no momentum, and the guard forgets what was usual.
func (l *Ledger) ExpectJump() {
	l.guard = guard{maxGain: l.guard.maxGain}
	if l.config.MeasuresGain {
		l.PlanRateFactor(float64(len(l.clients)))
	}
}

// PlannedRateFactor returns the factor of PlanRateFactor, or 1.
func (l *Ledger) PlannedRateFactor() float64 {
	if !l.config.MeasuresGain {
		return 1
	}
	return l.budget.gain.rateFactor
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
