package fleet

import (
	"cmp"
	"math"
	"slices"
)

// maxMedianRounds is how many median rounds a shortened round may last. Sites that are only a little
// slower than the median therefore keep all their steps.
const maxMedianRounds = 1.5

// probesPerRound is the ratio of a round's steps to those of a probe: see CountProbeSteps.
const probesPerRound = 8

// StepRule gives a client fewer local steps if it is slower than a reference speed. The zero value
// leaves every round as it is configured. See docs/local-training.md#steps-by-speed.
type StepRule struct {
	Steps int // of a client that has the reference speed, or is faster
	// ShortensSlowRounds takes the reference from the median client, and not from the fastest.
	ShortensSlowRounds bool
}

// FindReference returns the longest time with which a client still takes all steps, given each
// client's time for the same work. It may sort times, which must not be empty.
func (r StepRule) FindReference(times []float64) float64 {
	if !r.ShortensSlowRounds {
		return slices.Min(times)
	}
	slices.Sort(times)
	return maxMedianRounds * (times[(len(times)-1)/2] + times[len(times)/2]) / 2
}

// CountSteps returns the steps of a client with the time own.
func (r StepRule) CountSteps(reference, own float64) int {
	if own <= reference {
		return r.Steps
	}
	return StepsBySpeed(r.Steps, reference, own)
}

// CountProbeSteps returns the steps of a round that measures a client's speed. With all steps, a machine
// that is eight times slower than the others would make the first round last eight.
func (r StepRule) CountProbeSteps() int { return (r.Steps + probesPerRound - 1) / probesPerRound }

// ScaleUpdate returns the factor for the update of a round with the given steps. The noise in a sum
// of steps grows with the root of their number, so a shortened round gets the noise of a whole one.
func (r StepRule) ScaleUpdate(steps int) float64 {
	if !r.ShortensSlowRounds || steps <= 0 || steps >= r.Steps {
		return 1
	}
	return math.Sqrt(float64(r.Steps) / float64(steps))
}

// StepsBySpeed returns a client's number of local steps, given its own time and the fastest
// client's time for the same work. The fastest client does all steps.
func StepsBySpeed(steps int, fastest, own float64) int {
	return min(steps, max(1, int(float64(steps)*fastest/own))) // multiply first, so that a third of 3 steps is exactly 1
}

// assignStepsBySpeed gives each client the steps that the rule allows at its typical speed.
func (f *Fleet) assignStepsBySpeed(rule StepRule) {
	if rule.Steps == 0 {
		return
	}
	times := make([]float64, len(f.computeTimes))
	for i, t := range f.computeTimes {
		times[i] = float64(t)
	}
	reference := rule.FindReference(times)
	f.localSteps = make([]int, len(f.computeTimes))
	for i, t := range f.computeTimes {
		f.localSteps[i] = StepsBySpeed(rule.Steps, reference, float64(t))
		f.computeTimes[i] = max(1, int64(float64(t)*float64(f.localSteps[i])/float64(rule.Steps)))
	}
}

// StepTime returns a client's typical time for a step, under a StepRule.
func (f *Fleet) StepTime(client uint32) int64 {
	return f.computeTimes[client] / int64(f.localSteps[client])
}

// ComputeSteps is Compute for a round with the given steps, which may differ from those at the client's
// typical speed. With 0 steps the round is as configured.
func (f *Fleet) ComputeSteps(client uint32, seq uint64, steps int) int64 {
	typical := cmp.Or(f.Steps(client), f.fullSteps)
	if steps == 0 || steps == typical {
		return f.Compute(client, seq)
	}
	return max(1, int64(float64(f.Compute(client, seq))*float64(steps)/float64(typical)))
}
