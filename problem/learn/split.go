package learn

import (
	"math/rand/v2"

	"weir/problem/learn/dataset"
	"weir/problem/learn/partition"
)

// Split partitions samples given only their labels. The result is the same as for a data set with
// these labels.
func (p Partition) Split(labels []uint16, clients int, seed uint64) (*partition.Partition, error) {
	set := &dataset.Set{Name: "the labels", Train: labelOnlySamples(labels)}
	for _, label := range labels {
		set.Classes = max(set.Classes, int(label)+1)
	}
	return p.splitSet(set, clients, seed)
}

func (p Partition) splitSet(set *dataset.Set, clients int, seed uint64) (*partition.Partition, error) {
	return p.Assign(set, clients, rand.New(rand.NewPCG(seed, partitionRandomStream)))
}

// labelOnlySamples implements dataset.Samples with labels but no features.
type labelOnlySamples []uint16

func (l labelOnlySamples) Len() int              { return len(l) }
func (l labelOnlySamples) Label(i int) int       { return int(l[i]) }
func (labelOnlySamples) Read(_ []float32, _ int) {}
