package report

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"weir/internal/ending"
)

// winningMargin describes how far the best config is ahead of the runner-up.
type winningMargin struct {
	bestLabel  string
	runnerUp   string   // label of the second-best config
	difference Estimate // difference in the metric, positive if the best config is better
	isResolved bool     // the lead exceeds what the versions without an evaluation could change
	dissent    []string // the other measures by which another config is ahead
	isByTime   bool     // difference is in seconds to the target; see computeLeadByTime
}

// studentTQuantiles holds the 97.5% quantiles of Student's t distribution for 1, 2, ... degrees of
// freedom. A difference of fewer standard errors is not significant.
var studentTQuantiles = []float64{12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26}

// isInsignificant reports whether the difference fails a t-test: other seeds could well reverse its
// sign.
func (e Estimate) isInsignificant() bool {
	return e.N > 1 && !(e.Mean > studentTQuantiles[min(e.N-1, len(studentTQuantiles))-1]*e.Error)
}

// computeLeadOverRunnerUp computes the margin of the best config over the runner-up. Runs are
// paired by seed, since runs with the same seed have the same data and the same machines.
func (c *Comparison) computeLeadOverRunnerUp(runs []loadedRun) *winningMargin {
	if !c.sameProblem || c.allWaterFillingGames || c.Metric == "" {
		return nil
	}
	if slices.ContainsFunc(c.Runs, func(r ComparedRun) bool { return r.StoppedBy == ending.Target }) {
		return c.computeLeadByTime()
	}
	if c.listUnrankedPools() != nil {
		return nil
	}
	sign := 1.0
	if runs[0].Summary.LargerIsBetter(c.Metric) {
		sign = -1
	}
	l, best := c.measureLead("tail_mean", sign, func(r *ComparedRun) boundedValue { return r.tailMean })
	if l != nil {
		l.dissent = c.listDissentingMeasures(best, sign)
	}
	return l
}

// computeLeadByTime is computeLeadOverRunnerUp for runs that stop at their target. They all end near it,
// so their tail means say nothing.
func (c *Comparison) computeLeadByTime() *winningMargin {
	l, _ := c.measureLead("seconds_to_target", 1, func(r *ComparedRun) boundedValue { return r.secondsToTarget })
	if l != nil {
		l.isByTime, l.isResolved = true, l.isResolved && c.describeRarelyEvaluatedRuns() == ""
	}
	return l
}

// measureLead compares the two pools in which sign times a statistic is lowest. It also returns the better one.
func (c *Comparison) measureLead(key string, sign float64, of func(*ComparedRun) boundedValue) (*winningMargin, int) {
	best, next, found := c.findTwoLowest(func(p Pool) float64 { return sign * p.rankingValue(key) })
	if !found {
		return nil, 0
	}
	a, b := c.Pools[best], c.Pools[next]
	var by []float64
	for _, i := range a.Runs {
		if j := c.findRunWithSameSeed(b, i); c.Runs[i].Seed == c.Runs[j].Seed {
			by = append(by, sign*(of(&c.Runs[j]).value-of(&c.Runs[i]).value))
		}
	}
	l := &winningMargin{bestLabel: a.Label, runnerUp: b.Label, difference: NewEstimate(by)}
	if by == nil { // the pools share no seed, so compare them unpaired
		x, y := a.Figures[key], b.Figures[key]
		l.difference = Estimate{Mean: sign * (y.Mean - x.Mean), Error: math.Hypot(x.Error, y.Error), N: min(x.N, y.N), Of: min(x.N, y.N)}
	}
	averageBound := func(p Pool, pick func(x, y float64) float64) (mean float64) {
		for _, i := range p.Runs {
			v := of(&c.Runs[i])
			mean += pick(sign*v.low, sign*v.high) / float64(len(p.Runs))
		}
		return mean
	}
	l.isResolved = !slices.ContainsFunc(c.Pools, func(p Pool) bool {
		return p.Label != a.Label && averageBound(p, math.Min) <= averageBound(a, math.Max)
	})
	return l, best
}

