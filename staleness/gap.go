package staleness

import "weir/kind"

// Gap is the discount 1/(1 + A gap): weir's own formula for CO2's staleness-gap penalty (see
// outer.CO2), applied to each update. A stale update keeps almost its full weight if the model has
// barely moved since the update's base version.
type Gap struct {
	A float64 `yaml:"a" doc:"decay rate of the weight per typical (RMS) step that the model has moved"`
}

// The default of A matches the CO2 optimiser's scale, six times the running RMS of the step norm.
var gapRuleKind = kind.Kind[Rule]{
	Name: "gap", Default: Gap{A: 1. / 6},
	Doc: "1/(1 + a gap), where gap is the distance the model has moved, in typical steps (weir's formula, after CO2, arXiv 2401.16265)",
}

// Factor implements Rule.
func (r Gap) Factor(a Age) float64 { return 1 / (1 + float64(r.A*a.Gap)) }

// UsesGap implements ByGap.
func (Gap) UsesGap() {}
