package trainer

import (
	"maps"
	"math"
	"slices"
	"strings"

	"weir/vec"
)

// showsDivergence reports whether a NaN among the metrics of the model x means that the run has diverged, and not
// that a metric is undefined: docs/record.md#missing-values.
func (p *Pool[T]) showsDivergence(values map[string]float64, version uint64, x []T) bool {
	if loss, hasLoss := values["loss"]; hasLoss {
		return !isFinite(loss)
	}
	isTrained := version > 0 // an initial model often predicts a constant, for which a correlation is undefined
	if isTrained && p.hasUndefinedPrimaryMetric(values) {
		return true
	}
	return p.lacksFiniteLoss(values) || !vec.Finite(x)
}

// hasUndefinedPrimaryMetric reports whether the first metric is NaN, or one that checkpoint.best or stop.target names.
func (p *Pool[T]) hasUndefinedPrimaryMetric(values map[string]float64) bool {
	names := p.RankMetrics(slices.Collect(maps.Keys(values)))
	primary := slices.Concat(names[:min(1, len(names))], p.run.DecidingMetrics)
	return slices.ContainsFunc(primary, func(name string) bool { return math.IsNaN(values[name]) })
}

// lacksFiniteLoss reports whether there are losses, of which none is finite. The losses are the metrics that have that
// word in their names, or else those that should fall.
func (p *Pool[T]) lacksFiniteLoss(values map[string]float64) bool {
	var named, falling []float64
	for name, value := range values {
		if strings.Contains(strings.ToLower(name), "loss") {
			named = append(named, value)
		} else if !p.LargerIsBetter(name) && !p.IsNeutral(name) {
			falling = append(falling, value)
		}
	}
	losses := named
	if losses == nil {
		losses = falling
	}
	return losses != nil && !slices.ContainsFunc(losses, isFinite)
}

func isFinite(value float64) bool { return vec.Finite([]float64{value}) }
