package staleness

import "weir/kind"

// Hinge is the discount 1 up to staleness B, and 1/(A(s-B)+1) for a larger staleness s (FedAsync,
// Xie et al. 2019, section 5.2).
type Hinge struct {
	A float64 `yaml:"a" doc:"decay rate of the weight once staleness exceeds b"`
	B int     `yaml:"b" unit:"versions" doc:"staleness that costs nothing"`
}

var hingeKind = kind.Kind[Rule]{
	Name: "hinge", Doc: "1 up to staleness b, then 1/(a(s-b)+1) for staleness s (FedAsync, Xie et al. 2019)", Default: Hinge{A: 10, B: 4},
}

// Factor implements Rule.
func (r Hinge) Factor(a Age) float64 {
	s := a.Versions
	if s <= uint64(r.B) {
		return 1
	}
	return 1 / (float64(r.A*float64(s-uint64(r.B))) + 1)
}
