package partition

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"weir/kind"
	"weir/problem/learn/dataset"
)

// Shards sorts the samples by class, cuts them into shards, and gives every client some of them at
// random (McMahan et al. 2017, section 3).
type Shards struct {
	Each int `yaml:"shards" range:"[1,10000000]" doc:"shards per client; each is a slice of the samples sorted by label"`
}

var shardsKind = kind.Kind[Rule]{
	Name: "shards", Doc: "pathological non-IID: each client gets a few label-sorted shards (McMahan et al. 2017)", Default: Shards{2},
}

// Assign implements Rule.
func (s Shards) Assign(set *dataset.Set, clients int, random *rand.Rand) (*Partition, error) {
	shards := clients * s.Each
	if err := checkEnoughSamples(set, shards, fmt.Sprintf("shards of %d clients", clients)); err != nil {
		return nil, err
	}
	cut := splitEvenly(slices.Concat(samplesByClass(set)...), shards)
	lists := make([][]int32, clients)
	for i, shard := range random.Perm(shards) {
		lists[i/s.Each] = append(lists[i/s.Each], cut.SamplesOf(shard)...)
	}
	return New(lists), nil
}
