package partition

import (
	"math/rand/v2"
	"slices"

	"weir/kind"
	"weir/problem/learn/dataset"
)

// Sorted sorts the samples by class and gives every client a contiguous piece.
type Sorted struct{}

var sortedKind = kind.Kind[Rule]{Name: "sorted", Doc: "extreme non-IID: one slice of the label-sorted samples per client", Default: Sorted{}}

// Assign implements Rule.
func (Sorted) Assign(set *dataset.Set, clients int, _ *rand.Rand) (*Partition, error) {
	if err := checkEnoughSamples(set, clients, "clients"); err != nil {
		return nil, err
	}
	return splitEvenly(slices.Concat(samplesByClass(set)...), clients), nil
}
