package replica

import (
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
// aggregation program may ignore the weights, and clipping has a warning of its own.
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

// FindZeroWeightsFailure returns why a run that has come to its end is a failure, or "" if it is none.
func (r *Run[T]) FindZeroWeightsFailure() string {
	why := r.Ledger.Stopped()
	if !config.IsStopCondition(why) && why != ledger.StoppedByScripts || !semantics.Has(r.Ledger.Rules(), semantics.ZeroWeightsFail) {
		return ""
	}
	return r.checkZeroWeights().String()
}

// failIfWeightsAreZero turns the stop of a decision into an error if the run has trained in vain.
func (s *State[T]) failIfWeightsAreZero(d *ledger.Decision) {
	if d.Stopped == "" {
		return
	}
	if why := s.FindZeroWeightsFailure(); why != "" {
		decision := *d // ReplaceStopReason reuses the ledger's decision
		decision.Stopped = s.Ledger.ReplaceStopReason(Failure(why)).Stopped
		*d = decision
	}
}
