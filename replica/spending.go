package replica

import "weir/record"

// Spending is the progress of a run with stop.steps or a script's timeline, in the terms of a training script. It is zero in other runs.
type Spending struct {
	Steps, Budget uint64
	Samples       uint64   // that the committed updates have processed
	LearningRate  *float64 // of the newest update; nil if this process has seen none with a rate
	Gain          *record.GainEstimate
}

// Spending returns how much of its step budget the run has spent.
func (r *Run[T]) Spending() Spending {
	budget := uint64(r.config.Stop.Steps)
	if r.Problem != nil && r.Problem.Timeline != nil {
		if t, isKnown := (scriptTimeline[T]{r}).findTimeline(); isKnown {
			budget = t.Steps
		}
	}
	if budget == 0 {
		return Spending{}
	}
	return Spending{r.Ledger.SpentSteps(), budget, r.Journal.Samples, r.Journal.learningRate, scriptTimeline[T]{r}.estimateGain()}
}
