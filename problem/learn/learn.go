package learn

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"

	"weir/internal/semantics"
	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
)

// Random streams: each use of the run's seed draws from a separate stream.
const (
	initRandomStream = iota + 0x1ea41
	partitionRandomStream
	trainingRandomStream
	validationRandomStream
)

// Problem is a data set divided among clients, and a network to train on it. It implements
// problem.Problem[float32].
type Problem struct {
	problem.Description

	dataSet           *dataset.Set
	network           *network.Network
	partition         *partition.Partition
	seed              uint64
	localTraining     problem.Local
	learningRate      problem.LearningRate
	l2                float64
	isConvex          bool
	evaluationSplit   string // the evaluated samples: test, validation or train
	metric            string // name of the accuracy metric, or of R² for regression
	addsTrainAccuracy bool   // an evaluation also measures the training samples, because the config asks for that
	isFirstPositive   bool   // problem.positive names the first of two classes
	unknownTestRows   int    // test rows whose label the model cannot predict; they are not in the data set
	maxBatchSize      int    // maximum number of samples in one forward pass

	targetSumOfSquares float64 // regression: sum of the evaluated targets' squared deviations from their mean

	evaluators sync.Pool // of *evaluator
}

// Float64 implements problem.Config.
func (Config) Float64() bool { return false }

// Open implements problem.Config: it loads the data set and divides it among the clients.
func (c Config) Open(ctx context.Context, r problem.Run) (any, error) {
	if c.HasOwnTables() {
		return c.openSiteProblem(ctx, r)
	}
	return c.open(r)
}

func (c Config) open(r problem.Run) (*Problem, error) {
	p := &Problem{seed: r.Seed, localTraining: r.Local, learningRate: r.LearningRate(), l2: c.L2}
	_, p.isConvex = c.Model.Model.(network.Convex)
	var err error
	if p.dataSet, err = c.Read(r); err != nil {
		return nil, problem.Fault("problem.dataset", "%w", err)
	}
	if r.Cluster { // the machines of a cluster may have different copies of the data
		p.Content = p.dataSet.Digest()
	}
	if err := p.applyWarmStartPreprocessing(&r); err != nil {
		return nil, err
	}
	whole := p.dataSet // a validation split has no owners
	if err := p.partitionData(c.Partition, r); err != nil {
		return nil, err
	}
	p.announcePartition(c, whole, &r)
	if !r.Validation {
		p.Warnings = append(p.Warnings, p.dataSet.TestWarnings...)
		p.unknownTestRows = p.dataSet.UnknownTestRows
	}
	if err := errors.Join(p.chooseEvaluationSplit(&r), p.choosePositiveClass(c.Positive)); err != nil {
		return nil, err
	}
	p.announceGuesses(c, &r)
	if p.network, err = c.Model.buildNetwork(p.dataSet); err != nil {
		return nil, err
	}
	if err := c.checkClassWeights(p.dataSet); err != nil {
		return nil, err
	}
	if c.ClassWeights == balancedWeights {
		p.network.Weights = p.balancedClassWeights()
	}
	p.Dim, p.Tensors, p.Samples = p.network.Params, p.network.Tensors(), make([]int, p.partition.Clients())
	largest := 0
	for i := range p.Samples {
		p.Samples[i] = p.partition.Size(i)
		largest = max(largest, p.Samples[i])
	}
	p.Data, p.Preprocessing = Summary(p.dataSet, p.Samples), &p.dataSet.Preprocessing
	if p.localTraining.Batch > 0 {
		largest = min(largest, p.localTraining.Batch)
	}
	p.maxBatchSize = min(largest, p.network.MaxBatchSize())
	return p, nil
}

