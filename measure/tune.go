package measure

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"weir/config"
	"weir/internal/ending"
	"weir/record"
	"weir/report"
)

// TuneResult is the result of a hyperparameter search: a comparison of the finalists, best first.
// The first config of the search is always a finalist.
type TuneResult struct {
	report.Forecast
	Configs int     `json:"configs"`           // number of configs compared
	Runs    float64 `json:"simulated_runs"`    // cost of the search, in full runs
	Seconds float64 `json:"simulated_seconds"` // cost of the search, in virtual seconds
}

// hyperparameterSearch is the state of a hyperparameter search in progress.
type hyperparameterSearch struct {
	*Predictor
	tuneResult      TuneResult
	candidates      []Candidate
	fullRunDuration config.Duration // in virtual time
	results         [][]*runResult  // indexed by candidate
}

// Tune searches for the config that reaches the target first, within a budget measured in full
// runs. A full run lasts stop.time of the first config. Surviving configs are simulated again from
// the start, for longer and with new random draws, so that no config advances twice on the same
// luck and none needs a checkpoint. The default target is the value that the first config reaches.
// After an error the result is partial or nil.
func (p *Predictor) Tune(ctx context.Context, all []Candidate, budget float64) (*TuneResult, error) {
	s := &hyperparameterSearch{
		Predictor: p, candidates: all, fullRunDuration: all[0].Config.Stop.Time, results: make([][]*runResult, len(all)),
	}
	s.tuneResult.Configs = len(all)
	if err := s.chooseTarget(ctx); err != nil {
		return nil, err
	}
	left, draws, err := successiveHalving(len(all), budget-s.tuneResult.Runs,
		func(indices, draws []int, length float64) ([][]candidateScore, error) {
			return s.scoreCandidates(ctx, indices, draws, length)
		})
	if errors.Is(err, context.Canceled) && draws == 0 {
		err = fmt.Errorf("interrupted with %d of %d configs left, before any was simulated in full", len(left), len(all))
	}
	if draws == 0 {
		return nil, err
	}
	s.tuneResult.Draws = draws
	for _, i := range left {
		runs := s.results[i]
		s.tuneResult.Predictions = append(s.tuneResult.Predictions,
			summariseRepetitions(all[i].Name, runs[len(runs)-draws:], s.tuneResult.Target))
	}
	s.tuneResult.MarkParetoFront()
	larger := s.results[0][0].summary.LargerIsBetter(s.tuneResult.Target.Metric)
	slices.SortStableFunc(s.tuneResult.Predictions, func(a, b report.Prediction) int {
		return candidateScore{secondsToTarget: a.Seconds.Cost(), metricValue: negateIfSmallerIsBetter(a.Final.Median, larger)}.
			compare(candidateScore{secondsToTarget: b.Seconds.Cost(), metricValue: negateIfSmallerIsBetter(b.Final.Median, larger)})
	})
	return &s.tuneResult, err
}

// chooseTarget sets the target of the search. If none is configured, it simulates the first config
// for one.
func (s *hyperparameterSearch) chooseTarget(ctx context.Context) (err error) {
	var own [][]*runResult
	if s.Target == nil && s.candidates[0].Config.Stop.Target.Metric == "" {
		if own, err = s.simulateCandidates(ctx, []int{0}, []int{0}, 1); err != nil {
			return err
		}
	}
	s.tuneResult.Target, err = s.resolveTarget(s.candidates, own)
	return err
}

// simulateCandidates simulates each candidate once per draw, for a fraction of a full run or until
// it reaches the target. It returns the results, indexed by draw and candidate.
func (s *hyperparameterSearch) simulateCandidates(ctx context.Context, indices, draws []int, length float64) ([][]*runResult, error) {
	var trials []trial
	for _, draw := range draws {
		for _, i := range indices {
			c := s.candidates[i]
			c.Config.Stop = config.Stop{
				Time: config.Duration(length * float64(s.fullRunDuration)), Target: config.Target(s.tuneResult.Target),
			}
			if _, isPrivate := c.Config.Privacy.Client(); isPrivate { // the noise is planned for stop.versions
				c.Config.Stop.Versions = s.candidates[i].Config.Stop.Versions
			}
			trials = append(trials, trial{c, draw})
		}
	}
	runs, err := s.runTrials(ctx, trials, func(trial, *runResult) error { return nil })
	for _, r := range runs {
		s.tuneResult.Seconds += r.summary.VirtualSeconds
	}
	s.tuneResult.Runs = s.tuneResult.Seconds / s.fullRunDuration.Seconds()
	return slices.Collect(slices.Chunk(runs, len(indices))), err
}

// scoreCandidates implements scoreFunc, and records each result in s.results.
func (s *hyperparameterSearch) scoreCandidates(ctx context.Context, indices, draws []int, length float64) ([][]candidateScore, error) {
	runs, err := s.simulateCandidates(ctx, indices, draws, length)
	if err != nil {
		return nil, err
	}
	scores := make([][]candidateScore, len(draws))
	for draw := range runs {
		for i, r := range runs[draw] {
			s.results[indices[i]] = append(s.results[indices[i]], r)
			scores[draw] = append(scores[draw], r.computeScore(s.tuneResult.Target, s.fullRunDuration.Seconds()))
		}
	}
	return scores, nil
}

// computeScore scores a run, which either reached the target or stopped short of it.
func (r *runResult) computeScore(t report.Target, fullRunSeconds float64) candidateScore {
	s := candidateScore{
		secondsToTarget: math.Inf(1), metricValue: unknownMetricValue, costInFullRuns: r.summary.VirtualSeconds / fullRunSeconds,
	}
	if at := r.trackTarget(t).Reached; at != nil {
		s.secondsToTarget = at.Seconds
	}
	if r.summary.StoppedBy == ending.Diverged {
		s.metricValue = divergedMetricValue
		return s
	}
	var series record.Series
	for _, v := range r.evaluatedVersions { // skip version 0: the initial model says nothing about a config
		if value, measured := v.Metrics.Get(t.Metric); measured && v.Version > 0 {
			series.Add(v.Version, value)
		}
	}
	if series.N > 0 {
		s.metricValue = negateIfSmallerIsBetter(series.Mean(5), r.summary.LargerIsBetter(t.Metric)) // mean of up to five, as for the target
	}
	return s
}

// negateIfSmallerIsBetter negates value if smaller is better, so that a larger result is always
// better.
func negateIfSmallerIsBetter(value float64, larger bool) float64 {
	if !larger {
		value = -value
	}
	return value
}
