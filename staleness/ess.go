package staleness

import (
	"weir/kind"
	"weir/portable"
)

// ESS scales the server learning rate by (effective sample size / sample count)^A, as VCPO does
// (arXiv 2602.17616), so that a step dominated by few samples is smaller. A trainer that uses
// importance weights, for example for off-policy samples, reports the effective sample size. The
// ledger weighs a window's updates by Factor, and moves the mean of the factors into the learning
// rate. The effective sample size of the aggregation weights also scales that rate.
type ESS struct {
	A float64 `yaml:"a" doc:"exponent applied to the ratio of effective sample size to sample count"`
}

var essKind = kind.Kind[Rule]{
	Name: "ess", Doc: "discount by the effective sample size that trainers report (VCPO, arXiv 2602.17616)",
	Default: ESS{A: 0.5},
}

// Factor implements Rule.
func (r ESS) Factor(a Age) float64 {
	if !(a.Effective > 0 && a.Effective < 1) {
		return 1 // the samples are equally weighted, or the trainer reported no effective sample size
	}
	return portable.Pow(a.Effective, r.A)
}

// Rate implements Slowing.
func (r ESS) Rate(w Window) float64 {
	size := EffectiveSampleSize(w.Sum, w.Squares)
	if !(size > 0) {
		return 1 // all weights are 0, so the rate has no effect
	}
	return portable.Pow(min(1, size/float64(w.Updates)), r.A)
}

// EffectiveSampleSize returns Kish's (sum w)^2 / sum w^2: the number of equally weighted samples
// whose mean has the same variance. It is between 1 and the number of weights, or 0 without
// weights.
func EffectiveSampleSize(sum, squares float64) float64 {
	if squares == 0 {
		return 0
	}
	return float64(sum*sum) / squares
}
