package learn

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"weir/internal/suite"
	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
	"weir/vec"
)

// rounds runs FedAvg on x: each round, that many clients drawn at random work on the model, and
// their updates are weighted by their data.
func rounds(tb testing.TB, p *Problem, x []float32, n, clients int, seed uint64, after func(round int)) {
	tb.Helper()
	random := rand.New(rand.NewPCG(seed, 1))
	delta, sum := make([]float32, p.Dim), make([]float32, p.Dim)
	o := p.Operator()
	for round := range n {
		clear(sum)
		chosen := random.Perm(p.Clients())[:clients]
		total := 0
		for _, c := range chosen {
			total += p.Samples[c]
		}
		for _, c := range chosen {
			if _, err := o.Work(context.Background(), problem.Round{Client: c, Seed: random.Uint64()}, x, delta); err != nil {
				tb.Fatal(err)
			}
			vec.Axpy(sum, float32(p.Samples[c])/float32(total), delta)
		}
		vec.Axpy(x, -1, sum)
		after(round)
	}
}

func perceptron(hidden ...int) network.MLP {
	return network.MLP{Hidden: hidden, Activation: network.ReLU}
}

func fashion(seed uint64) setup {
	c := defaults()
	c.Seed = seed
	c.Dataset = "fashion-mnist"
	c.Model.Model = perceptron(128)
	c.Partition = Partition{partition.Dirichlet{Alpha: 0.1}}
	return c
}

// accuracies trains a config for n rounds of ten clients and returns the test accuracy after each.
func accuracies(t *testing.T, c setup, dir string, n int) []float64 {
	t.Helper()
	p := open(t, c, dir)
	x := make([]float32, p.Dim)
	if err := p.Start(x); err != nil {
		t.Fatal(err)
	}
	all := make([]float64, n)
	rounds(t, p, x, n, 10, c.Seed, func(round int) {
		all[round], _ = evaluate(p, x, problem.Sequential).Get("test_accuracy")
	})
	return all
}

// A few rounds of every model on real data learn what they should by then.
func TestModelsLearn_Data(t *testing.T) {
	for _, test := range []struct {
		set       dataset.Name
		model     network.Model
		partition partition.Rule
		lr        float64
		rounds    int
		want      float64
	}{
		{"fashion-mnist", network.Logistic{}, partition.IID{}, .05, 3, .78},
		{"fashion-mnist", perceptron(128), partition.IID{}, .05, 5, .77},
		{"mnist", network.MLP{Hidden: []int{64, 64}, Activation: network.SELU}, partition.Shards{Each: 2}, .05, 10, .60},
		{"mnist", network.CNN{Activation: network.ReLU}, partition.IID{}, .05, 1, .60},
		{"a9a", perceptron(16), partition.IID{}, .1, 20, .82},
		{"shakespeare", network.Char{MLP: perceptron(64), Context: 8, Embedding: 8}, partition.Natural{}, .3, 3, .30},
	} {
		t.Run(string(test.set)+" "+network.Models.NameOf(test.model), func(t *testing.T) {
			c := fashion(1)
			c.Dataset, c.Model.Model, c.Partition = test.set, test.model, Partition{test.partition}
			c.Local.LR = test.lr
			all := accuracies(t, c, suite.Data(t, string(test.set)), test.rounds)
			if last := all[len(all)-1]; last < test.want {
				t.Errorf("accuracy %.3f after %d rounds, want %.3f: %.3f", last, test.rounds, test.want, all)
			}
		})
	}
}

// The reference points of federated averaging on Fashion-MNIST: 100 clients, 10 a round, batch 32,
// rate .05, one epoch, 100 rounds.
func TestReferenceAccuracies_Data(t *testing.T) {
	dir := suite.Data(t, "fashion-mnist")
	for seed := uint64(1); seed <= uint64(suite.Repeats(1, 3)); seed++ {
		for _, test := range []struct {
			partition                  partition.Rule
			best, bestTo, last, lastTo float64
		}{{partition.Dirichlet{Alpha: 0.1}, .80, .85, .74, .84}, {partition.IID{}, .85, .87, .85, .87}} {
			c := fashion(seed)
			c.Partition.Rule = test.partition
			began := time.Now()
			all := accuracies(t, c, dir, 100)
			best, last := slices.Max(all), 0.0
			for _, a := range all[90:] {
				last += a / 10
			}
			t.Logf("%T, seed %d: best %.4f, mean of the last ten %.4f, in %.1f s", test.partition, seed, best, last,
				time.Since(began).Seconds())
			if best < test.best || best > test.bestTo || last < test.last || last > test.lastTo {
				t.Errorf("%T, seed %d: best %.4f, last %.4f, want them in [%g, %g] and [%g, %g]", test.partition, seed, best, last,
					test.best, test.bestTo, test.last, test.lastTo)
			}
		}
	}
}
