package staleness

import (
	"weir/kind"
	"weir/portable"
)

// Exponential is the discount e^(-A s) for staleness s.
type Exponential struct {
	A float64 `yaml:"a" doc:"decay rate of the weight per version of staleness"`
}

var exponentialKind = kind.Kind[Rule]{
	Name: "exponential", Doc: "e^(-a s): exponential decay with staleness s", Default: Exponential{A: 0.1},
}

// Factor implements Rule.
func (r Exponential) Factor(a Age) float64 { return portable.Exp(-r.A * float64(a.Versions)) }
