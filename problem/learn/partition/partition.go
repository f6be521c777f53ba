// Package partition divides the samples of a data set among the clients.
//
// A partition is one list of sample indices, in which each client has a contiguous range. It takes
// 4 bytes per sample, and does not copy the data.
package partition

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"weir/kind"
	"weir/problem"
	"weir/problem/learn/dataset"
)

// Rule is a scheme for partitioning the training samples.
type Rule interface {
	// Assign assigns samples to every client. A *kind.Fault names the invalid key, such as
	// clients.count.
	Assign(set *dataset.Set, clients int, random *rand.Rand) (*Partition, error)
}

// Rules is the registry of partition schemes.
var Rules = kind.NewTable("partition", iidKind, dirichletKind, shardsKind, sortedKind, naturalKind, fileKind)

// Predefined marks a Rule whose assignment is predefined and refers to the complete data set. Validation
// data is therefore held out after partitioning, from each client's samples.
type Predefined interface{ IsPredefined() }

// Partition assigns samples to clients.
type Partition struct {
	sampleIndices []int32
	clientOffsets []int32 // client i holds sampleIndices[clientOffsets[i]:clientOffsets[i+1]]
}

// New returns the partition with the given samples of each client.
func New(lists [][]int32) *Partition {
	p := &Partition{sampleIndices: slices.Concat(lists...), clientOffsets: make([]int32, 1, len(lists)+1)}
	for _, list := range lists {
		p.clientOffsets = append(p.clientOffsets, p.clientOffsets[len(p.clientOffsets)-1]+int32(len(list)))
	}
	return p
}

// HoldOut removes a random 1/inverse of each client's samples. It returns the removed samples, and
// the partition of the rest, re-indexed for a data set without the removed samples.
func (p *Partition) HoldOut(inverse int, random *rand.Rand) (rest *Partition, held []int32) {
	lists := make([][]int32, p.Clients())
	for i := range lists {
		list := slices.Clone(p.SamplesOf(i))
		random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		n := min((len(list)+inverse/2)/inverse, len(list)-1)
		held = append(held, list[:n]...)
		lists[i] = slices.Sorted(slices.Values(list[n:]))
	}
	slices.Sort(held)
	for _, list := range lists {
		for i, sample := range list {
			before, _ := slices.BinarySearch(held, sample)
			list[i] = sample - int32(before)
		}
	}
	return New(lists), held
}

// Clients is the number of clients.
func (p *Partition) Clients() int { return len(p.clientOffsets) - 1 }

// Size is the number of a client's samples.
func (p *Partition) Size(client int) int {
	return int(p.clientOffsets[client+1] - p.clientOffsets[client])
}

// SamplesOf returns a client's samples, read-only.
func (p *Partition) SamplesOf(client int) []int32 {
	return p.sampleIndices[p.clientOffsets[client]:p.clientOffsets[client+1]]
}

// All returns all clients' samples, client by client, read-only.
func (p *Partition) All() []int32 { return p.sampleIndices }

// checkEnoughSamples returns an error if there are fewer training samples than pieces.
func checkEnoughSamples(set *dataset.Set, pieces int, unit string) error {
	if n := set.Train.Len(); n < pieces {
		return problem.Fault("clients.count", "too few samples: there are %d for %d %s in %s", n, pieces, unit, set.Name)
	}
	return nil
}

// splitEvenly cuts order into pieces whose lengths differ by at most one.
func splitEvenly(order []int32, pieces int) *Partition {
	p := &Partition{sampleIndices: order, clientOffsets: make([]int32, pieces+1)}
	for i := range p.clientOffsets {
		p.clientOffsets[i] = int32(int64(i) * int64(len(order)) / int64(pieces))
	}
	return p
}

// samplesByClass lists the sample indices of every class in increasing order. For regression, the
// classes are ranges of the target, and the samples are ordered by target.
func samplesByClass(set *dataset.Set) [][]int32 {
	classes := make([][]int32, set.Classes)
	for i := range set.Train.Len() {
		class := set.Train.Label(i)
		classes[class] = append(classes[class], int32(i))
	}
	if targets, _ := set.Train.(dataset.Targets); set.IsRegression() {
		for _, class := range classes {
			slices.SortStableFunc(class, func(a, b int32) int { return cmp.Compare(targets.Target(int(a)), targets.Target(int(b))) })
		}
	}
	return classes
}
