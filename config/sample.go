package config

import (
	"weir/internal/semantics"
	"weir/privacy"
	"weir/problem"
)

// SamplePlan returns the plan of a run with privacy.kind: sample, and nil for any other run.
func (c Config) SamplePlan() (*privacy.SamplePlan, error) {
	s, isSample := c.Privacy.Sample()
	if !isSample {
		return nil, nil //nolint:nilnil // the run has no such plan
	}
	planSample := privacy.PlanSample
	if semantics.Has(c.Rules(), semantics.PlannedOrder) {
		planSample = privacy.PlanSampleAtBestOrder
	}
	plan, err := planSample(privacy.SampleSettings{
		Epsilon: s.Epsilon, Delta: s.Delta, Clip: s.Clip, Rate: s.Rate, Steps: c.Local.Steps, Rounds: s.Rounds,
	})
	if err != nil {
		return nil, c.Fault("privacy.epsilon", "%w", err)
	}
	return &plan, nil
}

// privateSGD returns what a trainer is told of the plan, and nil without privacy.kind: sample.
func (c Config) privateSGD() (*problem.PrivateSGD, error) {
	p, err := c.SamplePlan()
	if p == nil {
		return nil, err
	}
	return &problem.PrivateSGD{NoiseMultiplier: p.NoiseMultiplier, Clip: p.Clip, Rate: p.Rate, Steps: p.Steps, Delta: p.Delta}, nil
}
