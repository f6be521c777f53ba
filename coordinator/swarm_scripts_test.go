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
		{Name: problem.EndMetric, Value: float64(r.Budget.Spent + r.Budget.Span)}, {Name: problem.StepSecondsMetric, Value: step.Seconds()},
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

// checkTimeline checks that the versions of a script's run never move back, and pass none of its boundaries.
func (s *swarmLab) checkTimeline(r *record.Loaded) error {
	if !s.cfg.Problem.IsPrepared() {
		return nil
	}
	ends := make([]uint64, r.Summary.Versions+1)
	for _, u := range r.Updates {
		if u.Reported != nil {
			end, _ := u.Reported.Get(problem.EndMetric)
			ends[u.Version] = max(ends[u.Version], uint64(end))
		}
	}
	var position uint64
	for i, end := range ends[1:] {
		if end < position || end > wardTimeline.FindBoundary(position) {
			return fmt.Errorf("timeline: version %d stands at step %d, after one at %d", i+1, end, position)
		}
		position = end
	}
	if r.Summary.OverlappedSteps > 0 {
		s.outcomes = append(s.outcomes, "overlap")
	}
	if slices.ContainsFunc(r.Updates, func(u record.UpdateRow) bool { return u.Version > 0 && u.Staleness > 0 }) {
		s.outcomes = append(s.outcomes, "late update of a script")
	}
	return nil
}
