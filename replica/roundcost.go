package replica

import "math"

const (
	// A trial is a round with trialGrowth times the steps of the round before. Rounds that differ less
	// do not tell a fixed cost from noise.
	trialGrowth = 1.5
	// maxGrowth limits the steps that an estimated fixed cost adds from one round to the next, so that a
	// wrong estimate at most doubles one round.
	maxGrowth = 2
	// A round has stalled if it takes stallRatio times as long as the round before would allow.
	stallRatio = 1.5
	// A client is slow in its steps if these keep minSlowRatio of their average time in a trial.
	minSlowRatio = 0.8
	// maxTrialInterval is the number of rounds between two trials of a client that is slow in its steps.
	maxTrialInterval = 32
)

// RoundCost separates a client's fixed cost of a round, such as saving its state, from its time for a
// step. The average over a short round makes the steps look slow, and so would keep the rounds short.
// See docs/local-training.md#steps-by-speed.
type RoundCost struct {
	Steps       int     // of the newest round
	Nanos       float64 // the training time of that round
	FixedNanos  float64 // the estimated part of a round's time that does not depend on its steps
	TrialPeriod int     // rounds from one trial to the next; it doubles with each
	TrialWait   int     // rounds until the next trial
}

// recordRound fits the fixed cost to the newest two rounds, if the second has more steps. Fewer steps
// usually follow a slow round, which says nothing about the cost.
func (c *RoundCost) recordRound(steps int, nanos float64) {
	last := *c
	c.Steps, c.Nanos, c.TrialWait = steps, nanos, max(0, c.TrialWait-1)
	if last.Steps == 0 {
		return
	}
	growth := float64(steps) / float64(last.Steps)
	if nanos > stallRatio*last.Nanos*max(1, growth) {
		c.TrialPeriod, c.TrialWait = 0, 0
		return
	}
	if growth <= 1 {
		return
	}
	fixed := max(0, last.Nanos-max(0, nanos-last.Nanos)/(growth-1))
	if growth < trialGrowth {
		c.FixedNanos = min(c.FixedNanos, fixed)
		return
	}
	c.FixedNanos, c.TrialPeriod = fixed, min(maxTrialInterval, max(1, 2*c.TrialPeriod))
	if nanos >= minSlowRatio*growth*last.Nanos {
		c.TrialPeriod = maxTrialInterval
	}
	c.TrialWait = c.TrialPeriod
}

// countSteps returns the steps that the client should try in a round of the given length, or 0 if its
// newest round has left no time.
func (c *RoundCost) countSteps(roundNanos float64) int {
	if c.Nanos >= roundNanos {
		return 0
	}
	growth := float64(maxGrowth)
	if c.Nanos > c.FixedNanos {
		growth = min(growth, (roundNanos-c.FixedNanos)/(c.Nanos-c.FixedNanos))
	}
	steps := int(growth * float64(c.Steps))
	if c.TrialWait == 0 {
		return max(steps, int(math.Ceil(trialGrowth*float64(c.Steps))))
	}
	return steps
}
