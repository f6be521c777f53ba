package main

import (
	"context"
	"math"
	"math/rand/v2"

	"weir/problem"
	"weir/problem/learn"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
	"weir/vec"
)

// learningTask is the learning problem of an environment. It is both a problem.Config and the
// problem.Problem that this opens. The built-in problem has no Adam, BatchNorm, embeddings or drift,
// and a trainer in Python would take a hundred times as long.
type learningTask struct {
	learn.Config // plans the samples of a round, for round times that grow with the data

	env         Env
	description *problem.Description
	split       *partition.Partition
	newModel    func() model
	evaluator   model
	initial     []float32 // the parameters of version 0

	// driftVersion is the first version of the run in progress that sees the changed data.
	driftVersion uint64
	drifted      bool
}

// newLearningTask generates an environment's data. Dir holds the public data sets.
func newLearningTask(e Env, dir string) *learningTask {
	samples := e.generateSamples(dir)
	set := &dataset.Set{
		Features: numFeatures, Classes: numClasses, Train: sampleTable{samples.features[:e.Train], samples.labels[:e.Train]},
	}
	t := &learningTask{Config: learn.DefaultConfig(), env: e, split: e.splitSamples(set)}
	var architecture network.Model = network.Logistic{}
	if e.Hidden > 0 {
		architecture = network.MLP{Hidden: []int{e.Hidden}, Activation: network.ReLU}
	}
	n := must(architecture.New(set))
	t.newModel = func() model { return &classifier{samples, n, n.NewPass(maxBatchSize), e.Normalised} }
	if e.Data == "ratings" {
		f := newFactorisation(t.split, e.Train, rand.New(rand.NewPCG(uint64(e.ID), 9)))
		t.newModel = func() model { return f }
	}
	sizes := make([]int, e.Clients)
	for i := range sizes {
		sizes[i] = t.split.Size(i)
	}
	t.evaluator, t.description = t.newModel(), describeSizes(sizes)
	t.description.Tensors = t.evaluator.tensors()
	for _, tensor := range t.description.Tensors {
		t.description.Dim += tensor.Size()
	}
	t.initial = make([]float32, t.description.Dim)
	t.evaluator.initParams(t.initial, rand.New(rand.NewPCG(uint64(e.ID), 10)))
	if e.Pretrain > 0 {
		t.pretrain(t.initial)
	}
	return t
}

// describeSizes describes clients of the given sizes. Rounds run one at a time, on the simulator's
// event loop, so they may read task.driftVersion.
func describeSizes(sizes []int) *problem.Description {
	return &problem.Description{Samples: sizes, Rounds: 1}
}

func (t *learningTask) Open(context.Context, problem.Run) (any, error) { return t, nil }
func (t *learningTask) Describe() *problem.Description                 { return t.description }

func (t *learningTask) Start(x []float32) error {
	copy(x, t.initial)
	return nil
}

func (t *learningTask) Evaluate(_ context.Context, x []float32, _ problem.Each) (problem.Metrics, error) {
	return problem.Metrics{{Name: "test_accuracy", Value: t.evaluator.measureAccuracy(x, t.drifted)}}, nil
}

func (t *learningTask) Operator() problem.Operator[float32] {
	n := t.description.Dim - t.description.Means()
	return &trainer{
		task: t, model: t.newModel(), gradient: make([]float32, n),
		adamFirstMoment: make([]float32, n), adamSecondMoment: make([]float32, n),
	}
}

// trainer runs the clients' rounds, with SGD, Adam or AdamW.
type trainer struct {
	task                              *learningTask
	model                             model
	gradient                          []float32
	adamFirstMoment, adamSecondMoment []float32 // Adam's moments, which start at 0 in every round
	sampleOrder                       []int32
}

// adamLearningRateFactor turns an environment's rate for SGD into a typical rate for Adam.
const adamLearningRateFactor = 0.05

func (o *trainer) Work(_ context.Context, r problem.Round, x, delta []float32) (report problem.Report, err error) {
	e, random := &o.task.env, rand.New(rand.NewPCG(r.Seed, 11))
	rate, drifted := e.LR, o.task.drifted && r.Version >= o.task.driftVersion
	if e.RateFactor > 0 && r.Client%3 == 1 {
		rate *= e.RateFactor
	}
	w, own := delta, o.task.split.SamplesOf(r.Client)
	copy(w, x)
	var rest []int32 // the samples that remain in the current epoch
	for report.Steps < e.Steps || e.Steps == 0 && report.Samples < e.Epochs*len(own) {
		if len(rest) == 0 {
			o.sampleOrder = append(o.sampleOrder[:0], own...)
			rest = o.sampleOrder
		}
		n := min(e.Batch, len(rest))
		for i := range n {
			j := i + random.IntN(len(rest)-i)
			rest[i], rest[j] = rest[j], rest[i]
		}
		report.Loss += o.model.computeGradient(w, o.gradient, rest[:n], drifted)
		rest, report.Steps, report.Samples = rest[n:], report.Steps+1, report.Samples+n
		if e.Adam {
			o.stepAdam(w, rate*adamLearningRateFactor, report.Steps)
		} else {
			vec.Axpy(w[:len(o.gradient)], float32(-rate), o.gradient)
		}
	}
	report.Loss /= float64(report.Samples)
	vec.Sub(delta, x, w)
	return report, nil
}

func (o *trainer) stepAdam(w []float32, rate float64, step int) {
	const beta1, beta2, epsilon = .9, .999, 1e-8
	if step == 1 {
		clear(o.adamFirstMoment)
		clear(o.adamSecondMoment)
	}
	if decay := o.task.env.WeightDecay; decay > 0 {
		vec.Scale(w[:len(o.gradient)], float32(1-rate*decay))
	}
	corrected := float32(rate * math.Sqrt(1-math.Pow(beta2, float64(step))) / (1 - math.Pow(beta1, float64(step))))
	for i, g := range o.gradient {
		if g > -epsilon && g < epsilon { // the squares of such values are denormal, and slow
			g = 0
		}
		o.adamFirstMoment[i] = beta1*o.adamFirstMoment[i] + (1-beta1)*g
		o.adamSecondMoment[i] = beta2*o.adamSecondMoment[i] + (1-beta2)*g*g
		w[i] -= corrected * o.adamFirstMoment[i] / (float32(math.Sqrt(float64(o.adamSecondMoment[i]))) + epsilon)
	}
}
