package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"weir/problem"
	"weir/problem/program"
	"weir/record"
)

// Some plans run wards as a prepared script, with the window and the overlap of weir run.

var wardTimeline = problem.Timeline{Steps: 240, Epoch: 80}

const startMetric = "start_position" // of a round, on the timeline

// ScriptConfig lets package config take wards for a prepared script.
func (p wards) ScriptConfig() program.Config {
	return program.Config{Prepared: p.IsScript, Asynchronous: p.IsScript, Isolate: p.IsScript}
}

// takeScriptSteps returns the time and the report of a script's round. Now and then a round stalls, and so misses its window.
func takeScriptSteps(r problem.Round) (time.Duration, problem.Report) {
	step := time.Duration(20+5*r.Client) * time.Millisecond
	pause := 2 * step
	if rand.New(rand.NewPCG(r.Seed, 1)).IntN(12) == 0 {
		pause = 50 * step
	}
	metrics := problem.Metrics{
		{Name: problem.EndMetric, Value: float64(r.Budget.Spent + r.Budget.Span)},
		{Name: problem.StepSecondsMetric, Value: step.Seconds()},
		{Name: startMetric, Value: float64(r.Budget.Spent)},
	}
	return pause + time.Duration(r.Steps)*step, problem.Report{Loss: 1, Steps: r.Steps, Samples: r.Steps, Metrics: metrics}
}

// drawScript has a random stream of its own, so that the other seeds keep their plans.
func (p *swarmPlan) drawScript(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 133))
	if r.IntN(8) != 0 {
		return
	}
	p.Sets = []string{
		"problem={kind: wards, is_script: true}", "clients.count=6", "stop.versions=1000", "outer.kind=gain", fmt.Sprint("seed=", seed),
		"clients.speed={kind: listed, unit: 20s, times: [1, 1, 1.5, 1.5, 2, 2]}", // for config.PreparedRoundSteps
		"clients.link.latency=" + pick(r, "0s", "30ms", "30ms", "100ms"),
	}
	p.WrongGroups, p.Typo, p.TypoVersion = false, "", 0
	p.addIfValid(pick(r, nil, []string{"compress={kind: topk, density: 0.5, values: int2, feedback: ec}"})...)
}

// checkRoundsAdvance checks that each of a client's rounds begins after its previous one, and passes no boundary. The order
// within a version says nothing, since a late update belongs to an earlier round.
func checkRoundsAdvance(updates []record.UpdateRow) error {
	previousEnds := map[int]float64{}
	for _, u := range updates {
		if u.Reported == nil || u.Version == 0 {
			continue
		}
		start, _ := u.Reported.Get(startMetric)
		end, _ := u.Reported.Get(problem.EndMetric)
		if start < previousEnds[u.Client] || end < start || uint64(end) > wardTimeline.FindBoundary(uint64(start)) {
			return fmt.Errorf("timeline: round %d of client %d goes from step %v to %v, after one that ended at %v",
				u.Seq, u.Client, start, end, previousEnds[u.Client])
		}
		previousEnds[u.Client] = end
	}
	return nil
}

// checkTimeline checks that a script's run never moves back, and that its versions pass none of its boundaries.
func (s *swarmLab) checkTimeline(r *record.Loaded) error {
	if !s.cfg.Problem.IsPrepared() {
		return nil
	}
	if err := checkRoundsAdvance(r.Updates); err != nil {
		return err
	}
	steps := r.LocateVersions()
	var limit uint64
	for version := uint64(1); version <= r.Summary.Versions; version++ {
		if limit = wardTimeline.FindBoundary(limit); steps[version] == 0 || steps[version] > limit {
			return fmt.Errorf("timeline: version %d stands at step %d, after one at %d", version, steps[version], steps[version-1])
		}
		if steps[version] > steps[version-1] { // a version with only late updates may stand anywhere up to the limit
			limit = steps[version]
		}
	}
	if r.Summary.OverlappedSteps > 0 {
		s.outcomes = append(s.outcomes, "overlap")
	}
	if slices.ContainsFunc(r.Updates, func(u record.UpdateRow) bool { return u.Version > 0 && u.Staleness > 0 }) {
		s.outcomes = append(s.outcomes, "late update of a script")
	}
	return nil
}
