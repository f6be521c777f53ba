package config

import (
	"weir/fleet/speed"
	"weir/kind"
	"weir/problem"
	"weir/problem/program"
)

// reportedWorkload returns clients.speed.samples if a trainer's reports set the rounds' durations,
// and otherwise 0.
func (c Config) reportedWorkload() speed.Workload {
	if _, isProgram := c.Problem.Config.(program.Config); !isProgram {
		return 0
	}
	return speed.Workload(c.Clients.Speed.Samples)
}

// countsSamples reports whether a problem predicts or reports the samples of its rounds.
func countsSamples(p problem.Config) bool {
	_, isPlanned := p.(problem.Planned)
	_, isProgram := p.(program.Config)
	return isPlanned || isProgram
}

// checkWorkload rejects clients.speed.samples where it cannot set the duration of a round.
func (c *validator) checkWorkload() {
	const key = "clients.speed.samples"
	c.require(c.Clients.Speed.Samples == 0 || countsSamples(c.Problem.Config), key,
		"requires problem.kind %s, for which the number of samples per round is known", kind.Or(problem.Kinds.Such(countsSamples)))
	if c.reportedWorkload() == 0 {
		return
	}
	const needsDuration = "must be 0 for a trainer with %s, which needs a round's duration before the trainer has reported its samples"
	c.require(c.Local.Budget == 0, key, needsDuration, "local.budget")
	c.require(c.Local.StepsBySpeed == 0, key, needsDuration, "local.steps_by_speed")
	c.require(!c.Local.ShortenSlowRounds, key, needsDuration, "local.shorten_slow_rounds")
	c.require(c.Local.Overlap == 0, key, needsDuration, "local.overlap")
	c.require(c.Local.Pipeline == 0, key, needsDuration, "local.pipeline")
	c.require(!c.Privacy.Enabled(), key, "must be 0 for a trainer in a private run, whose reports do not count the samples")
}
