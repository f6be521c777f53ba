package config

import (
	"errors"

	"weir/aggregate"
	"weir/fleet"
	"weir/schedule"
)

// StepRule returns how the steps of a round depend on its client's speed.
func (l Local) StepRule() fleet.StepRule {
	if l.ShortenSlowRounds {
		return fleet.StepRule{Steps: l.Steps, ShortensSlowRounds: true}
	}
	return fleet.StepRule{Steps: l.StepsBySpeed}
}

// CountFullSteps returns the steps of a round that is not shortened, or 0 if the config does not state them.
func (l Local) CountFullSteps() int { return max(l.Steps, l.StepsBySpeed) }

// checkStepBudget checks stop.steps, and the schedules that follow it.
func (c *validator) checkStepBudget() {
	_, followsBudget := c.Local.Schedule.Rule.(schedule.Budget)
	c.require(!followsBudget || c.Stop.Steps > 0, "local.schedule.kind", "needs stop.steps, the optimiser steps of all clients together")
	_, followsBudget = c.Outer.Schedule.Rule.(schedule.Budget)
	c.require(!followsBudget, "outer.schedule.kind", "must be constant, step or cosine: only local.schedule can follow stop.steps")
	if c.Stop.Steps == 0 {
		return
	}
	const key = "stop.steps"
	c.require(!c.Privacy.Enabled(), key, "must be replaced by stop.versions or stop.rounds in a private run, whose clients do not report their steps")
	c.require(!c.Aggregate.Secure, key, "must be replaced by stop.versions or stop.rounds with aggregate.secure: a group reports as one client")
}

// checkResumedBudget returns an error if a run would gain or lose its step budget.
func (c Config) checkResumedBudget(original Stop) error {
	switch {
	case original.Steps == 0 && c.Stop.Steps > 0:
		return errors.New("stop.steps: the run began without this limit, and has not counted its steps: raise the limit that it has")
	case original.Steps > 0 && c.Stop.Steps == 0:
		return errors.New("stop.steps: 0: a run keeps the step budget that it began with: raise it instead")
	}
	return nil
}

// checkShortRounds checks the requirements of local.shorten_slow_rounds.
func (c *validator) checkShortRounds() {
	const key = "local.shorten_slow_rounds"
	if !c.Local.ShortenSlowRounds || !c.Uses(key) {
		return
	}
	c.require(c.Local.Steps > 0, key, "needs local.steps, of which a slow client takes fewer; epochs, budget and steps_by_speed do not state them")
	c.require(!c.hasOwnedBlocks(), key, "must be false when each client owns a block of the model: a scaled update would overshoot its block")
	c.require(!c.Privacy.Enabled(), key, "must be false in a private run: the steps would depend on the client's data")
	c.require(!c.Aggregate.Secure, key, "must be false with aggregate.secure: the leader could make one update dominate the sum")
}

// checkStepScale rejects an aggregate.scale that no step would use.
func (c *validator) checkStepScale() {
	const key = "aggregate.scale"
	memory, _ := c.Aggregate.Memory.(aggregate.MeanMemory)
	if memory.Scale == 0 {
		return
	}
	c.require(memory.Step == 0, key, "needs aggregate.step auto: a fixed step has no scale")
	c.require(!aggregate.Rounds(c.Aggregate.Policy), key, "must be 0 with aggregate.kind %s: the step of synchronous rounds does not adapt", c.policyKind())
}
