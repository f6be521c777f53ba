package schedule

import "weir/portable"

// Budget is a schedule over the share of stop.steps that the run has spent. Versions are no measure
// of progress if clients take unequal steps, so as a Rule it is constant.
type Budget struct {
	WarmupRatio float64 `yaml:"warmup_ratio" range:"[0,1)" doc:"warm-up length, as a share of stop.steps: the learning rate rises linearly from 0"`
	Decay       string  `yaml:"decay" options:"cosine,linear,none" doc:"decay of the learning rate after the warm-up, to 0 at the end of the budget"`
}

// Factor implements Rule.
func (Budget) Factor(uint64) float64 { return 1 }

// FactorAtShare returns the learning rate multiplier when the given share of the budget is spent.
func (b Budget) FactorAtShare(share float64) float64 {
	if share < b.WarmupRatio {
		return share / b.WarmupRatio
	}
	decayed := min(1, (share-b.WarmupRatio)/(1-b.WarmupRatio))
	switch b.Decay {
	case "cosine":
		return (1 + portable.CosPi(decayed)) / 2
	case "linear":
		return 1 - decayed
	}
	return 1
}
