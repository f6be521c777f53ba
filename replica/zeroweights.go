package replica

import (
	"fmt"
	"slices"

	"weir/aggregate"
	"weir/config"
	"weir/internal/semantics"
	"weir/ledger"
)

// zeroWeightsVersion is the version at which a run warns that no update has had weight. A program may
// have nothing to report in its first rounds.
const zeroWeightsVersion = 3

// describeZeroWeights returns "" unless clients have trained, and all their updates had the weight 0. An
// aggregation program may ignore the weights, and clipping has a warning of its own.
func (r *Run[T]) describeZeroWeights() string {
	committed := r.Ledger.Counts().Committed
	if r.Journal.Zero >= committed || r.config.Combines() || r.config.Aggregate.Clips() || r.config.Compress.Mean() {
		return ""
	}
	if achieved, _ := r.Ledger.Shares(); slices.ContainsFunc(achieved, func(share float64) bool { return share != 0 }) {
		return ""
	}
	cause := "check aggregate.weights and the section staleness"
	if r.config.Aggregate.Weights == (aggregate.Samples{}) && r.Journal.Samples == 0 {
		cause = "aggregate.weights is samples, but no round has reported any: call run.log(loss, samples=...), " +
			"return weir.TrainResult(loss, samples, steps), or choose aggregate.weights share"
	}
	return fmt.Sprintf("all %d updates have had the weight 0, so the model is the initial one: %s", committed, cause)
}

// FindZeroWeightsFailure returns why a run that has come to its end is a failure, or "" if it is none.
func (r *Run[T]) FindZeroWeightsFailure() string {
	why := r.Ledger.Stopped()
	if !config.IsStopCondition(why) && why != ledger.StoppedByScripts || !semantics.Has(r.Ledger.Rules(), semantics.ZeroWeightsFail) {
		return ""
	}
	return r.describeZeroWeights()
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
