package replica

import (
	"cmp"

	"weir/aggregate"
	"weir/ledger"
	"weir/problem"
)

// RoundPlan is the work that was assigned to a client's round.
type RoundPlan struct {
	Seq, Base uint64
	Steps     int
	// EarlySteps are those of Steps that the client was to take after its previous round, before this one's model arrived.
	EarlySteps int
	// Overlap is the number of the next round's steps that the client takes after this round.
	Overlap int
	Budget  problem.BudgetPosition
	// Assigned is the time of the assignment, in a run that follows a script's timeline.
	Assigned int64
}

// RoundPlans holds each client's newest plan. A plan is made once, when its round is assigned, so every
// notification of the round says the same. Runs without Config.PlansRounds have plans only where
// measured speeds meet a step budget.
type RoundPlans []RoundPlan

// Find returns the plan of a client's round, and whether it has one.
func (p RoundPlans) Find(client uint32, seq uint64) (RoundPlan, bool) {
	if int(client) >= len(p) || p[client].Seq != seq || seq == 0 {
		return RoundPlan{}, false
	}
	return p[client], true
}

// PlanRounds plans the rounds that a decision has assigned. It may take some of them out of the decision.
func (r *Run[T]) PlanRounds(d *ledger.Decision) {
	if r.config.Problem.IsPrepared() && r.Problem != nil {
		script := scriptTimeline[T]{r}
		script.recordBoundary(d)
		if len(d.Assign) > 0 {
			script.applyPlan(script.makePlan(d.Assign), d)
		}
		return
	}
	j, assigned := r.Journal, d.Assign
	if len(assigned) == 0 || !r.config.PlansRounds() && !(r.hasMeasuredSpeed(assigned[0].Client) && r.config.Stop.Steps > 0) {
		return
	}
	j.Plans = append(j.Plans, make([]RoundPlan, max(0, r.Ledger.Clients()-len(j.Plans)))...)
	plans := make([]*RoundPlan, len(assigned))
	for i, a := range assigned {
		plans[i] = &j.Plans[a.Client]
		last, _ := j.Plans.Find(a.Client, a.Seq-1)
		*plans[i] = RoundPlan{Seq: a.Seq, Base: a.Base, Steps: r.countSteps(a.Client), EarlySteps: last.Overlap, Budget: a.Budget}
		plans[i].Steps = max(plans[i].Steps, last.Overlap+1) // a script takes at least one step from the new version
	}
	isLast := r.placeInBudget(plans)
	followsTransfers := r.config.Local.HasAutoOverlap() && r.Problem.CanOverlap && len(r.config.Clients.Durations) == 0
	for i, p := range plans {
		if p.Overlap = r.Fleet.CountOverlapSteps(p.Steps); followsTransfers && !isLast {
			p.Overlap = j.Transfers.countOverlapSteps(assigned[i].Client, p.Steps)
		}
	}
}

// hasMeasuredSpeed reports whether a client's steps follow the speed of a real machine. An emulated
// machine declares its cycle time.
func (r *Run[T]) hasMeasuredSpeed(client uint32) bool {
	s := &r.Journal.Speeds
	return s.AreReal && s.Rule.Steps > 0 && r.Ledger.Standing(client).Declared == 0
}

// countSteps returns the steps that a client's speed allows in a round.
func (r *Run[T]) countSteps(client uint32) int {
	rule, full := r.Journal.StepRule, r.config.Local.CountFullSteps()
	measured := r.Journal.Speeds.CountSteps(client)
	switch {
	case rule.ShortensSlowRounds && measured > 0:
		return measured
	case !r.hasMeasuredSpeed(client):
		return cmp.Or(r.Fleet.Steps(client), full)
	case rule.ShortensSlowRounds || r.config.Stop.Steps > 0:
		return cmp.Or(measured, rule.CountProbeSteps())
	}
	return cmp.Or(measured, full)
}

// placeInBudget replaces the ledger's estimate of how far the run comes during the new rounds, which
// rests on the clients' previous steps. It reports whether the rounds spend the rest of the budget.
func (r *Run[T]) placeInBudget(plans []*RoundPlan) (isLast bool) {
	if r.config.Stop.Steps == 0 {
		return false
	}
	if !aggregate.Rounds(r.config.Aggregate.Policy) {
		for _, p := range plans {
			p.Budget.Span = uint64(p.Budget.Pace * float64(p.Steps))
		}
		return false
	}
	remaining := r.config.Stop.Steps - int(r.Ledger.SpentSteps())
	others := r.sumRoundSteps() - sumSteps(plans) // of clients that have joined the round just before
	if r.config.IsPooled() {
		shortenToBudget(plans, remaining-others)
	}
	total := others + sumSteps(plans)
	for _, p := range plans {
		p.Budget.Span, p.Budget.Pace = uint64(total), float64(total)/float64(p.Steps)
	}
	return total >= remaining
}

// sumRoundSteps returns the planned steps of the open synchronous round.
func (r *Run[T]) sumRoundSteps() (total int) {
	for client, p := range r.Journal.Plans {
		if p.Base == r.Ledger.Version() && r.Ledger.Standing(uint32(client)).Awaited {
			total += p.Steps
		}
	}
	return total
}

func sumSteps(plans []*RoundPlan) (total int) {
	for _, p := range plans {
		total += p.Steps
	}
	return total
}

// shortenToBudget shortens a synchronous round in proportion, so that the run ends at its budget. The
// last two rounds share what remains: a tiny last round would have fewer steps than clients, or
// than these have already taken during their overlap. Every client keeps at least one step.
func shortenToBudget(plans []*RoundPlan, remaining int) {
	total := sumSteps(plans)
	if remaining > total {
		remaining /= 2
	}
	if remaining >= total {
		return
	}
	spare := 0 // the steps that may go
	for _, p := range plans {
		spare += p.Steps - 1 - p.EarlySteps
	}
	excess := min(total-remaining, spare)
	for _, p := range plans {
		if own := p.Steps - 1 - p.EarlySteps; own > 0 {
			cut := int(int64(excess) * int64(own) / int64(spare))
			p.Steps, excess, spare = p.Steps-cut, excess-cut, spare-own
		}
	}
}
