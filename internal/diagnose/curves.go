// Package diagnose has the rules by which a run's series, counts and config give findings. The simulator and
// the cluster call the same ones. A rule returns the zero Finding if it has found nothing.
package diagnose

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"weir/config"
	"weir/config/advice"
	"weir/internal/finding"
	"weir/problem"
	"weir/problem/program"
	"weir/record"
)

// minEvaluations is the number of evaluations from which a curve is judged.
const minEvaluations = 3

// accuracyCollapseRatio is the share of its best value below which an accuracy has collapsed.
const accuracyCollapseRatio = 0.75

// Curves judges the metrics of a run that has ended.
type Curves struct {
	Config  *config.Config
	Summary *record.Summary
	Series  map[string]*record.Series
	// HasFallen says that CheckFall has had a finding during the run.
	HasFallen bool
}

// CheckLearning returns the most informative finding that the metrics have gone bad.
func (c Curves) CheckLearning() (none finding.Finding) {
	for _, f := range []finding.Finding{c.checkAccuracy(), c.checkLossIncrease(), c.checkHarm(), c.checkGain()} {
		if f.Kind == finding.FallenBack && c.HasFallen {
			return none
		}
		if f.Kind != "" {
			return f
		}
	}
	return none
}

func newCurveFinding(kind finding.Kind, metric string, c *config.Config, evidence finding.Evidence) finding.Finding {
	return finding.New(kind, evidence).About(metric).With(finding.Evidence{"advice": advice.NameStepSizes(*c)})
}

func (c Curves) newFinalFall(name string) finding.Finding {
	m := c.Summary.Metrics[name]
	return newCurveFinding(finding.FallenBack, name, c.Config,
		finding.Evidence{"version": c.Summary.Versions, "value": m.Final, "best": m.Best, "best_version": m.AtBestVersion})
}

// checkAccuracy finds an accuracy that never improved on the initial model, or has collapsed. Too high a
// learning rate can cause both without producing NaN or Inf.
func (c Curves) checkAccuracy() (none finding.Finding) {
	for _, name := range problem.Accuracies() {
		switch m := c.Summary.Metrics[name]; {
		case m.Evaluations < minEvaluations:
		case m.AtBestVersion == 0:
			return newCurveFinding(finding.NeverImproved, name, c.Config, finding.Evidence{"initial": m.Best})
		case m.Final < accuracyCollapseRatio*m.Best:
			return c.newFinalFall(name)
		}
	}
	return none
}

// A loss has risen if both its final value and its recent mean exceed its best value minLossIncreaseRatio
// times. Below minRisenLoss, or minHarmFraction of its initial value, such a factor is noise around 0.
const (
	minLossIncreaseRatio = 5
	minRisenLoss         = 0.01
)

func (c Curves) checkLossIncrease() (none finding.Finding) {
	for _, name := range slices.Sorted(maps.Keys(c.Summary.Metrics)) {
		m := c.Summary.Metrics[name]
		isLoss := !m.Larger && !m.Neutral && !problem.Proves(name)
		if !isLoss || m.Evaluations < minEvaluations {
			continue
		}
		limit := max(minLossIncreaseRatio*m.Best, minRisenLoss)
		if s := c.Series[name]; hasBaseline(name, s) {
			limit = max(limit, minHarmFraction*s.Initial)
		}
		if m.Best > 0 && min(m.Final, m.Last10Mean) > limit {
			return newCurveFinding(finding.LossRisen, name, c.Config,
				finding.Evidence{"final": m.Final, "best": m.Best, "best_version": m.AtBestVersion})
		}
	}
	return none
}

func (c Curves) findMainMetric() string { return append(c.Summary.Headlines(), "")[0] }

// hasBaseline reports whether a metric can be better or worse than at version 0.
func hasBaseline(name string, s *record.Series) bool {
	return s != nil && s.HasInitial && !s.Neutral && !problem.Proves(name)
}

// minHarmFraction is the fraction of a metric's initial value by which its final value must be worse
// for a finding. Smaller differences are usual between two evaluations.
const minHarmFraction = 0.02

// checkHarm finds a main metric that ends clearly worse than at version 0.
func (c Curves) checkHarm() (none finding.Finding) {
	name := c.findMainMetric()
	series, final := c.Series[name], c.Summary.Metrics[name].Final
	if !hasBaseline(name, series) {
		return none
	}
	loss := final - series.Initial
	if series.Larger {
		loss = -loss
	}
	if !(loss > minHarmFraction*math.Abs(series.Initial)) {
		return none
	}
	if series.BestAt == 0 {
		return newCurveFinding(finding.NeverImproved, name, c.Config, finding.Evidence{"initial": series.Initial})
	}
	return c.newFinalFall(name)
}

