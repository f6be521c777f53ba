package replica

import (
	"math/rand/v2"
	"slices"
	"testing"

	"weir/fleet"
)

// playRounds returns the steps of a client's rounds, from a probe on, and their seconds. The reference
// client takes referenceSeconds for its 30 steps.
func playRounds(areReal bool, referenceSeconds float64, measure func(round, steps int) float64) (steps []int, seconds []float64) {
	s := Speeds{Rule: fleet.StepRule{Steps: 30}, Reference: referenceSeconds * 1e9 / 30, AreReal: areReal}
	for round, next := 0, s.Rule.CountProbeSteps(); round < 100; round++ {
		steps, seconds = append(steps, next), append(seconds, measure(round, next))
		s.recordRound(0, next, int64(seconds[round]*1e9))
		next = s.CountSteps(0)
	}
	return steps, seconds
}

// A step takes 10 ms, and every round a further second.
func TestAStallDoesNotHoldAClientAtFewSteps(t *testing.T) {
	for _, stalls := range [][]int{{0}, {10}, {0, 2}, {10, 12, 13}} {
		for _, stall := range []float64{3, 15, 300} {
			measure := func(round, steps int) float64 {
				if slices.Contains(stalls, round) {
					return stall + 1 + 0.01*float64(steps)
				}
				return 1 + 0.01*float64(steps)
			}
			recovered := slices.Max(stalls) + 7
			if steps, _ := playRounds(true, 1.3, measure); slices.Min(steps[recovered:]) < 29 {
				t.Errorf("stalls of %g s in the rounds %v: %v", stall, stalls, steps)
			}
			if steps, _ := playRounds(false, 1.3, measure); stall > 3 && steps[recovered] > 2 {
				t.Errorf("a run of 0.7.0 has changed its steps: %v", steps)
			}
		}
	}
}

// Trials must not make a run wait for a machine that is slow in its steps.
func TestTrialsCostASlowClientLittle(t *testing.T) {
	for _, slowness := range []float64{1, 1.5, 2, 4, 8, 16, 25, 60} {
		for _, fixed := range []float64{0, 5} {
			for _, noise := range []float64{0, 0.1} {
				sumSeconds := func(areReal bool) (total float64) {
					random := rand.New(rand.NewPCG(1, 2))
					_, seconds := playRounds(areReal, 30+fixed, func(_, steps int) float64 {
						return (fixed + slowness*float64(steps)) * (1 + noise*(2*random.Float64()-1))
					})
					for _, s := range seconds {
						total += max(s, 30+fixed)
					}
					return total
				}
				if ratio := sumSeconds(true) / sumSeconds(false); ratio > 1.05 {
					t.Errorf("slowness %g, fixed cost %g, noise %g: the run takes %.3g times as long", slowness, fixed, noise, ratio)
				}
			}
		}
	}
}
