package main

import (
	"weir/kind"
	"weir/staleness"
)

// Grace gives updates full weight up to a staleness threshold, and half weight beyond it.
type Grace struct {
	Versions int `yaml:"grace" range:"[0,)" unit:"versions" doc:"staleness up to which an update counts in full"`
}

func init() {
	staleness.Rules.Add(kind.Kind[staleness.Rule]{Name: "grace", Doc: "halves updates past a staleness", Default: Grace{Versions: 2}})
}

// Factor implements staleness.Rule.
func (g Grace) Factor(a staleness.Age) float64 {
	if a.Versions <= uint64(g.Versions) {
		return 1
	}
	return 0.5
}
