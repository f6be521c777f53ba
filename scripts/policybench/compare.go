package main

import (
	"fmt"
	"slices"
)

// score is a policy's result in one environment, in accuracy points, averaged over the draws.
type score struct {
	mean, fall, draws  float64
	diverged, tooLarge int
}

// results holds the scores by environment and policy.
type results struct {
	policies []string // in order of their first run
	scores   map[int]map[string]score
}

func summarise(lines []Line) results {
	r, fedavg := results{scores: map[int]map[string]score{}}, map[trial][]float64{}
	for _, l := range lines {
		if l.Policy == "fedavg" {
			fedavg[trial{env: l.ID, draw: l.Draw}] = l.Curve
		}
	}
	for _, l := range lines {
		if r.scores[l.ID] == nil {
			r.scores[l.ID] = map[string]score{}
		}
		if !slices.Contains(r.policies, l.Policy) {
			r.policies = append(r.policies, l.Policy)
		}
		s := r.scores[l.ID][l.Policy]
		s.draws++
		s.mean += (100*l.Mean - s.mean) / s.draws
		if other := fedavg[trial{env: l.ID, draw: l.Draw}]; other != nil {
			s.fall += (maxAccuracyDrop(l.Curve, other) - s.fall) / s.draws
		}
		if s.tooLarge += l.TooLarge; l.Diverged {
			s.diverged++
		}
		r.scores[l.ID][l.Policy] = s
	}
	return r
}

// maxAccuracyDrop returns the largest number of points by which an accuracy curve is below both its
// own best so far and FedAvg at the same time: what a user loses by not choosing FedAvg.
func maxAccuracyDrop(c, fedavg []float64) (worst float64) {
	best := 0.
	for i, a := range c {
		best = max(best, a)
		worst = max(worst, min(best, fedavg[i])-a)
	}
	return 100 * worst
}

// findGap returns a policy's lead over the best other baseline, and whether all of them have run.
func findGap(scores map[string]score, policy string, baselines []string) (gap float64, known bool) {
	best := 0.
	for _, b := range baselines {
		if scores[b].draws == 0 {
			return 0, false
		}
		if b != policy {
			best = max(best, scores[b].mean)
		}
	}
	return scores[policy].mean - best, scores[policy].draws > 0
}

// printComparison prints how each policy compares with the best of the baselines. It returns the
// percentage of environments in which the policy named own is more than 5 points worse.
func (r results) printComparison(title string, baselines []string, own string) (lost float64) {
	fmt.Printf("Accuracy points relative to the best other %s baseline\n", title)
	fmt.Printf("%-16s %5s %6s %9s %9s %6s %9s %9s %8s\n",
		"policy", "envs", "mean", "within 1", "behind 5", "worst", "falls 10", "diverged", "refused")
	for _, name := range r.policies {
		var gaps, falls []float64
		sum, diverged, tooLarge := 0., 0, 0
		for _, scores := range r.scores {
			if gap, known := findGap(scores, name, baselines); known {
				s := scores[name]
				gaps, falls = append(gaps, gap), append(falls, -s.fall)
				sum, diverged, tooLarge = sum+gap, diverged+s.diverged, tooLarge+s.tooLarge
			}
		}
		if len(gaps) == 0 {
			continue
		}
		fmt.Printf("%-16s %5d %+6.2f %8.1f%% %8.1f%% %6.1f %8.1f%% %9d %8d\n", name, len(gaps), sum/float64(len(gaps)),
			100-percentBelow(gaps, -1), percentBelow(gaps, -5), slices.Min(gaps), percentBelow(falls, -10), diverged, tooLarge)
		if name == own {
			lost = percentBelow(gaps, -5)
		}
	}
	return lost
}

func percentBelow(values []float64, limit float64) (percent float64) {
	for _, v := range values {
		if v < limit {
			percent++
		}
	}
	return 100 * percent / float64(len(values))
}
