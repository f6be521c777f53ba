package config

import (
	"weir/privacy"
	"weir/problem/program"
)

// PrivacyStatement returns what a run of c guarantees, or nil for a run without privacy. Noise is
// the plan of a run with client-level privacy.
func (c Config) PrivacyStatement(onCluster bool, noise privacy.NoisePlan) *privacy.Statement {
	var s *privacy.Statement
	if target, is := c.NoiseTarget(0); is {
		s = target.Statement(noise)
	} else if plan, err := c.SamplePlan(); plan != nil && err == nil { // a valid config has a plan
		s = plan.Statement()
	} else {
		return nil
	}
	switch _, isProgram := c.Problem.Config.(program.Config); {
	case !onCluster:
		s.WhyNot = "a simulation's noise follows from its seed"
	case !isProgram:
		s.WhyNot = "every worker of a built-in model holds all clients' data"
	default:
		s.Protects = true
	}
	return s
}
