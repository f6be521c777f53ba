package config

import (
	"cmp"

	"weir/aggregate"
	"weir/staleness"
)

const separationKey = "aggregate.separation"

// checkSeparation rejects settings under which resting clients could block the run for ever, or
// would not rest.
func (c *validator) checkSeparation() {
	b := c.Aggregate.Separation
	if b <= 1 {
		return
	}
	c.require(!c.hasOwnedBlocks(), separationKey, "must be unset when each client owns a block of the model: no other client can replace it")
	size, sizeKey := aggregate.Quota(c.Aggregate.Policy), "aggregate.size"
	if aggregate.Rounds(c.Aggregate.Policy) {
		size, sizeKey = cmp.Or(size, c.InFlight()), "clients.concurrency"
	}
	c.require(size > 0, separationKey,
		"must be unset with aggregate.kind %s: a window could hold every client, and no version could follow; use fedbuff", c.policyKind())
	c.require(c.Local.Pipeline == 0, separationKey, "must be unset with local.pipeline 1: pipelined clients train continuously")
	switch count := c.Clients.Count; {
	case size == 0 || b <= count/size:
	case c.Uses(sizeKey):
		c.addError(separationKey, "must be at most %d, which is clients.count %d / %s %d: otherwise all clients rest, and no version follows",
			count/size, count, sizeKey, size)
	default:
		c.addError(separationKey, "must be at most %d with clients.count %d: otherwise all clients rest, and no version follows", count/size, count)
	}
}

// deriveClipDefaults adds the defaults of aggregate.combine clip. They precede those of the policy,
// which may weight updates by what clients claim.
func (c *Config) deriveClipDefaults(d impliedDefaults) {
	if !c.Aggregate.Clips() {
		return
	}
	clips := newCause("aggregate.combine is clip")
	if d.explicit.findFedFixKey() == "" {
		d.addImpliedSettings(clips, "aggregate.kind=fedbuff")
	}
	d.addImpliedSettings(clips, "aggregate.memory=none")
	d.addImpliedSettings(clips, "aggregate.weights=identical")
	d.addImpliedSettings(clips, "aggregate.max_norm=0")
	d.addImpliedSettings(clips, "staleness.kind=constant") // a discount favours fast attackers: docs/robustness.md
}

// checkClip rejects settings that would give a client influence beyond its clipped update.
func (c *validator) checkClip() {
	if !c.Aggregate.Clips() {
		return
	}
	const why = "with aggregate.combine clip"
	if c.hasOwnedBlocks() {
		c.addError("aggregate.combine", "must be sum when each client owns a block of the model: a client can harm only its own block")
		return
	}
	c.require(!c.hasUpdateMemory(), "aggregate.memory", "must be none %s: a forged update would stay in every version", why)
	c.require(c.Aggregate.Weights == aggregate.Identical{}, "aggregate.weights",
		"must be identical %s: other weights follow from what a client claims, so its influence has no bound", why)
	_, slows := c.Staleness.Rule.(staleness.Slowing)
	c.require(!slows, "staleness.kind", "must not be %s %s: one client's claim could slow down every server step",
		staleness.Rules.NameOf(c.Staleness.Rule), why)
}
