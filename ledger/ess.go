package ledger

import (
	"weir/internal/semantics"
	"weir/staleness"
)

// minLearningRateDiscount is the smallest discount that moves from the gradient to the server
// learning rate. Commit.Scale grows by its inverse, and must stay finite in float32.
const minLearningRateDiscount = 1e-6

// discountsLearningRate reports whether the effective sample sizes that trainers report lower the
// server learning rate, as in VCPO. Before RulesV4 they shrank the gradient, which Adam undoes.
func (l *Ledger) discountsLearningRate() bool {
	_, ess := l.config.Staleness.Rule.(staleness.ESS)
	return ess && semantics.Has(l.config.Rules, semantics.ESSScalesLearningRate)
}

// recordStalenessDiscount adds the weight that an admitted update would have without its discount
// to the open window's total.
func (l *Ledger) recordStalenessDiscount(weight, discount float64) {
	if l.discountsLearningRate() && discount > 0 {
		l.undiscountedWeight += weight / discount
	}
}

// learningRateDiscount returns the weighted mean of the discounts in the open window, or 1 unless
// discountsLearningRate holds. The commit divides the gradient by it and multiplies the learning
// rate by it, which leaves the step of plain SGD as it is.
func (l *Ledger) learningRateDiscount(w staleness.Window) float64 {
	if l.undiscountedWeight == 0 {
		return 1
	}
	return min(1, max(minLearningRateDiscount, w.Sum/l.undiscountedWeight))
}
