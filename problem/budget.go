package problem

// BudgetPosition says where a round stands in the run's step budget, stop.steps. It is zero in a run
// without one. Span and Pace are estimates from the client's previous round.
type BudgetPosition struct {
	Spent uint64  // optimiser steps of all clients in the model when the round was assigned
	Span  uint64  // steps that the run takes until the round's update is in the model
	Pace  float64 // steps that the run takes for each step of this round; at least 1

	// Length is that of the script's Timeline, if the run follows one and knows its length. The other fields then count
	// the script's steps. They are exact, and Pace may be less than 1.
	Length uint64 `json:",omitzero"`
	// Epoch has the steps of that timeline's epochs, if its script has stated them in batches.
	Epoch uint64 `json:",omitzero"`
	// RateFactor multiplies a prepared script's learning rates; 0 if the run does not raise them.
	RateFactor float64 `json:",omitzero"`
	// JudgedRate is the rate that a prepared script has set at the boundary JudgedPosition, and that the others follow.
	JudgedRate     float64 `json:",omitzero"`
	JudgedPosition uint64  `json:",omitzero"`
	// IsTainted tells a prepared script to drop its momentum and its early steps, since its last round was harmful.
	IsTainted bool `json:",omitzero"`
	// Clock is the lowest ClockMetric of the updates in the round's version, with problem.ddp.
	Clock uint64 `json:",omitzero"`
}

// FindMiddle returns the share of a budget that is spent in the middle of the round. The part of
// the round beyond the budget does not count, so the last round of a decaying schedule still learns.
func (p BudgetPosition) FindMiddle(budget uint64) float64 {
	return float64(min(p.Spent, budget)+min(p.Spent+p.Span, budget)) / float64(2*budget)
}

// LearningRate gives the clients' learning rate in a round.
type LearningRate struct {
	lr        float64
	byVersion Schedule
	byBudget  func(share float64) float64
	budget    uint64
}

// LearningRate returns Local.LR with the run's schedules.
func (r *Run) LearningRate() LearningRate {
	if r.ScheduledRate != nil {
		return LearningRate{1, r.ScheduledRate, r.BudgetSchedule, r.StepBudget}
	}
	return LearningRate{r.Local.LR, r.Schedule, r.BudgetSchedule, r.StepBudget}
}

// Of returns the learning rate of a round.
func (l LearningRate) Of(r Round) float64 {
	lr := l.byVersion.Of(l.lr, r.Version)
	if l.byBudget == nil {
		return lr
	}
	return lr * l.byBudget(r.Budget.FindMiddle(l.budget))
}
