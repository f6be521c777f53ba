package replica

import "weir/record"

// Spending is the progress of a run with stop.steps or a script's timeline, in the terms of a training script. It is zero in other runs.
type Spending struct {
	Steps, Budget uint64
	Samples       uint64   // that the committed updates have processed
	LearningRate  *float64 // of the newest update; nil if this process has seen none with a rate
	Gain          *record.GainEstimate
	Outlook       *Outlook // nil without a timeline
}

// Outlook is what lies ahead of a run that follows a script's timeline.
type Outlook struct {
	EpochSteps uint64 `json:"epoch_steps,omitzero"` // 0 if the script has no epochs
	RoundEnd   uint64 `json:"round_end"`            // the position of the next version
	// Validations counts the boundaries after the newest version, and IsAtBoundary says whether that version is one too.
	Validations  uint64 `json:"validations"`
	IsAtBoundary bool   `json:"at_boundary,omitzero"`
	// StepSeconds is the time in which the newest rounds have advanced by one step, or 0 before they are measured.
	StepSeconds float64 `json:"step_seconds,omitzero"`
}

// Spending returns how much of its step budget the run has spent.
func (r *Run[T]) Spending() Spending {
	budget := uint64(r.config.Stop.Steps)
	if r.Problem != nil && r.Problem.Timeline != nil {
		if t, isKnown := (scriptTimeline[T]{r}).findTimeline(); isKnown {
			budget = t.Steps
		}
	}
	if budget == 0 && !r.config.Problem.IsDDP() {
		return Spending{}
	}
	script := scriptTimeline[T]{r}
	return Spending{r.Ledger.SpentSteps(), budget, r.Journal.Samples, r.Journal.learningRate, script.estimateGain(), script.findOutlook()}
}
