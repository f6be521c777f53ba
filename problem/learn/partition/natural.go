package partition

import (
	"math/rand/v2"
	"slices"

	"weir/kind"
	"weir/problem"
	"weir/problem/learn/dataset"
)

// Natural partitions by the samples' natural owners. The owners with the most samples become the
// clients, in their original order. Ties go to the earlier owner.
type Natural struct{}

var naturalKind = kind.Kind[Rule]{
	Name: "natural", Doc: "natural non-IID partition: the speakers of a play, or values of a table's client column, with the most data",
	Default: Natural{},
}

// IsPredefined implements Predefined.
func (Natural) IsPredefined() {}

// Assign implements Rule.
func (n Natural) Assign(set *dataset.Set, clients int, _ *rand.Rand) (*Partition, error) {
	if set.Owners == nil {
		return nil, problem.Fault("problem.partition.kind",
			"%s has no natural owners of its samples: must be another kind, or a table with a column called client", set.Name)
	}
	if clients > len(set.Owners) {
		return nil, problem.Fault("clients.count", "must be at most %d, the number of natural owners of the %s in %s", len(set.Owners), set.Unit, set.Name)
	}
	lists := make([][]int32, clients)
	for i, o := range n.ChooseOwners(set, clients) {
		lists[i] = o.Samples
	}
	return New(lists), nil
}

// ChooseOwners returns the owner that each client stands for. The set must have enough owners.
func (Natural) ChooseOwners(set *dataset.Set, clients int) []dataset.Owner {
	bySize := slices.Clone(set.Owners)
	slices.SortStableFunc(bySize, func(a, b dataset.Owner) int { return len(b.Samples) - len(a.Samples) })
	chosen := bySize[:clients]
	slices.SortFunc(chosen, func(a, b dataset.Owner) int { return int(a.Samples[0] - b.Samples[0]) })
	return chosen
}