// describeDoubt says why the lead names no winner, or returns "" if it does.
func (l *winningMargin) describeDoubt() string {
	switch {
	case l.difference.N < 2:
		return "one seed is not enough to rule out chance"
	case l.difference.isInsignificant():
		return "the difference is not statistically significant; run more seeds"
	case !l.isResolved:
		return "the evaluations are too far apart to tell; lower evaluate.every"
	}
	return ""
}

// listUnrankedPools returns the pools with a run that ended well, but has no tail mean.
func (c *Comparison) listUnrankedPools() (all []int) {
	for i, p := range c.Pools {
		if slices.ContainsFunc(p.Runs, func(run int) bool {
			r := &c.Runs[run]
			return math.IsNaN(r.tailMean.value) && r.Metrics[c.Metric].Evaluations > 0 && !hasEndedEarly(r.StoppedBy)
		}) {
			all = append(all, i)
		}
	}
	return all
}

// findTwoLowest returns the pool with the lowest value, unless that is tied, and the next one.
func (c *Comparison) findTwoLowest(value func(Pool) float64) (best, next int, found bool) {
	lowest := c.groupsWithLowestValue(value)
	if len(lowest) != 1 {
		return 0, 0, false
	}
	others := c.groupsWithLowestValue(func(p Pool) float64 {
		if p.Label == c.Pools[lowest[0]].Label {
			return math.NaN()
		}
		return value(p)
	})
	if others == nil {
		return 0, 0, false
	}
	return lowest[0], others[0], true
}

// rankingValue returns the mean of a statistic, or NaN if a run lacks it: the runs that did not diverge
// are no fair sample.
func (p Pool) rankingValue(key string) float64 {
	if e := p.Figures[key]; e.N == e.Of {
		return e.Mean
	}
	return math.NaN()
}

// listDissentingMeasures returns a sentence for each measure by which the winner is not first. sign is
// -1 if larger values of the metric are better.
func (c *Comparison) listDissentingMeasures(winner int, sign float64) (all []string) {
	peak := c.groupsWithLowestValue(func(p Pool) float64 { return sign * p.rankingValue("best") })
	if peak != nil && !slices.Contains(peak, winner) {
		all = append(all, "By the best single evaluation, "+c.Pools[peak[0]].Label+" is ahead.")
	}
	fastest := c.groupsWithLowestValue(func(p Pool) float64 { return p.rankingValue("seconds_to_target") })
	if fastest != nil && !slices.Contains(fastest, winner) && c.describeRarelyEvaluatedRuns() == "" {
		all = append(all, "By the time to the target, "+c.Pools[fastest[0]].Label+" is ahead.")
	}
	return all
}

// describeLeadOverRunnerUp says how much better the best config is than the runner-up, and whether
// the difference is significant. It returns "" if no single config is best.
func (c Comparison) describeLeadOverRunnerUp() string {
	if l := c.leadOverRunnerUp; l != nil {
		return c.describeLead(l)
	}
	if unranked := c.listUnrankedPools(); unranked != nil && len(c.Pools) > 1 && c.sameProblem && !c.allWaterFillingGames {
		return fmt.Sprintf("No winner: the evaluations of %s do not cover %s; lower evaluate.every.",
			c.joinLabels(unranked), c.Tail.describe(c.clock))
	}
	return ""
}

func (c Comparison) describeLead(l *winningMargin) string {
	seeds := plural(uint64(l.difference.N), "seed")
	margin := fmt.Sprintf("%s in the mean %s over %s (%s)", l.difference, metricLabel(c.Metric), c.Tail.describe(c.clock), seeds)
	text := fmt.Sprintf("%s is better than %s by %s.", l.bestLabel, l.runnerUp, margin)
	if l.isByTime {
		margin = fmt.Sprintf("%s s to the target (%s)", l.difference, seeds)
		text = fmt.Sprintf("%s reaches the target %s s sooner than %s (%s).", l.bestLabel, l.difference, l.runnerUp, seeds)
	}
	if doubt := l.describeDoubt(); doubt != "" {
		text = fmt.Sprintf("No winner: %s leads %s by %s, but %s.", l.bestLabel, l.runnerUp, margin, doubt)
	}
	return strings.Join(append([]string{text}, l.dissent...), " ")
}
