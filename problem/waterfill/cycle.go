package waterfill

import (
	"context"
	"math"
	"slices"
)

// cycleDetector detects limit cycles by Brent's method: it compares the powers with a saved copy,
// which it refreshes whenever the number of iterations has doubled.
type cycleDetector struct {
	savedPowers                       []float64
	savedIteration, nextSaveIteration int
}

const (
	cycleMatchTolerance = 1e-12 // powers are equal if they differ by less than this fraction of the largest
	minCycleResidual    = 1e-6  // a residual below this is slow convergence, not a cycle
)

// observe records a step. It returns the cycle length if the saved powers have recurred, else 0.
func (r *cycleDetector) observe(step Step) int {
	scale := slices.Max(step.Power)
	if r.savedPowers != nil && step.Residual > minCycleResidual &&
		largestDifference(r.savedPowers, step.Power) <= cycleMatchTolerance*scale {
		return step.Iteration - r.savedIteration
	}
	if step.Iteration >= r.nextSaveIteration {
		r.savedPowers = append(r.savedPowers[:0], step.Power...)
		r.savedIteration, r.nextSaveIteration = step.Iteration, 2*max(step.Iteration, 1)
	}
	return 0
}

func largestDifference(a, b []float64) float64 {
	largest := 0.0
	for i, v := range a {
		largest = max(largest, math.Abs(v-b[i]))
	}
	return largest
}

const (
	minRelaxationFactor      = 1. / 64
	relaxationBisectionSteps = 5
)

// LargestRelaxation searches for the largest relaxation with which a game converges, after it has
// not converged with opt.Relax. It halves the relaxation until the game converges, and then
// bisects. The result is 0 if nothing down to 1/64 converges. onAttempt is called before each
// attempt, and may be nil.
func LargestRelaxation(ctx context.Context, g *Game, opt Options, onAttempt func(relax float64)) (float64, error) {
	opt.Observe = nil
	converges := func(relax float64) (bool, error) {
		if onAttempt != nil {
			onAttempt(relax)
		}
		opt.Relax = relax
		result, err := Solve(ctx, g, opt)
		return err == nil && result.Converged, err
	}
	bad, good := opt.Relax, opt.Relax/2
	for ; good >= minRelaxationFactor; bad, good = good, good/2 {
		if ok, err := converges(good); err != nil {
			return 0, err
		} else if ok {
			break
		}
	}
	if good < minRelaxationFactor {
		return 0, nil
	}
	for range relaxationBisectionSteps {
		middle := (good + bad) / 2
		ok, err := converges(middle)
		switch {
		case err != nil:
			return 0, err
		case ok:
			good = middle
		default:
			bad = middle
		}
	}
	return good, nil
}