// Read reads the data set of a run.
func (c Config) Read(r problem.Run) (*dataset.Set, error) {
	context := 1
	if m, ofText := c.Model.Model.(network.TextModel); ofText {
		context = m.ContextLength()
	}
	options := c.readerOptions(&r)
	options.Seed, options.Context, options.Clients = r.Seed, context, c.Owners
	// A config that names a metric of the training rows was written for a run without a test table.
	namesTrainMetric := strings.HasPrefix(r.Target, "train_") || strings.HasPrefix(r.Best, "train_")
	options.TestTable = strings.TrimSuffix(string(c.Test), ".gz")
	options.SplitsAcronyms = semantics.Has(r.Rules.Number(), semantics.TestTablesAfterAcronyms) && !namesTrainMetric
	if _, isNatural := c.Partition.Rule.(partition.Natural); isNatural {
		options.FileOwners = r.Clients
	}
	if !options.GuessesFreely {
		start, _, _ := readStartPreprocessing(&r) //nolint:errcheck // applyWarmStartPreprocessing reports it
		options.StartColumns = start.Columns
	}
	return openCachedSet(string(c.Dataset), options, r.Shared)
}

// readerOptions returns the options that a site's own table shares with other data sets.
func (c Config) readerOptions(r *problem.Run) dataset.Options {
	lacks := func(b semantics.Behaviour) bool { return !semantics.Has(r.Rules.Number(), b) }
	return dataset.Options{
		Folder: r.Data, OtherFolders: r.OtherData,
		Label: c.Label, Missing: c.Missing, Categories: c.Categories, Task: c.Task, Exclude: c.Exclude, Sheet: c.Sheet,
		FirstReader: lacks(semantics.CleanedTables), Unchecked: lacks(semantics.CheckedTables),
		IgnoresClassNames: lacks(semantics.NamedClassColumns), HoldsOutByWord: lacks(semantics.HeldOutNeedsContrast),
		IgnoresDeclaredTypes: lacks(semantics.DeclaredTypes), GuessesFreely: lacks(semantics.CautiousTableGuesses),
	}
}

// partitionData divides the samples among the clients, and holds out a validation split. The split
// is drawn from all samples, or from each client's samples if the partition is predefined.
func (p *Problem) partitionData(scheme Partition, r problem.Run) (err error) {
	_, predefined := scheme.Rule.(partition.Predefined)
	if r.Validation && !predefined {
		p.dataSet = p.dataSet.HoldOut(r.Seed, validationRandomStream)
	}
	if p.partition, err = scheme.splitSet(p.dataSet, r.Clients, r.Seed); err != nil || !r.Validation || !predefined {
		return err
	}
	rest, held := p.partition.HoldOut(dataset.HoldOutDivisor, rand.New(rand.NewPCG(r.Seed, validationRandomStream)))
	if len(held) == 0 {
		return problem.Fault("evaluate.split", "must be test: a validation split needs a client with at least 3 samples")
	}
	p.dataSet, p.partition = p.dataSet.WithTestSamples(held), rest
	return nil
}

// balancedClassWeights gives all classes the same weight in the objective: with n samples and k
// classes, each class has the total weight n/k.
func (p *Problem) balancedClassWeights() []float32 {
	counts := make([]int, p.dataSet.Classes)
	for _, sample := range p.partition.All() {
		counts[p.dataSet.Train.Label(int(sample))]++
	}
	weights := make([]float32, len(counts))
	for class, n := range counts {
		weights[class] = float32(float64(len(p.partition.All())) / float64(len(counts)*max(1, n)))
	}
	return weights
}

// openCachedSet opens a data set, or reuses another run's copy. Sharing is safe: sets are
// immutable.
func openCachedSet(name string, o dataset.Options, shared *sync.Map) (*dataset.Set, error) {
	if shared == nil {
		return dataset.Open(name, o)
	}
	type cacheKey string
	key := cacheKey(fmt.Sprintf("%q %#v", name, o))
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
	p.network.InitParams(x, rand.New(rand.NewPCG(p.seed, initRandomStream)))
	return nil
}

var _ problem.Problem[float32] = (*Problem)(nil)
