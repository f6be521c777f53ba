package ledger

import (
	"cmp"

	"weir/aggregate"
	"weir/internal/semantics"
)

// Equally fast clients gain nothing from staleness. The adaptive policy therefore lets updates that
// arrive together form one version: docs/adaptive-policy.md#the-adaptive-policy.

// gracePeriodsPerCycle divides the cycle time of the update that fills a window into its grace period.
const gracePeriodsPerCycle = 10

// IsAdaptive reports whether c describes the adaptive policy.
func (c Config) IsAdaptive() bool {
	if _, isNamed := c.Aggregate.Policy.(aggregate.Adaptive); isNamed {
		return c.memorySettings().HasAdaptiveStep()
	}
	return c.SpellsAdaptive() && !(c.StatesFedBuff && semantics.Has(c.Rules, semantics.StatedFedBuff))
}

// SpellsAdaptive reports whether c has the values to which a config without aggregate.kind resolves.
func (c Config) SpellsAdaptive() bool {
	return c.Aggregate.Policy == aggregate.FedBuff{Size: aggregate.AdaptiveSize(c.Concurrency)} && c.memorySettings().HasAdaptiveStep()
}

// groupsArrivals reports whether a full window may have a grace period. A client that waits for its
// turn would start from the old version meanwhile, and sparse updates need frequent versions.
func (c *Config) groupsArrivals() bool {
	return c.Concurrency >= c.Clients && !c.FixedWindows && semantics.Has(c.Rules, semantics.CautiousSteps) &&
		c.IsAdaptive() && !c.memorySettings().Sparse
}

// extendFullWindow reports whether a full window stays open at time now. It starts the grace period
// if another update is expected within it.
func (l *Ledger) extendFullWindow(now int64) bool {
	if l.activeClientCount == 0 || !l.config.groupsArrivals() || !l.canSpareClient() {
		return false
	}
	if l.graceDeadline != aggregate.Never {
		return true
	}
	last := &l.clients[l.windowUpdates[len(l.windowUpdates)-1].Client]
	cycle := cmp.Or(last.declaredCycleTime, last.measuredCycleTime)
	grace := cycle / gracePeriodsPerCycle
	for i := range l.clients {
		k := &l.clients[i]
		if k.phase != training {
			continue
		}
		// A client in its first round may be as fast as the last one.
		remaining := l.inFlightRounds[k.inFlightRoundIndex].assignTime - now + cmp.Or(k.declaredCycleTime, k.measuredCycleTime, cycle)
		if -grace <= remaining && remaining <= grace {
			l.graceDeadline = now + grace
			return true
		}
	}
	return false
}
