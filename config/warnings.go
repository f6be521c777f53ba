package config

import (
	"fmt"

	"weir/aggregate"
	"weir/outer"
)

// bound is the largest stable sum of momentum and rate of a run that is one round behind:
// docs/algorithms.md#co2.
const bound = 0.9

// slow is the smallest lr/(1 - beta), the step in a steady direction, without a warning. Below it a
// run is stable, and more than a point of accuracy behind plain averaging (docs/results.md).
const slow = 0.8

// Warnings returns settings that are valid but probably disappointing, each an *Error.
func (c Config) Warnings() []error {
	var all []error
	warn := func(key, format string, args ...any) { all = append(all, c.Fault(key, format, args...)) }
	lr, beta := 0., 0.
	o, predictable := c.Outer.Optimiser.(outer.Predictable)
	if predictable {
		lr, beta = o.Coefficients()
	}
	delayed := c.Local.Pipeline > 0 && c.Local.Start == "newest" && predictable
	_, isCO2 := c.Outer.Optimiser.(outer.CO2)
	level := "with this momentum, outer.lr=" + figure(1-beta) + " is level"
	if delayed { // which would not be stable
		level = "try outer.lr=0.7"
		if isCO2 {
			level += " outer.momentum=0.2"
		}
	}
	if delayed && beta+lr > bound+1e-9 {
		warn("outer.lr", "momentum + lr is %s: a run that is one round behind is stable up to %s or so (%s, or local.start=predicted)",
			figure(beta+lr), figure(bound), level)
	}
	if step := lr / (1 - beta); isCO2 && step < slow-1e-9 {
		warn("outer.lr", "lr/(1 - momentum) is %s: a steady direction moves at that share of the pace of averaging (%s)", figure(step), level)
	}
	if q, ok := c.Aggregate.Policy.(aggregate.Quorate); ok {
		if share, grace := q.Enough(); share == 0 && grace > 0 {
			warn("aggregate.grace", "begins after a quorum, and there is none (try aggregate.quorum=0.8)")
		}
	}
	return all
}

// Warnings returns settings that are valid but probably a mistake, each an *Error. An even number
// of nodes is valid, since nodes are added one at a time.
func (c Cluster) Warnings() []error {
	if n := len(c.Nodes); n%2 == 0 {
		return []error{c.fault("nodes", "%d nodes survive the loss of %d, as %d would: use an odd number", n, n/2-1, n-1)}
	}
	return nil
}

func figure(v float64) string { return fmt.Sprintf("%.3g", v) }
