package config

import (
	"strings"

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
		s.Protects, s.Conditions = true, c.listPrivacyConditions()
	}
	return s
}

// listPrivacyConditions returns what the guarantee needs of the trainer, and weir cannot check.
func (c Config) listPrivacyConditions() string {
	conditions := []string{"no two clients train on the same data", "the initial model does not depend on the clients' data"}
	if _, isSample := c.Privacy.Sample(); isSample {
		conditions = append(conditions, "an item's loss depends on no other item")
	}
	if c.Privacy.AllowsEvaluation() {
		conditions = append(conditions, "the evaluation reads only public data")
	}
	return strings.Join(conditions, "; ")
}
