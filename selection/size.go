package selection

import (
	"math/rand/v2"

	"weir/kind"
)

// Size samples clients in proportion to their dataset size.
type Size struct{}

var sizeKind = kind.Kind[Rule]{Name: "size", Doc: "sampling proportional to the client's dataset size", Default: Size{}}

// New implements Rule.
func (Size) New() Selector { return &sizeSelector{} }

// UsesClients implements Informed.
func (Size) UsesClients() {}

// sizeSelector is the Selector of the Size rule. It takes O(n).
type sizeSelector struct{ weightedSampler }

func (b *sizeSelector) Choose(s Situation, free []uint32, m int, random *rand.Rand) []Choice {
	b.sampleBySize(s, free, min(m, len(free)), random)
	b.selected.moveToEnd(free)
	return b.choices
}

// sampleBySize samples m indices of free, in proportion to the clients' dataset sizes.
func (b *sizeSelector) sampleBySize(s Situation, free []uint32, m int, random *rand.Rand) {
	b.weights = b.weights[:0]
	for _, id := range free {
		b.weights = append(b.weights, s.Clients[id].Samples)
	}
	b.sample(m, random)
}

// weightedSampler samples indices without replacement, in proportion to their weights.
type weightedSampler struct {
	weights  []float64
	tree     sumTree
	selected selectedSet
	choices  []Choice
}

func (w *weightedSampler) sample(m int, random *rand.Rand) {
	w.tree.setWeights(w.weights)
	w.selected.reset(len(w.weights))
	w.choices = w.choices[:0]
	total := w.tree.totalWeight()
	for range m {
		at := w.tree.draw(random)
		w.selected.add(at)
		w.choices = append(w.choices, NewChoice(w.weights[at], w.weights[at]/total))
	}
}
