package main

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"weir/kind"
	"weir/selection"
)

// Turns is round-robin client selection: it picks the clients that have waited longest.
type Turns struct{}

func init() {
	selection.Rules.Add(kind.Kind[selection.Rule]{Name: "turns", Doc: "clients take turns", Default: Turns{}})
}

// New implements selection.Rule.
func (Turns) New() selection.Selector { return Turns{} }

// UsesClients asks the run to keep per-client statistics, which Choose reads.
func (Turns) UsesClients() {}

// Choose implements selection.Selector.
func (Turns) Choose(s selection.Situation, free []uint32, m int, _ *rand.Rand) []selection.Choice {
	slices.SortFunc(free, func(a, b uint32) int { // the chosen ones are the last m
		return cmp.Or(cmp.Compare(s.Clients[b].Last, s.Clients[a].Last), cmp.Compare(a, b))
	})
	choices := make([]selection.Choice, min(m, len(free)))
	for i := range choices {
		choices[i] = selection.NewChoice(1, selection.Unknown())
	}
	return choices
}
