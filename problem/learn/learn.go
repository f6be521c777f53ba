package learn

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"

	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
)

// Random streams: each use of the run's seed has its own.
const (
	startStream = iota + 0x1ea41
	partitionStream
	workStream
	splitStream
)

// Problem is a data set divided among clients, and a network to train on it. It implements
// problem.Problem[float32].
type Problem struct {
	problem.Description

	set      *dataset.Set
	network  *network.Network
	deal     *partition.Partition
	seed     uint64
	local    problem.Local
	schedule problem.Schedule
	l2       float64
	convex   bool
	metric   string // name of the accuracy
	batch    int    // largest number of samples in a pass

	evaluators sync.Pool // of *evaluator
}

// Float64 implements problem.Config.
func (Config) Float64() bool { return false }

// Open implements problem.Config: it loads the data set and divides it among the clients.
func (c Config) Open(_ context.Context, r problem.Run) (any, error) { return c.open(r) }

func (c Config) open(r problem.Run) (*Problem, error) {
	p := &Problem{seed: r.Seed, local: r.Local, schedule: r.Schedule, l2: c.L2}
	_, p.convex = c.Model.Model.(network.Convex)
	var err error
	if p.set, err = c.Read(r); err != nil {
		return nil, problem.Fault("problem.dataset", "%w", err)
	}
	if r.Cluster { // whose machines may have other copies
		p.Content = p.set.Digest()
	}
	if err := p.adapt(&r); err != nil {
		return nil, err
	}
	if err := p.divide(c.Partition, r); err != nil {
		return nil, err
	}
	switch {
	case r.Validation:
		p.metric = "validation_accuracy"
	case p.set.Test == nil:
		p.metric = "train_accuracy"
	default:
		p.metric = "test_accuracy"
	}
	if err := errors.Join(p.measures("stop.target.metric", r.Target), p.measures("checkpoint.best", r.Best)); err != nil {
		return nil, err
	}
	if p.network, err = c.Model.network(p.set); err != nil {
		return nil, err
	}
	if c.ClassWeights == balanced {
		p.network.Weights = p.weights()
	}
	p.Dim, p.Tensors, p.Samples = p.network.Params, p.network.Tensors(), make([]int, p.deal.Clients())
	largest := 0
	for i := range p.Samples {
		p.Samples[i] = p.deal.Size(i)
		largest = max(largest, p.Samples[i])
	}
	p.Data, p.Preprocessing = Summary(p.set, p.Samples), &p.set.Preprocessing
	if p.local.Batch > 0 {
		largest = min(largest, p.local.Batch)
	}
	p.batch = min(largest, p.network.Chunk())
	return p, nil
}

// measures refuses the accuracy on a part that the data set lacks, as the value of a key.
func (p *Problem) measures(key, metric string) error {
	switch {
	case !strings.HasSuffix(metric, "accuracy") || metric == p.metric:
		return nil
	case p.set.Test == nil:
		return problem.Fault(key,
			"%s has no test part: must be train_accuracy, or validation_accuracy with evaluate.split: validation", p.set.Name)
	}
	return problem.Fault(key, "must be %s: that is what %s is measured by", p.metric, p.set.Name)
}

// Read reads the data set of a run.
func (c Config) Read(r problem.Run) (*dataset.Set, error) {
	context := 1
	if m, ofText := c.Model.Model.(network.OfText); ofText {
		context = m.ContextLength()
	}
	return openSet(string(c.Dataset), dataset.Options{
		Folder: r.Data, Seed: r.Seed, Context: context, Label: c.Label, Clients: c.Owners, Missing: c.Missing, Categories: c.Categories,
		FirstReader: r.Rules.Number() == 0, Unchecked: r.Rules.Number() < 4,
	}, r.Shared)
}

// divide divides the samples among the clients, and holds some out for validation: of all samples,
// or of each client's where the partition is given.
func (p *Problem) divide(by Partition, r problem.Run) (err error) {
	_, given := by.Rule.(partition.Whole)
	if r.Validation && !given {
		p.set = p.set.HoldOut(r.Seed, splitStream)
	}
	if p.deal, err = by.split(p.set, r.Clients, r.Seed); err != nil || !r.Validation || !given {
		return err
	}
	rest, held := p.deal.HoldOut(dataset.HeldOut, rand.New(rand.NewPCG(r.Seed, splitStream)))
	if len(held) == 0 {
		return problem.Fault("evaluate.split", "must be test: no client has the 3 samples of which one can be held out")
	}
	p.set, p.deal = p.set.Without(held), rest
	return nil
}

// weights gives all classes the same weight in the objective: n samples of k classes count n/k for
// each class.
func (p *Problem) weights() []float32 {
	counts := make([]int, p.set.Classes)
	for _, sample := range p.deal.All() {
		counts[p.set.Train.Label(int(sample))]++
	}
	weights := make([]float32, len(counts))
	for class, n := range counts {
		weights[class] = float32(float64(len(p.deal.All())) / float64(len(counts)*max(1, n)))
	}
	return weights
}

// openSet opens a data set, unless another run has opened it. Nobody changes a set.
func openSet(name string, o dataset.Options, shared *sync.Map) (*dataset.Set, error) {
	if shared == nil {
		return dataset.Open(name, o)
	}
	key := struct {
		name string
		dataset.Options
	}{name, o}
	if set, found := shared.Load(key); found {
		return set.(*dataset.Set), nil
	}
	set, err := dataset.Open(name, o)
	if err == nil {
		shared.Store(key, set)
	}
	return set, err
}

// Start writes the network's initial parameters into x: drawn from the seed, or zeros for logistic
// regression.
func (p *Problem) Start(x []float32) error {
	p.network.Start(x, rand.New(rand.NewPCG(p.seed, startStream)))
	return nil
}

var _ problem.Problem[float32] = (*Problem)(nil)
