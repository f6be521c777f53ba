package updatememory

import "weir/staleness"

// usualGapUpdates is the number of updates over which the usual gap is averaged.
const usualGapUpdates = 50

// gapPenalty is weir's form of CO2's staleness penalty for an update memory:
// docs/staleness.md#the-gap-penalty-with-an-update-memory.
//
// The step size already allows for the usual staleness, so only a gap beyond the usual one is
// penalised. A penalty on the whole gap would shorten every step, which slows SGD, or weaken every
// correction, which makes Adam oscillate. H is not discounted, so the fixed point stays that of FedAvg.
type gapPenalty struct {
	usualGap float64 // moving average over the admitted updates
	// These sums run over the open window's updates.
	samples, discountedSamples float64
}

// DiscountUpdate returns the staleness discount of an update that is being admitted.
func (a *Account) DiscountUpdate(client uint32, rule staleness.Rule, age staleness.Age) float64 {
	if !a.penalisesGaps() {
		return rule.Factor(age)
	}
	p := &a.penalty
	p.usualGap += (age.Gap - p.usualGap) / float64(min(usualGapUpdates, a.run.Progress().Admitted+1))
	age.Gap = max(0, age.Gap-p.usualGap)
	discount := rule.Factor(age)
	p.samples += a.sampleCount(client)
	p.discountedSamples += float64(discount * a.sampleCount(client))
	return discount
}

func (a *Account) penalisesGaps() bool { return a.settings.UsesGap && a.terms.isTracked }

// computeMeanDiscount returns the factor for the open window's correction, which is 1 without a penalty.
func (p *gapPenalty) computeMeanDiscount() float64 {
	if p.samples == 0 {
		return 1
	}
	return p.discountedSamples / p.samples
}

func (p *gapPenalty) closeWindow() { p.samples, p.discountedSamples = 0, 0 }
