package partition

import (
	"math/rand/v2"

	"weir/kind"
	"weir/problem/learn/dataset"
)

// IID divides the samples at random and evenly.
type IID struct{}

var iidKind = kind.Kind[Rule]{Name: "iid", Doc: "IID: uniformly random, in equal parts", Default: IID{}}

// Assign implements Rule.
func (IID) Assign(set *dataset.Set, clients int, random *rand.Rand) (*Partition, error) {
	if err := checkEnoughSamples(set, clients, "clients"); err != nil {
		return nil, err
	}
	order := make([]int32, set.Train.Len())
	for i := range order {
		order[i] = int32(i)
	}
	random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	return splitEvenly(order, clients), nil
}
