package config

import (
	"slices"

	"weir/kind"
	"weir/problem/learn"
	"weir/problem/learn/network"
)

// checkTarget rejects a stop target that the run can never reach.
func (c *validator) checkTarget() {
	t := c.Stop.Target
	const metric, value = "stop.target.metric", "stop.target.value"
	if t.Metric == "" {
		c.require(!c.isExplicit(value), value, "needs stop.target.metric, the metric that must reach this value")
		return
	}
	values, ok := c.checkMetric(metric, t.Metric)
	if !ok {
		return
	}
	validRange, err := kind.ParseRange(values)
	if err != nil {
		panic(err)
	}
	c.require(validRange.Has(t.Value), value, "must %s", validRange)
}

// checkMetric rejects a metric that the run does not measure. It returns the range of the metric's
// values, or false if the range is unknown.
func (c *validator) checkMetric(key, name string) (values string, ok bool) {
	var measured []string
	for _, m := range c.Problem.Measures() {
		measured = append(measured, m.Name)
		if m.Name == name || m.Name == "" {
			values = m.Range
		}
	}
	l, learns := c.Problem.Config.(learn.Config)
	split, _, hasSplit := learn.CutSplit(name)
	switch {
	case measured == nil:
		c.addError(key, "problem.kind %s reports no metrics: remove this key", c.problemKind())
		return "", false
	case slices.Contains(measured, ""): // the trainer defines its own metrics; Fits checks them later
	case !c.requireOneOf(key, name, measured...):
		return "", false
	case learns && name == "grad_norm":
		convex := func(m network.Model) bool { _, is := m.(network.Convex); return is }
		c.require(
			convex(l.Model.Model),
			key,
			"is only measured for a convex model: problem.model.kind must be %s",
			kind.Or(network.Models.Such(convex)),
		)
	case learns && hasSplit:
		validation := c.Evaluate.Split == "validation"
		c.require(validation == (split == "validation"), key, "is not measured when evaluate.split is %s", c.Evaluate.Split)
	}
	return values, true
}
