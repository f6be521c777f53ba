package staleness

import "weir/kind"

// Oldest divides the server learning rate by the maximum staleness in the window, if that exceeds
// B. This is the delay-adaptive learning rate of FADAS (Wang et al. 2024, arXiv 2407.18365), as in
// its published code.
type Oldest struct {
	B int `yaml:"b" unit:"versions" doc:"staleness that costs nothing"`
}

var oldestRuleKind = kind.Kind[Rule]{
	Name: "oldest", Doc: "delay-adaptive learning rate: divides the server learning rate by the window's maximum staleness, if above b (FADAS, arXiv 2407.18365)",
	Default: Oldest{B: 1},
}

// Factor implements Rule. It always returns 1, because Oldest acts through Rate.
func (Oldest) Factor(Age) float64 { return 1 }

// Rate implements Slowing.
func (r Oldest) Rate(w Window) float64 {
	if w.Oldest <= uint64(r.B) {
		return 1
	}
	return 1 / float64(w.Oldest)
}
