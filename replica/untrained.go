package replica

import (
	"fmt"
	"slices"

	"weir/aggregate"
	"weir/config"
	"weir/internal/finding"
	"weir/internal/semantics"
	"weir/ledger"
)

// zeroWeightsVersion is the version at which a run warns that no update has had weight. A program may
// have nothing to report in its first rounds.
const zeroWeightsVersion = 3

// checkZeroWeights finds that clients have trained, and all their updates had the weight 0. An
// aggregation program may ignore the weights, and clipping has a failure of its own.
func (r *Run[T]) checkZeroWeights() (none finding.Finding) {
	committed := r.Ledger.Counts().Committed
	hasOwnWeights := r.config.Combines() || r.config.Aggregate.Clips() || r.config.Compress.Mean()
	if r.Journal.Zero >= committed || hasOwnWeights {
		return none
	}
	if achieved, _ := r.Ledger.Shares(); slices.ContainsFunc(achieved, func(share float64) bool { return share != 0 }) {
		return none
	}
	cause := "weights"
	if r.config.Aggregate.Weights == (aggregate.Samples{}) && r.Journal.Samples == 0 {
		cause = "no_samples"
	}
	return finding.New(finding.ZeroWeights, finding.Evidence{"updates": committed, "cause": cause})
}

// FindUntrainedFailure returns why the model of a run that has come to its end lacks the training, or "" if it has it.
func (r *Run[T]) FindUntrainedFailure() string {
	why := r.Ledger.Stopped()
	if !config.IsStopCondition(why) && why != ledger.StoppedByScripts || !semantics.Has(r.Ledger.Rules(), semantics.ZeroWeightsFail) {
		return ""
	}
	if f := r.checkZeroWeights(); f.Kind != "" || !semantics.Has(r.Ledger.Rules(), semantics.RuinedRunsFail) {
		return f.String()
	}
	j, committed := r.Journal, r.Ledger.Counts().Committed
	heard, needed := r.Ledger.WarmUp()
	// An aggregation program may compute its model from the clients' metrics alone.
	needsUpdates := r.Problem != nil && r.Problem.Dim > r.Problem.Means() && !r.config.Combines() && !r.Problem.Timeline.IsPlainDDP()
	switch {
	case heard < needed && j.Clipping.Ignored > 0:
		return fmt.Sprintf("no update changed the model: aggregate.combine clip needs updates of %d clients first, and %d sent one; "+
			"run for longer, or bring more clients", needed, heard)
	case committed == 0 && why == ledger.StoppedByScripts:
		return "no script has taken a step: if they have loaded an old checkpoint, keep their checkpoints in run.folder"
	case committed > 0 && j.Zero >= committed && needsUpdates:
		return fmt.Sprintf("all %d updates were zero, so the saved model is the initial one: check that the trainer trains the model "+
			"that weir gives it, not a copy, with a learning rate above 0", committed)
	}
	return ""
}

// failIfUntrained turns the stop of a decision into an error if the run has trained in vain.
func (s *State[T]) failIfUntrained(d *ledger.Decision) {
	if d.Stopped == "" {
		return
	}
	if why := s.FindUntrainedFailure(); why != "" {
		decision := *d // ReplaceStopReason reuses the ledger's decision
		decision.Stopped = s.Ledger.ReplaceStopReason(Failure(why)).Stopped
		*d = decision
	}
}
