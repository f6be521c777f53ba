package staleness

import (
	"weir/kind"
	"weir/portable"
)

// Polynomial is the discount (1+s)^-A for staleness s (FedAsync, Xie et al. 2019, section 5.2).
type Polynomial struct {
	A float64 `yaml:"a" doc:"exponent of the polynomial staleness discount"`
}

var polynomialKind = kind.Kind[Rule]{
	Name: "polynomial", Doc: "(1+s)^-a: polynomial decay with staleness s (FedAsync, Xie et al. 2019)", Default: Polynomial{A: 0.5},
}

// Factor implements Rule.
func (r Polynomial) Factor(a Age) float64 { return portable.Pow(1+float64(a.Versions), -r.A) }
