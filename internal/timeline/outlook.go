package timeline

import (
	"cmp"

	"weir/problem"
)

// speedDecay is the weight that the earlier rounds keep in Speed.Nanos. A short round measures the time of a step only roughly.
const speedDecay = 0.7

// Speed is how fast the run advances on the timeline, without validations.
type Speed struct {
	Nanos float64 // of a step of the fastest machine
	// Steps is how far the newest plan advances in that time. The plan's gain is a moving average already, which rises from 1
	// during the first rounds, so a second average would only add to its lag.
	Steps float64
}

// record adds the plan of a round. stepNanos is the fastest machine's time for a step.
func (s *Speed) record(machines []machine, steps []int, span uint64, stepNanos float64) {
	training, cost := measurePlan(machines, steps)
	s.Nanos = float64(speedDecay*cmp.Or(s.Nanos, stepNanos)) + float64((1-speedDecay)*stepNanos)
	s.Steps = float64(span) / max(1, training+cost)
}

// FindStepSeconds returns the time for one step of the timeline, or 0 before a round was planned.
func (s Speed) FindStepSeconds() float64 { return s.Nanos / 1e9 / cmp.Or(s.Steps, 1) }

// CountBoundaries returns how many boundaries follow a position. Of several intervals, only the shortest counts.
func CountBoundaries(t problem.Timeline, position uint64) uint64 {
	if position >= t.Steps {
		return 0
	}
	shortest := t.Steps
	for _, interval := range append([]uint64{t.Epoch, t.InEpoch}, t.Intervals...) {
		if interval > 0 {
			shortest = min(shortest, interval)
		}
	}
	return (t.Steps-1)/shortest - position/shortest + 1
}