// minGainFraction is the fraction of a metric's initial value that counts as an improvement. Rounding
// and a single test sample change a metric by less.
const minGainFraction = 0.002

// checkGain finds a main metric that has never been clearly better than at version 0.
func (c Curves) checkGain() (none finding.Finding) {
	name := c.findMainMetric()
	series := c.Series[name]
	if !hasBaseline(name, series) || series.Initial == 0 {
		return none
	}
	gain := math.Abs(series.Best - series.Initial)
	isTooShort := c.Summary.Metrics[name].Evaluations < minEvaluations
	hasGained := !(gain <= minGainFraction*math.Abs(series.Initial))
	if isTooShort || hasGained {
		return none
	}
	evidence := finding.Evidence{"initial": series.Initial}
	if series.BestAt > 0 {
		evidence["gain"] = gain
	}
	return newCurveFinding(finding.NeverImproved, name, c.Config, evidence)
}

// CheckOverstep finds an adaptive step size that may have stalled a trainer. scale is that of the sparse updates.
//
// A sparse update renews few coordinates of the update memory, so consecutive steps are similar
// whether or not they help, and the step scale grows. SGD's updates then grow and push back. Adam's
// have a bounded length, so the model overshoots for good. Only a trainer can use Adam, and weir
// cannot see whether it does.
func (c Curves) CheckOverstep(scale float64) (none finding.Finding) {
	if !hasTrainer(c.Config) || scale == 0 {
		return none
	}
	name := c.findMainMetric()
	stall := measureStall(c.Series[name])
	if stall == nil || c.checkGain().Kind != "" {
		return none
	}
	fedAvgStep := float64(c.Summary.Updates.Committed) / float64(c.Summary.Versions) / float64(c.Config.InFlight())
	return finding.New(finding.Overstep, stall).About(name).With(finding.Evidence{"scale": scale, "fedavg_step": fedAvgStep})
}

func hasTrainer(c *config.Config) bool {
	_, isProgram := c.Problem.Config.(program.Config)
	return isProgram
}

// roundingError is the relative change of a metric that float32 arithmetic alone explains.
const roundingError = 0x1p-23

// measureStall returns evidence if the later half of a run's evaluations has no new best value, or less
// progress than lies between two consecutive ones. Progress is the gain of its second part over its first.
func measureStall(s *record.Series) finding.Evidence {
	if s == nil || s.Neutral {
		return nil
	}
	n := min(s.N/2, len(s.Recent)) / 2
	if n < minEvaluations {
		return nil
	}
	gain, fluctuation := 2*(s.Mean(n)-s.Mean(2*n)), 0.0
	if !s.Larger {
		gain = -gain
	}
	for i := s.N - 2*n + 1; i < s.N; i++ {
		fluctuation += math.Abs(s.Recent[i%len(s.Recent)]-s.Recent[(i-1)%len(s.Recent)]) / float64(2*n-1)
	}
	switch {
	case fluctuation <= roundingError*math.Abs(s.Mean(n)): // a step that is too long would move the metric
		return nil
	case s.Since >= s.N/2:
		return finding.Evidence{"stall": "no_best", "evaluations": s.Since}
	case gain < fluctuation:
		return finding.Evidence{"stall": "fluctuates", "gain": gain, "evaluations": 2 * n, "fluctuation": fluctuation}
	}
	return nil
}

// A metric has fallen if each of its last minEvaluations values has lost minFallOfGain of what the run
// had gained, and minFallOfBest of the best value. Single dips are usual with non-IID data.
const (
	minFallOfGain = 0.25
	minFallOfBest = 0.05
)

// CheckFall finds, during a run, a metric that has fallen far from its best value. s may be nil.
func CheckFall(c *config.Config, name string, s *record.Series, version uint64) (none finding.Finding) {
	if s == nil || s.Neutral || !s.HasInitial {
		return none
	}
	if s.BestAt == 0 || min(s.Since, s.N-s.LastPartial) < minEvaluations {
		return none
	}
	minFall := max(minFallOfGain*math.Abs(s.Best-s.Initial), minFallOfBest*math.Abs(s.Best))
	for i := s.N - minEvaluations; i < s.N; i++ {
		if !(math.Abs(s.Recent[i%len(s.Recent)]-s.Best) > minFall) {
			return none
		}
	}
	return newCurveFinding(finding.FallenBack, name, c,
		finding.Evidence{"version": version, "value": s.Mean(1), "best": s.Best, "best_version": s.BestAt})
}

// ListMainMetrics returns the metrics that a trainer's user watches: its first one, and that of checkpoint.best.
func ListMainMetrics(c *config.Config, newest problem.Metrics) []string {
	if len(newest) == 0 || !hasTrainer(c) {
		return nil
	}
	return slices.Compact([]string{newest[0].Name, cmp.Or(c.Checkpoint.Best, newest[0].Name)})
}
