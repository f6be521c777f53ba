package config

import "weir/kind"

const overlapKey = "local.overlap"

// TrainsDuringTransfers reports whether clients may continue to train while their updates travel.
func (l Local) TrainsDuringTransfers() bool { return l.Pipeline > 0 || l.Overlap != 0 }

// HasAutoOverlap reports whether local.overlap is auto.
func (l Local) HasAutoOverlap() bool { return l.Overlap == kind.Auto }

// HidesTransferTimes reports whether a cluster cannot tell its clients' transfers from their training.
// The log of a run that plans its rounds says for how long the two have overlapped.
func (c *Config) HidesTransferTimes() bool {
	return c.Local.TrainsDuringTransfers() && !c.PlansRounds()
}

// checkOverlap checks the requirements of local.overlap: docs/communication.md#overlap.
func (c *validator) checkOverlap() {
	l := c.Local
	if !l.HasAutoOverlap() && (l.Overlap == 0 || !c.Uses(overlapKey)) {
		return
	}
	steps := l.CountFullSteps()
	c.require(steps > 0, overlapKey, "needs local.steps or local.steps_by_speed: it is a part of a round's steps")
	c.require(l.Overlap < steps, overlapKey, "must be below the %d steps of a round", steps)
	c.require(l.Pipeline == 0, overlapKey, "needs local.pipeline 0: both hide the same transfers")
	c.require(!c.hasOwnedBlocks(), overlapKey,
		"must be 0 when each client owns a block of the model: a round must start from a model that has the client's last update")
	c.require(c.InFlight() == c.Clients.Count, "clients.concurrency",
		"must be 0 (all clients) with local.overlap: a client begins its next round before it could be selected")
	c.require(c.Staleness.Cutoff == 0, "staleness.cutoff", "must be 0 with local.overlap: the next round builds on the cancelled one")
}
