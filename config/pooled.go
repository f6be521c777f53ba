package config

import (
	"weir/aggregate"
	"weir/outer"
)

// IsPooled reports whether the server optimiser is outer.Pooled, or outer.Gain, which has the same requirements.
func (c *Config) IsPooled() bool {
	_, isPooled := c.Outer.Optimiser.(outer.Pooled)
	return isPooled || c.MeasuresGain()
}

// MeasuresGain reports whether the server optimiser is outer.Gain.
func (c *Config) MeasuresGain() bool {
	_, isGain := c.Outer.Optimiser.(outer.Gain)
	return isGain
}

// RaisesRate reports whether a prepared script multiplies its learning rate, unless its optimiser has no usual one.
func (c *Config) RaisesRate() bool {
	gain, _ := c.Outer.Optimiser.(outer.Gain)
	return gain.RaiseRate
}

// weighsSteps reports whether a version depends on the optimiser steps of its updates.
func (c *Config) weighsSteps() bool { return c.IsPooled() || c.Aggregate.Weights == aggregate.Steps{} }

// CountsSteps reports whether the ledger learns the optimiser steps of each update.
func (c *Config) CountsSteps() bool { return c.Stop.Steps > 0 || c.weighsSteps() }

// PlansRounds reports whether the coordinator decides on the steps of every round, also for a client
// whose speed is configured: see replica.RoundPlans.
func (c *Config) PlansRounds() bool {
	return (c.IsPooled() || c.Local.HasAutoOverlap()) && c.Local.CountFullSteps() > 0
}

// derivePooledDefaults gives outer.kind pooled the synchronous rounds that its formula describes.
func (c *Config) derivePooledDefaults(d impliedDefaults) {
	if !c.IsPooled() {
		return
	}
	isPooled := newRoutineCause("outer.kind is " + c.lookupText("outer.kind"))
	d.addImpliedSettings(isPooled, "aggregate.kind=fedavg")
	d.addImpliedSettings(isPooled, "aggregate.memory=none")
	d.addImpliedSettings(isPooled, "aggregate.weights=steps")
}

// checkPooled checks the requirements of outer.kind pooled and aggregate.weights steps.
func (c *validator) checkPooled() {
	if !c.weighsSteps() || c.hasOwnedBlocks() { // checkOwnedBlocks and checkAggregation have better reasons
		return
	}
	key, value := "aggregate.weights", "steps"
	if c.IsPooled() {
		key, value = "outer.kind", c.lookupText("outer.kind")
	}
	c.require(!c.Privacy.Enabled(), key, "must not be %s in a private run, whose clients do not report their steps", value)
	c.require(!c.Aggregate.Secure, key, "must not be %s with aggregate.secure: a group reports as one client", value)
	if !c.IsPooled() {
		return
	}
	if c.MeasuresGain() {
		c.require(c.Problem.IsPrepared(), key, "must not be gain without problem.prepared, since weir sets a prepared script's steps and rate (try pooled)")
	}
	with := "with outer.kind " + value
	c.require(aggregate.Rounds(c.Aggregate.Policy), "aggregate.kind", "must be fedavg %s, whose momentum follows the steps of a synchronous round", with)
	c.require(!c.hasUpdateMemory(), c.firstExplicitKey("aggregate.memory", "compress.memory"),
		"must not be mean %s: momentum amplifies the delay of an update memory", with)
	c.require(c.Local.Pipeline == 0, "local.pipeline", "must be 0 %s: momentum amplifies the delay of a round (try local.overlap: auto)", with)
	c.require(!c.Local.ShortenSlowRounds, "local.shorten_slow_rounds",
		"must be false %s, which expects updates that are not scaled (try local.steps_by_speed)", with)
}
