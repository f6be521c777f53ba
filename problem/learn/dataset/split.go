package dataset

import (
	"math/rand/v2"
	"slices"
)

// HoldOutDivisor sets the size of the validation split: 1 in this many training samples.
const HoldOutDivisor = 6

// HoldOut returns a set whose test split is a validation split drawn from the training samples, for
// tuning hyperparameters without the test data. The draw depends only on seed, stream and number of
// samples. The original test split and the owners are dropped.
func (s *Set) HoldOut(seed, stream uint64) *Set {
	numbers := make([]int32, s.Train.Len())
	for i := range numbers {
		numbers[i] = int32(i)
	}
	random := rand.New(rand.NewPCG(seed, stream))
	random.Shuffle(len(numbers), func(i, j int) { numbers[i], numbers[j] = numbers[j], numbers[i] })
	held := max(1, len(numbers)/HoldOutDivisor)
	return s.WithTestSamples(numbers[:held])
}

// WithTestSamples returns a set whose test split is the given training samples. Its training split is the
// rest, in the same order.
func (s *Set) WithTestSamples(test []int32) *Set {
	test = slices.Sorted(slices.Values(test))
	train := make([]int32, 0, s.Train.Len()-len(test))
	for i, next := int32(0), test; int(i) < s.Train.Len(); i++ {
		if len(next) > 0 && next[0] == i {
			next = next[1:]
		} else {
			train = append(train, i)
		}
	}
	split := *s
	split.Train, split.Test, split.Owners = subset{s.Train, train}, subset{s.Train, test}, nil
	return &split
}

// subset is a view of the samples with the given indices.
type subset struct {
	parent  Samples
	indices []int32
}

func (s subset) Len() int                { return len(s.indices) }
func (s subset) Label(i int) int         { return s.parent.Label(int(s.indices[i])) }
func (s subset) Target(i int) float32    { return s.parent.(Targets).Target(int(s.indices[i])) }
func (s subset) Row(i int) Row           { return s.parent.(Sparse).Row(int(s.indices[i])) }
func (s subset) Read(x []float32, i int) { s.parent.Read(x, int(s.indices[i])) }
