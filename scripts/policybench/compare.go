package main

import (
	"fmt"
	"slices"
)

// policyScore is a policy's result in one environment, in accuracy points, averaged over the draws.
type policyScore struct {
	meanAccuracy, accuracyDrop, trialCount float64
	divergedRuns, tooLarge                 int
}

// results holds the scores by environment and policy.
type results struct {
	policies []string // in order of their first run
	scores   map[int]map[string]policyScore
}

func summarise(lines []Line) results {
	r, fedavg := results{scores: map[int]map[string]policyScore{}}, map[trial][]float64{}
	for _, l := range lines {
		if l.Policy == "fedavg" {
			fedavg[trial{envID: l.ID, repetition: l.Draw}] = l.Curve
		}
	}
	for _, l := range lines {
		if r.scores[l.ID] == nil {
			r.scores[l.ID] = map[string]policyScore{}
		}
		if !slices.Contains(r.policies, l.Policy) {
			r.policies = append(r.policies, l.Policy)
		}
		s := r.scores[l.ID][l.Policy]
		s.trialCount++
		s.meanAccuracy += (100*l.Mean - s.meanAccuracy) / s.trialCount
		if other := fedavg[trial{envID: l.ID, repetition: l.Draw}]; other != nil {
			s.accuracyDrop += (maxAccuracyDrop(l.Curve, other) - s.accuracyDrop) / s.trialCount
		}
		if s.tooLarge += l.TooLarge; l.Diverged {
			s.divergedRuns++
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

// leadOverBestBaseline returns a policy's lead over the best other baseline, and whether all of
// them have run.
func leadOverBestBaseline(scores map[string]policyScore, policy string, baselines []string) (gap float64, known bool) {
	best := 0.
	for _, b := range baselines {
		if scores[b].trialCount == 0 {
			return 0, false
		}
		if b != policy {
			best = max(best, scores[b].meanAccuracy)
		}
	}
	return scores[policy].meanAccuracy - best, scores[policy].trialCount > 0
}

// collectLeads returns a policy's lead over the best other baseline in each environment.
func (r results) collectLeads(policy string, baselines []string) (leads []float64) {
	for _, scores := range r.scores {
		if lead, known := leadOverBestBaseline(scores, policy, baselines); known {
			leads = append(leads, lead)
		}
	}
	return leads
}

func printScratchComparison(lines []Line) {
	summarise(lines).printComparison("plain", untunedBaselines)
	summarise(lines).printComparison("plain or tuned", allBaselines)
}

// printWarmComparison prints each policy's mean lead after 3, 5 and 10 rounds.
func printWarmComparison(lines []Line) {
	unequal := slices.DeleteFunc(slices.Clone(lines), func(l Line) bool {
		return l.Clients == 1 || l.Speed == "kind: fixed" || l.Speed == "kind: uniform, spread: 0.03"
	})
	printLeadsByRound("the better of fedavg and fedbuff", lines, []string{"fedavg", "fedbuff"})
	printLeadsByRound("fedavg, with unequal speeds", unequal, []string{"fedavg"})
}

func printLeadsByRound(title string, lines []Line, baselines []string) {
	fmt.Printf("Accuracy points relative to %s: mean (worst)\n", title)
	fmt.Printf("%-16s %5s %15s %15s %15s\n", "policy", "envs", "3 rounds", "5 rounds", "10 rounds")
	for _, name := range summarise(lines).policies {
		var leads []float64
		row := ""
		for _, rounds := range []int{3, 5, warmRounds} {
			scored := slices.Clone(lines)
			for i, l := range scored {
				scored[i].Mean = l.Curve[rounds*accuracyCurvePoints/warmRounds]
			}
			if leads = summarise(scored).collectLeads(name, baselines); len(leads) > 0 {
				row += fmt.Sprintf(" %+7.2f (%5.1f)", mean(leads), slices.Min(leads))
			}
		}
		if len(leads) > 0 && !slices.Equal(baselines, []string{name}) {
			fmt.Printf("%-16s %5d%s\n", name, len(leads), row)
		}
	}
}

// printDropComparison prints by how much each run's largest drop exceeds that of FedAvg.
func printDropComparison(lines []Line) {
	fedavg := map[trial]Line{}
	for _, l := range lines {
		if l.Policy == "fedavg" {
			fedavg[trial{envID: l.ID, repetition: l.Draw}] = l
		}
	}
	fmt.Println("Largest drop below the best accuracy so far, minus that of fedavg, in points")
	fmt.Printf("%-16s %5s %6s %6s %8s %9s\n", "policy", "runs", "mean", "worst", "over 10", "accuracy")
	for _, name := range summarise(lines).policies {
		var excess, leads []float64
		for _, l := range lines {
			if other, known := fedavg[trial{envID: l.ID, repetition: l.Draw}]; known && l.Policy == name {
				excess, leads = append(excess, 100*(l.MaxDrop-other.MaxDrop)), append(leads, 100*(l.Mean-other.Mean))
			}
		}
		if len(excess) > 0 && name != "fedavg" {
			fmt.Printf("%-16s %5d %+6.2f %6.1f %7.1f%% %+9.2f\n", name, len(excess), mean(excess), slices.Max(excess),
				100-percentBelow(excess, 10), mean(leads))
		}
	}
}

// printComparison prints how each policy compares with the best of the baselines.
func (r results) printComparison(title string, baselines []string) {
	fmt.Printf("Accuracy points relative to the best other %s baseline\n", title)
	fmt.Printf("%-16s %5s %6s %9s %9s %6s %9s %9s %8s\n",
		"policy", "envs", "mean", "within 1", "behind 5", "worst", "falls 10", "diverged", "refused")
	for _, name := range r.policies {
		var gaps, falls []float64
		sum, diverged, tooLarge := 0., 0, 0
		for _, scores := range r.scores {
			if gap, known := leadOverBestBaseline(scores, name, baselines); known {
				s := scores[name]
				gaps, falls = append(gaps, gap), append(falls, -s.accuracyDrop)
				sum, diverged, tooLarge = sum+gap, diverged+s.divergedRuns, tooLarge+s.tooLarge
			}
		}
		if len(gaps) == 0 {
			continue
		}
		fmt.Printf("%-16s %5d %+6.2f %8.1f%% %8.1f%% %6.1f %8.1f%% %9d %8d\n", name, len(gaps), sum/float64(len(gaps)),
			100-percentBelow(gaps, -1), percentBelow(gaps, -5), slices.Min(gaps), percentBelow(falls, -10), diverged, tooLarge)
	}
}

func mean(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}

func percentBelow(values []float64, limit float64) (percent float64) {
	for _, v := range values {
		if v < limit {
			percent++
		}
	}
	return 100 * percent / float64(len(values))
}
