package measure

import (
	"cmp"
	"math"
	"slices"
)

// Successive halving (Jamieson and Talwalkar 2016) keeps a quarter of the candidates in each round,
// until only a few finalists are left for full runs.
const (
	halvingReductionFactor = 4
	numFinalists           = 3
	maxFinalistRepetitions = 5 // limit on the repetitions of each finalist
)

// candidateScore is the result of one simulation of a candidate.
type candidateScore struct {
	secondsToTarget float64 // time to reach the target; infinite if it was not reached
	metricValue     float64 // final value of the metric, signed so that larger is better
	costInFullRuns  float64 // simulated time, as a fraction of a full run
}

// unknownMetricValue and divergedMetricValue are sentinels for candidateScore.metricValue. A run
// that diverged ranks below a run that was too short to be evaluated.
const unknownMetricValue = -math.MaxFloat64

var divergedMetricValue = math.Inf(-1)

// compare orders scores from best to worst.
func (s candidateScore) compare(other candidateScore) int {
	return cmp.Or(cmp.Compare(s.secondsToTarget, other.secondsToTarget), cmp.Compare(other.metricValue, s.metricValue))
}

// scoreFunc simulates each candidate once per random draw, for the given fraction of a full run. It
// returns the scores, indexed by draw and candidate.
type scoreFunc func(candidates, draws []int, length float64) ([][]candidateScore, error)

// MinBudget returns the minimum budget for n candidates, in full runs: one to find the target,
// one for each finalist and for the first candidate, and a twentieth for every candidate.
func MinBudget(n int) float64 { return 1 + numFinalists + 1 + float64(n)/20 }

// numSurvivors returns how many of n candidates survive a round.
func numSurvivors(n int) int {
	return max(numFinalists, (n+halvingReductionFactor-1)/halvingReductionFactor)
}

// successiveHalving searches for the best of n candidates. The simulations cost at most
// budget full runs, unless they must be longer to produce an evaluation. Each round uses a new
// random draw and longer simulations. Candidate 0 is always a finalist. The results are the
// finalists and the number of draws of each; after an error, the candidates that remained.
func successiveHalving(n int, budget float64, run scoreFunc) (survivors []int, draws int, err error) {
	for i := range n {
		survivors = append(survivors, i)
	}
	draw := 0       // ends as the first draw of the finalists
	minLength := 0. // shortest run length that can produce an evaluation
	for ; len(survivors) > numFinalists; draw++ {
		rounds := 0.
		for n := len(survivors); n > numFinalists; n = numSurvivors(n) {
			rounds++
		}
		length := min(1, max(minLength, (budget-numFinalists-1)/rounds/float64(len(survivors))))
		scores, err := run(survivors, []int{draw}, length)
		if err != nil {
			return survivors, 0, err
		}
		budget -= totalCost(scores)
		order := make([]int, len(survivors))
		for i := range order {
			order[i] = i
		}
		slices.SortStableFunc(order, func(a, b int) int { return scores[0][a].compare(scores[0][b]) })
		best := make([]int, numSurvivors(len(survivors)))
		minLength = length
		if scores[0][order[len(best)-1]].metricValue == unknownMetricValue && length < 1 {
			minLength *= 2
			continue
		}
		for i := range best {
			best[i] = survivors[order[i]]
		}
		survivors = best
	}
	if !slices.Contains(survivors, 0) {
		survivors = append(survivors, 0)
	}
	scores, err := run(survivors, []int{draw}, 1)
	if err != nil {
		return survivors, 0, err
	}
	var extraDraws []int
	drawCost := totalCost(scores)
	for spent := 2 * drawCost; spent <= budget && len(extraDraws) < maxFinalistRepetitions-1; spent += drawCost {
		extraDraws = append(extraDraws, draw+1+len(extraDraws))
	}
	if len(extraDraws) > 0 {
		_, err = run(survivors, extraDraws, 1)
	}
	if err != nil {
		return survivors, 1, err
	}
	return survivors, 1 + len(extraDraws), nil
}

// totalCost returns the total cost of the simulations, in full runs.
func totalCost(scores [][]candidateScore) (sum float64) {
	for _, s := range slices.Concat(scores...) {
		sum += s.costInFullRuns
	}
	return sum
}
