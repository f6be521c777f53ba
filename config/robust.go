package config

import (
	"cmp"

	"weir/aggregate"
	"weir/ledger"
)

const separationKey = "aggregate.separation"

// checkSeparation rejects settings under which resting clients could block the run for ever, or
// would not rest.
func (c *validator) checkSeparation() {
	b := c.Aggregate.Separation
	if b <= 1 {
		return
	}
	c.requireNewRules(separationKey)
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

// requireNewRules rejects a key in a run that keeps the semantics version of a release without it.
func (c *validator) requireNewRules(key string) {
	c.require(c.Rules() >= ledger.RulesV4, key, "is not available in a run or sweep that weir 0.2.0 or earlier began: start a new one")
}
