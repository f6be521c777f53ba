package staleness

import "weir/kind"

// Constant is the rule that applies no staleness discount.
type Constant struct{}

var constantRuleKind = kind.Kind[Rule]{Name: "constant", Doc: "no staleness discount", Default: Constant{}}

// Factor implements Rule. It always returns 1.
func (Constant) Factor(Age) float64 { return 1 }
