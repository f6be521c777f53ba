package replica

import (
	"fmt"
	"math"

	"weir/problem/program"
	"weir/record"
)

// overstepWarning returns a warning if the adaptive step size may have stalled a trainer.
//
// A sparse update renews few coordinates of the update memory, so consecutive steps are similar
// whether or not they help, and the step scale grows. SGD's updates then grow and push back. Adam's
// have a bounded length, so the model overshoots for good. Only a trainer can use Adam, and weir
// cannot see whether it does.
func (r *Run[T]) overstepWarning(s *record.Summary) string {
	_, isTrainer := r.config.Problem.Config.(program.Config)
	scale, name := r.Ledger.SparseStepScale(), append(s.Headlines(), "")[0]
	stall := describeStall(r.Journal.Metrics[name])
	if !isTrainer || scale == 0 || stall == "" || r.noGainWarning(s) != "" {
		return ""
	}
	fedAvgStep := float64(s.Updates.Committed) / float64(s.Versions) / float64(r.config.InFlight())
	return fmt.Sprintf("%s %s, and sparse updates have raised the server's step to %.2g times FedAvg's, "+
		"which can stall a trainer with Adam; aggregate.step=%.2g is FedAvg's step", name, stall, scale, fedAvgStep)
}

// roundingError is the relative change of a metric that float32 arithmetic alone explains.
const roundingError = 0x1p-23

// describeStall returns a phrase if the later half of a run's evaluations has no new best value,
// or less progress than lies between two consecutive ones. Progress is the gain of its second part over
// its first.
func describeStall(s *record.Series) string {
	if s == nil || s.Neutral {
		return ""
	}
	n := min(s.N/2, len(s.Recent)) / 2
	if n < minEvaluationsForAccuracyCheck {
		return ""
	}
	gain, fluctuation := 2*(s.Mean(n)-s.Mean(2*n)), 0.0
	if !s.Larger {
		gain = -gain
	}
	for i := s.N - 2*n + 1; i < s.N; i++ {
		fluctuation += math.Abs(s.Recent[i%len(s.Recent)]-s.Recent[(i-1)%len(s.Recent)]) / float64(2*n-1)
	}
	switch {
	case fluctuation <= roundingError*math.Abs(s.Mean(n)): // a step that is too long would move the metric
		return ""
	case s.Since >= s.N/2:
		return fmt.Sprintf("has had no new best value for %d evaluations", s.Since)
	case gain < fluctuation:
		return fmt.Sprintf("has gained %.2g over its last %d evaluations, and moves by %.2g from one to the next", gain, 2*n, fluctuation)
	}
	return ""
}
