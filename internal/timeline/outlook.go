package timeline

import "weir/problem"

// Speed is how fast the newest plan advances on the timeline, without validations. The plan's gain is a moving average already,
// which rises from 1 during the first rounds, so an average of the plans would only add to its lag.
type Speed struct{ Nanos, Steps float64 }

// record takes the planned time of a round.
func (s *Speed) record(nanos float64, span uint64) { *s = Speed{nanos, float64(span)} }

// FindStepSeconds returns the time for one step of the timeline, or 0 before a round was planned.
func (s Speed) FindStepSeconds() float64 { return s.Nanos / 1e9 / max(1, s.Steps) }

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
