package ledger

import "weir/staleness"

// minRateDiscount is the smallest discount that moves from the gradient to the server learning
// rate. Commit.Scale grows by its inverse, and must stay finite in float32.
const minRateDiscount = 1e-6

// discountsRate reports whether the effective sample sizes that trainers report lower the server
// learning rate, as in VCPO. Before RulesV4 they shrank the gradient, which Adam undoes.
func (l *Ledger) discountsRate() bool {
	_, ess := l.config.Staleness.Rule.(staleness.ESS)
	return ess && l.config.Rules >= RulesV4
}

// recordDiscount adds the weight that an admitted update would have without its discount to the
// open window's total.
func (l *Ledger) recordDiscount(weight, discount float64) {
	if l.discountsRate() && discount > 0 {
		l.undiscountedWeight += weight / discount
	}
}

// rateDiscount returns the weighted mean of the discounts in the open window, or 1 unless
// discountsRate holds. The commit divides the gradient by it and multiplies the learning rate by
// it, which leaves the step of plain SGD as it is.
func (l *Ledger) rateDiscount(w staleness.Window) float64 {
	if l.undiscountedWeight == 0 {
		return 1
	}
	return min(1, max(minRateDiscount, w.Sum/l.undiscountedWeight))
}
