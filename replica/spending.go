package replica

// Spending is the progress of a run with stop.steps, in the terms of a training script. It is zero in other runs.
type Spending struct {
	Steps, Budget uint64
	Samples       uint64   // that the committed updates have processed
	LearningRate  *float64 // of the newest update; nil if this process has seen none with a rate
}

// Spending returns how much of its step budget the run has spent.
func (r *Run[T]) Spending() Spending {
	if r.config.Stop.Steps == 0 {
		return Spending{}
	}
	return Spending{r.Ledger.SpentSteps(), uint64(r.config.Stop.Steps), r.Journal.Samples, r.Journal.learningRate}
}
