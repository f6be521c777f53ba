package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"weir/config"
	"weir/problem"
	"weir/record"
	"weir/report"
	"weir/report/causes"
	"weir/simulate"
)

// Candidate is a config whose performance is to be predicted.
type Candidate struct {
	Name   string
	Config config.Config // uses calibrated machines
	Change bool          // a what-if variant: the first candidate with modified machines
}

// WhatIfCandidates returns c with its measured machines, followed by variants with one change to
// them each.
func WhatIfCandidates(c Candidate) []Candidate {
	all := []Candidate{{Name: "as measured", Config: c.Config}}
	for _, change := range c.Config.Clients.Machines.Changes() {
		changed := Candidate{Name: change.Name, Config: c.Config, Change: true}
		changed.Config.Clients.Machines = change.Machines
		all = append(all, changed)
	}
	return all
}

// Predictor simulates configs several times (Monte Carlo). Each repetition, or draw, has the same
// problem but different machine timings, client sampling and sample order.
type Predictor struct {
	Draws    int
	Target   *report.Target // if nil, stop.target of the first config, or else the best value that all draws reach
	Machine  problem.Machine
	Progress func(c Candidate, draw int, p simulate.Progress) // never called concurrently
}

// Predict simulates the candidates and compares them.
func (p *Predictor) Predict(ctx context.Context, all []Candidate) (*report.Forecast, error) {
	autoTarget := p.Target == nil && all[0].Config.Stop.Target.Metric == "" // the best value that all runs reach
	if autoTarget {
		for _, c := range all {
			if err := checkEnoughEvaluations(c); err != nil {
				return nil, err
			}
		}
	}
	var trials []trial
	for draw := range p.Draws { // draws outermost, so that an unusable candidate fails early
		for _, c := range all {
			trials = append(trials, trial{c, draw})
		}
	}
	flat, err := p.runTrials(ctx, trials, func(t trial, r *runResult) error {
		if names := r.summary.Headlines(); autoTarget && len(names) > 0 {
			if to := (report.Target{Metric: names[0]}); math.IsNaN(r.trackTarget(to).Best) {
				return fmt.Errorf("%s: %s", t.Name, to.TooFewEvaluationsMessage())
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	runs := make([][]*runResult, len(all))
	for i, r := range flat {
		runs[i%len(all)] = append(runs[i%len(all)], r)
	}
	target, err := p.resolveTarget(all, runs)
	if err != nil {
		return nil, err
	}
	f := &report.Forecast{Target: target, Draws: p.Draws}
	for i := range all {
		f.Predictions = append(f.Predictions, summariseRepetitions(all[i].Name, runs[i], target))
	}
	f.MarkParetoFront()
	rankBySavedTime(f, all, runs)
	return f, nil
}

// checkEnoughEvaluations returns an error if a candidate's config allows fewer evaluations than a
// target needs.
func checkEnoughEvaluations(c Candidate) error {
	stop, every, need := c.Config.Stop, c.Config.Evaluate.Every, problem.TargetMean("")
	for _, m := range c.Config.Problem.Measures() {
		if m.Proof {
			need = 1
		}
	}
	maxEvaluations := math.MaxInt
	if stop.Versions > 0 && every.Versions > 0 {
		maxEvaluations = (stop.Versions + every.Versions - 1) / every.Versions
	}
	if stop.Time > 0 && every.Time > 0 {
		maxEvaluations = min(maxEvaluations, 1+int(stop.Time/every.Time))
	}
	if maxEvaluations < need {
		return fmt.Errorf("%s: has at most %d evaluations, but a target needs %d: lower evaluate.every, or lengthen the run",
			c.Name, maxEvaluations, need)
	}
	return nil
}

// rankBySavedTime computes the time that each what-if variant saves over the first candidate. Runs
// are paired by draw (common random numbers). It then sorts the variants by time saved, largest
// first.
func rankBySavedTime(f *report.Forecast, all []Candidate, runs [][]*runResult) {
	takes := func(r *runResult) float64 {
		_, at := r.costToTarget(f.Target, func(at *record.TimeToTarget) float64 { return at.Seconds })
		return at
	}
	first := mapRuns(runs[0], takes)
	for i, c := range all {
		if !c.Change {
			continue
		}
		times := mapRuns(runs[i], takes)
		for draw := range times {
			times[draw] = first[draw] - times[draw]
		}
		r := report.NewRange(times)
		f.Predictions[i].Saved = &r
	}
	rank := func(p report.Prediction) float64 {
		if p.Saved == nil {
			return math.Inf(1)
		}
		return p.Saved.Median
	}
	slices.SortStableFunc(f.Predictions, func(a, b report.Prediction) int { return cmp.Compare(rank(b), rank(a)) })
}

// resolveTarget returns the metric value by which the runs are compared; see Predictor.Target.
func (p *Predictor) resolveTarget(all []Candidate, runs [][]*runResult) (report.Target, error) {
	if p.Target != nil {
		return *p.Target, nil
	}
	if t := all[0].Config.Stop.Target; t.Metric != "" {
		return report.Target{Metric: t.Metric, Value: t.Value}, nil
	}
	names := runs[0][0].summary.Headlines()
	if len(names) == 0 {
		return report.Target{}, errors.New("nothing was evaluated: the runs are too short, or their problem has no metric")
	}
	t := report.Target{Metric: names[0]}
	larger := runs[0][0].summary.LargerIsBetter(t.Metric)
	reached := func(r *runResult) float64 { return r.trackTarget(t).Best }
	if larger {
		t.Value = math.Floor(1000*minOverRuns(runs, reached)) / 1000 // rounded so that all runs still reach it
	} else {
		t.Value = -math.Floor(1000*minOverRuns(runs, func(r *runResult) float64 { return -reached(r) })) / 1000
	}
	if math.IsNaN(t.Value) {
		return t, errors.New(t.TooFewEvaluationsMessage())
	}
	return t, nil
}

// minOverRuns returns the minimum of value over all runs, or NaN if it is NaN for any run.
func minOverRuns(runs [][]*runResult, value func(*runResult) float64) float64 {
	v := math.Inf(1)
	for _, r := range slices.Concat(runs...) {
		v = min(v, value(r))
	}
	return v
}

// summariseRepetitions summarises the draws of a config as a prediction.
func summariseRepetitions(name string, draws []*runResult, t report.Target) report.Prediction {
	rangeOf := func(value func(*runResult) float64) report.Range { return report.NewRange(mapRuns(draws, value)) }
	toTarget := func(value func(*record.TimeToTarget) float64) report.Range {
		lower, at := make([]float64, len(draws)), make([]float64, len(draws))
		for i, r := range draws {
			lower[i], at[i] = r.costToTarget(t, value)
		}
		all := report.NewRange(at)
		if all.Least = slices.Min(lower); math.IsNaN(all.Least) {
			all.Median, all.Most = all.Least, all.Least
		}
		return all
	}
	p := report.Prediction{
		Name:      name,
		Versions:  rangeOf(func(r *runResult) float64 { return float64(r.summary.Versions) }),
		Updates:   rangeOf(func(r *runResult) float64 { return float64(r.summary.Updates.Committed) / r.summary.VirtualSeconds }),
		Staleness: rangeOf(func(r *runResult) float64 { return r.summary.Staleness.Mean }),
		Bias:      rangeOf(func(r *runResult) float64 { return r.summary.Bias.TotalVariation }),
		Final:     rangeOf(func(r *runResult) float64 { return r.trackTarget(t).Last }),
		Seconds:   toTarget(func(at *record.TimeToTarget) float64 { return at.Seconds }),
		Needed:    toTarget(func(at *record.TimeToTarget) float64 { return float64(at.Versions) }),
		BytesUp:   toTarget(func(at *record.TimeToTarget) float64 { return float64(at.BytesUp) }),
		BytesDown: toTarget(func(at *record.TimeToTarget) float64 { return float64(at.BytesDown) }),
	}
	for _, r := range draws {
		p.IsOfOfferedWeights = r.summary.Bias.IsOfOfferedWeights
		p.Waits.Add(r.phaseTimes, 1/float64(len(draws)))
	}
	return p
}

// mapRuns maps every run to a value.
func mapRuns(runs []*runResult, value func(*runResult) float64) []float64 {
	all := make([]float64, len(runs))
	for i, r := range runs {
		all[i] = value(r)
	}
	return all
}

// SummariseRuns summarises recorded runs of a config in the form of a prediction, for comparison.
func SummariseRuns(name string, runs []*record.Loaded, t report.Target) (report.Prediction, error) {
	all := make([]*runResult, len(runs))
	for i, run := range runs {
		all[i] = &runResult{summary: run.Summary, phaseTimes: causes.Analyse(run).SecondsPerVersion()}
		if err := run.EachVersion(all[i].addIfEvaluated); err != nil {
			return report.Prediction{}, err
		}
	}
	return summariseRepetitions(name, all, t), nil
}
