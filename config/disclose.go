package config

import (
	"slices"

	"weir/problem"
)

// Disclose returns the part of a problem's description that may leave the machine with the data:
// all of it without privacy, and otherwise the fields that do not depend on protected data.
func (c Config) Disclose(d *problem.Description) *problem.Description {
	if !c.Privacy.Enabled() {
		return d
	}
	public := &problem.Description{
		Dim: d.Dim, Tensors: d.Tensors, Saved: d.Saved, Order: d.Order, Rounds: d.Rounds,
		StartDigest: d.StartDigest, StartLoaded: d.StartLoaded, StartMissing: d.StartMissing,
		Samples: slices.Repeat([]int{1}, d.Clients()),
	}
	if c.Privacy.AllowsEvaluation() {
		public.Measures, public.OpenMetrics = d.Measures, d.OpenMetrics
	}
	// Record-level privacy publishes the sizes that a trainer declares at its start. A size that comes
	// with a round's report might count the items drawn, which are secret.
	if _, is := c.Privacy.Sample(); is {
		if public.Unweighted = d.Unweighted || d.SizedLater; !public.Unweighted {
			public.Samples, public.Private = d.Samples, d.Private
		}
	}
	return public
}

// fitsPrivacy returns an error if the guarantee cannot hold for the opened problem. Workers, nodes
// and the simulator all call it before the first round.
func (c Config) fitsPrivacy(d *problem.Description) error {
	g, enabled := c.Privacy.Guarantee()
	if !enabled {
		return nil
	}
	// With sample, the trainer and the worker both refuse a round that changes a buffer. With client,
	// the nodes would add noise to it.
	_, isSample := c.Privacy.Sample()
	if i := slices.IndexFunc(d.Tensors, func(t problem.Tensor) bool { return t.Role == problem.Mean }); i >= 0 && !isSample {
		return c.Fault("privacy.kind", "cannot protect averaged statistics, such as the model's %s: "+
			"replace BatchNorm by GroupNorm or LayerNorm, and register a constant with persistent=False", d.Tensors[i].Name)
	}
	if !isSample || d.Unweighted || d.SizedLater {
		return nil
	}
	items := 0.0 // each client has its own guarantee
	for _, n := range d.Samples {
		items = max(items, float64(n))
	}
	if g.Delta*items >= 1 {
		return c.Fault("privacy.delta", "must be below %.3g with privacy.kind sample and %.0f items at a client: "+
			"a larger delta would permit publishing an item", 1/items, items)
	}
	return nil
}
