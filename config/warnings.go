package config

import (
	"cmp"
	"fmt"
	"math"

	"weir/aggregate"
	"weir/outer"
	"weir/staleness"
)

// maxStableMomentumPlusLR is the stability limit for outer momentum + lr when updates are delayed
// by one round (docs/communication.md#co2).
const maxStableMomentumPlusLR = 0.9

// minEffectiveLR is the smallest effective learning rate, lr/(1 - beta), without a warning. Below
// it a run is stable, but over a point of accuracy behind plain averaging (docs/results.md).
const minEffectiveLR = 0.8

// maxPipelinedNesterovMomentum is the outer momentum from which Nesterov's method was measured to
// suffer from a delay of one round (docs/communication.md#overlap).
const maxPipelinedNesterovMomentum = 0.7

// Warnings returns an *Error for each setting that is valid but likely to train poorly.
func (c Config) Warnings() []error {
	var all []error
	warn := func(key, format string, args ...any) { all = append(all, c.Fault(key, format, args...)) }
	if c.mayHaveLostPolicy() {
		warn("aggregate.kind", "runs FedBuff, but this copy of a run's config.yaml no longer says whether that run had the default policy "+
			"(if it had, write adaptive; if not, add origin: {policy: fedbuff})")
	}
	// In other runs the problem warns, with figures from the data, which a private run withholds.
	if c.Privacy.Enabled() && c.isOn("problem.clients") && c.lookupText("problem.partition.kind") != "natural" {
		warn("problem.clients", "is ignored by this partition, which mixes its owners' rows (try problem.partition.kind=natural)")
	}
	lr, beta := 0., 0.
	o, predictable := c.Outer.Optimiser.(outer.Predictable)
	if predictable {
		lr, beta = o.Coefficients()
	}
	delayed := c.Local.Pipeline > 0 && c.Local.Start == "newest" && predictable
	_, isCO2 := c.Outer.Optimiser.(outer.CO2)
	if delayed && beta+lr > maxStableMomentumPlusLR+1e-9 {
		warn("outer.lr", "momentum + lr is %s: a run that is one round behind is stable up to %s or so with local.start newest",
			formatNumber(beta+lr), formatNumber(maxStableMomentumPlusLR))
	}
	if step := lr / (1 - beta); isCO2 && step < minEffectiveLR-1e-9 {
		warn("outer.lr", "the effective learning rate lr/(1 - momentum) is %s, so training is slower than with plain averaging", formatNumber(step))
	}
	if n, ok := c.Outer.Optimiser.(outer.Nesterov); ok && c.Local.Pipeline > 0 && n.Momentum >= maxPipelinedNesterovMomentum {
		warn("local.pipeline", "rounds start one version behind, which trains poorly with Nesterov momentum %s", formatNumber(n.Momentum))
	}
	if c.Local.Pipeline > 0 && c.Selection.Directed() {
		warn("selection.weights.diversity", "has no effect in a simulation with local.pipeline 1: set it to 0")
	}
	if c.Aggregate.Clips() && c.Staleness.Rule != (staleness.Constant{}) {
		warn("staleness.kind", "a discount gives fast attackers more weight under aggregate.combine clip")
	}
	if c.Aggregate.Clips() && c.Selection.Informed() {
		warn("selection.kind", "follows what clients claim, so attackers can be selected more often under aggregate.combine clip")
	}
	if n := len(c.Clients.Arrivals); n > 0 && c.Stop.Versions > 0 && c.Clients.Arrivals[n-1] >= c.Stop.Versions {
		warn("clients.arrivals", "the run ends at version %d, before its last client arrives", c.Stop.Versions)
	}
	if q, ok := c.Aggregate.Policy.(aggregate.Quorate); ok {
		if share, grace := q.Enough(); share == 0 && grace > 0 {
			warn("aggregate.grace", "has no effect without aggregate.quorum")
		}
	}
	if versions, density := c.predictVersions(), c.Compress.Versions().Density(); versions > 0 && density > 0 && versions*density < 1 {
		warn("compress.down.density", "the run ends by version %.0f, when at most %.3g%% of the saved parameters can have been trained",
			versions, 100*versions*density)
	}
	return append(all, c.listOverrideWarnings()...)
}

// predictVersions returns the number of versions after which the run stops at the latest, or 0 if
// the config does not tell.
func (c Config) predictVersions() float64 {
	if c.Evaluate.Only {
		return 0
	}
	updatesPerVersion := max(1, aggregate.Quota(c.Aggregate.Policy))
	if c.Aggregate.Policy == (aggregate.FedAvg{}) && c.Clients.Dropout == 0 {
		updatesPerVersion = min(c.InFlight(), c.CountContributors())
	}
	written, byRounds := float64(c.Stop.Versions), math.Ceil(float64(c.MaxUpdates())/float64(updatesPerVersion))
	return min(cmp.Or(written, byRounds), cmp.Or(byRounds, written))
}

// Warnings returns an *Error for each setting that is valid but probably a mistake. An even number
// of nodes has to be valid, since nodes are added one at a time.
func (c Cluster) Warnings() []error {
	if n := len(c.Nodes); n%2 == 0 {
		return []error{c.newError("nodes", "%d nodes survive the loss of %d, as %d would: use an odd number", n, n/2-1, n-1)}
	}
	return nil
}

func formatNumber(v float64) string { return fmt.Sprintf("%.3g", v) }
