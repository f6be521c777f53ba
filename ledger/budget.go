package ledger

import (
	"math"

	"weir/internal/wire"
	"weir/problem"
)

// stepBudget counts the optimiser steps in the model, and tells each round where it stands among them:
// docs/local-training.md#one-budget-for-the-run. A round that is lost, late or refused spends nothing.
type stepBudget struct {
	spent   uint64
	clients []budgetClient
	script  *scriptPlan // nil without Config.FollowsScript
	gain    *gainPlan   // nil without Config.MeasuresGain
}

type budgetClient struct {
	position problem.BudgetPosition // of the client's newest round
	steps    uint64                 // of its newest admitted update
}

// newStepBudget returns nil unless c has stop.steps, or follows a script.
func newStepBudget(c *Config) *stepBudget {
	if c.MeasuresGain {
		return &stepBudget{script: new(scriptPlan), gain: &gainPlan{1, 1}}
	}
	if c.FollowsScript {
		return &stepBudget{script: new(scriptPlan)}
	}
	if c.Stop.Steps == 0 {
		return nil
	}
	return new(stepBudget)
}

// assignRound places a client's new round. Until the client's first update is in the model, all
// active clients are taken to be as fast as this one.
func (b *stepBudget) assignRound(client uint32, activeClients, roundSteps int) problem.BudgetPosition {
	b.clients = append(b.clients, make([]budgetClient, max(0, int(client)+1-len(b.clients)))...)
	p := &b.clients[client].position
	if p.Pace == 0 {
		p.Span, p.Pace = uint64(activeClients)*uint64(max(1, roundSteps)), float64(activeClients)
	}
	p.Spent = b.spent
	return *p
}

func (b *stepBudget) recordAdmission(client uint32, steps uint64) { b.clients[client].steps = steps }

// recordCommit spends the steps of a version's updates, and measures how far the run has come during
// each of their rounds. The rounds of a client that trains without pause therefore tile the budget.
func (b *stepBudget) recordCommit(updates []Update) {
	if b.script != nil {
		b.spent = max(b.spent, b.script.end)
		return
	}
	for _, u := range updates {
		b.spent += b.clients[u.Client].steps
	}
	for _, u := range updates {
		if k := &b.clients[u.Client]; k.steps > 0 {
			k.position.Span = b.spent - k.position.Spent
			k.position.Pace = float64(k.position.Span) / float64(k.steps)
		}
	}
}

// isSpent reports whether the run has reached stop.steps, or the end of its script.
func (b *stepBudget) isSpent(limit uint64) bool {
	if b.script != nil {
		limit = b.script.length
	}
	return limit > 0 && b.spent >= limit
}

// findPosition returns the position of a client's newest round. b may be nil.
func (b *stepBudget) findPosition(client uint32) problem.BudgetPosition {
	if b == nil || int(client) >= len(b.clients) {
		return problem.BudgetPosition{}
	}
	return b.clients[client].position
}

func (b *stepBudget) appendSnapshot(w *snapshotWriter) {
	w.putUints(b.spent, uint64(len(b.clients)))
	for _, k := range b.clients {
		w.putUints(k.position.Spent, k.position.Span, math.Float64bits(k.position.Pace), k.steps)
	}
	if b.script != nil {
		w.putUints(b.script.end, b.script.length)
	}
	if b.gain != nil {
		w.putUints(math.Float64bits(b.gain.agreement), math.Float64bits(b.gain.rateFactor))
	}
}

// restoreSnapshot marks r as failed if a client that has had a round has no position.
func (b *stepBudget) restoreSnapshot(r *wire.Reader, clients []clientState) {
	b.spent = r.Uint64()
	b.clients = make([]budgetClient, r.Count(4*8))
	for i := range b.clients {
		b.clients[i] = budgetClient{problem.BudgetPosition{Spent: r.Uint64(), Span: r.Uint64(), Pace: r.Float()}, r.Uint64()}
	}
	if b.script != nil {
		b.script = &scriptPlan{r.Uint64(), r.Uint64()}
	}
	if b.gain != nil {
		b.gain = &gainPlan{r.Float(), r.Float()}
	}
	for i := len(b.clients); i < len(clients); i++ {
		r.Failed = r.Failed || clients[i].phase != absent && clients[i].phase != idle
	}
}
