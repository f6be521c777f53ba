package config

import (
	"fmt"
	"slices"

	"weir/aggregate"
	"weir/fleet"
)

// deriveJoiningDefaults makes room for the clients that join a running run.
func (c *Config) deriveJoiningDefaults(d impliedDefaults) {
	k := &c.Clients
	if len(k.Arrivals) > 0 {
		if n := len(k.Durations) - len(k.Arrivals); n > 0 {
			d.addImpliedSettings(newRoutineCause("clients.durations lists that many besides the arrivals"), fmt.Sprint("clients.count=", n))
		}
		d.addImpliedSettings(newRoutineCause("clients.arrivals adds clients"), fmt.Sprint("clients.maximum=", k.CountExpected()))
	}
	// Where the default would have all clients train, that includes the later ones.
	if k.Maximum > 0 && (k.Count <= fleet.DefaultConfig().Concurrency || c.mustAllTrain()) {
		d.addImpliedSettings(newCause("clients.maximum lets more clients join, which train too"), "clients.concurrency=0")
	}
}

func (c *Config) mustAllTrain() bool {
	return c.Selection.ChoosesAll() || c.Local.TrainsDuringTransfers()
}

// checkJoining checks the settings of a run that further clients may join.
func (c *validator) checkJoining() {
	k := &c.Clients
	if k.Maximum == 0 && len(k.Arrivals) == 0 {
		return
	}
	key := c.firstExplicitKey("clients.maximum", "clients.arrivals")
	c.requireForSecure(!c.Aggregate.Secure, key, "must be unset", "the groups are fixed when the run starts")
	if c.Privacy.Enabled() {
		c.requireForPrivacy(false, key, "must be unset", "the guarantee is planned for clients.count clients")
	}
	c.require(!c.hasOwnedBlocks(), key, "must be unset when each client owns a block of the model")
	c.require(k.Maximum >= k.CountExpected(), "clients.maximum", "must be at least %d: clients.count, and one for each of clients.arrivals",
		k.CountExpected())
	c.require(slices.IsSorted(k.Arrivals), "clients.arrivals", "must be in ascending order")
	c.require(k.Concurrency == 0 || !c.mustAllTrain(), "clients.concurrency",
		"must be 0 (all clients) with %s: this run keeps every client training", key)
}

// checkWaitForAll refuses the settings that would close a round without some of its clients.
func (c *validator) checkWaitForAll() {
	const key, conflict = "aggregate.wait_for_all", "must be 0 with aggregate.wait_for_all, which waits for every client of a round"
	f, _ := c.Aggregate.Policy.(aggregate.FedAvg)
	if !f.WaitForAll {
		return
	}
	c.require(f.Deadline == 0, "aggregate.deadline", conflict)
	c.require(f.Quorum == 0 || f.Quorum == 1, "aggregate.quorum", conflict)
	c.require(c.Clients.Dropout == 0, "clients.dropout", conflict)
	c.requireForSecure(!c.Aggregate.Secure, key, "must be unset", "a group already waits for all its sites")
}
