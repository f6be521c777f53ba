package main

import (
	"math/rand/v2"

	"weir/vec"
)

// suite is a family of environments, with the table that compares policies in them.
type suite struct {
	generate  func(id int) Env
	baselines []string
	print     func(lines []Line)
}

var suites = map[string]suite{
	"scratch": {generateEnv, allBaselines, printScratchComparison},
	"warm":    {generateWarmEnv, []string{"fedavg", "fedbuff"}, printWarmComparison},
	"equal":   {generateEqualEnv, []string{"fedavg"}, printDropComparison},
}

// The ways in which a pretrained model differs from the one that the sites need.
const (
	sameTask      = "same task"
	shiftedInputs = "shifted inputs"
	newHead       = "new head"
)

// warmRounds is the length of a run that starts from a pretrained model, in rounds of the slowest site.
const warmRounds = 10

// generateWarmEnv describes the fine-tuning of a pretrained model at 1 to 10 sites.
func generateWarmEnv(id int) Env {
	r := rand.New(rand.NewPCG(uint64(id), 20261229))
	e := Env{ID: id, Suite: "warm", Rounds: warmRounds, Pretrain: 2000, Epochs: 1}
	e.Data = pickRandom(r, "mixture", "fashion-mnist", "fashion-mnist", "mnist")
	e.Clients = pickRandom(r, 1, 2, 2, 3, 3, 4, 4, 5, 6, 8, 10)
	e.Active, e.Train = e.Clients, pickRandom(r, 600, 1200, 2400)
	e.Speed = pickRandom(r, "kind: fixed", "kind: fixed", "kind: uniform, spread: 0.03", "kind: uniform, spread: 0.3",
		"kind: lognormal, sigma: 0.5", "kind: two-class, slow: 0.15, factor: 4")
	e.Split = pickRandom(r, "iid", "iid", "zipf", "dirichlet 1", "dirichlet 0.3")
	e.Batch, e.Steps, e.Hidden = pickRandom(r, 16, 32), pickRandom(r, 10, 30, 100), pickRandom(r, 16, 32, 64)
	e.LR = pickRandom(r, .02, .05, .1, .2)
	e.Start = pickRandom(r, sameTask, shiftedInputs, newHead)
	if e.Adam = r.IntN(2) == 0; e.Adam {
		e.WeightDecay = .01
	}
	return e
}

// generateEqualEnv describes training from scratch with 3 to 50 equally fast clients, whose long
// rounds on non-IID data provoke oscillations.
func generateEqualEnv(id int) Env {
	r := rand.New(rand.NewPCG(uint64(id), 20261230))
	e := Env{ID: id, Suite: "equal", Rounds: 20, Speed: "kind: fixed", Train: 2400}
	e.Data = pickRandom(r, "mixture", "fashion-mnist", "fashion-mnist", "mnist")
	e.Clients = pickRandom(r, 3, 4, 6, 10, 16, 24, 36, 50)
	e.Active = pickRandom(r, e.Clients, e.Clients, min(10, e.Clients)) // 10 is the default concurrency
	e.Split = pickRandom(r, "iid", "dirichlet 1", "dirichlet 0.3", "dirichlet 0.1", "dirichlet 0.1", "shards")
	e.Batch, e.Epochs, e.Hidden = pickRandom(r, 8, 16, 32), pickRandom(r, 1, 2, 5), pickRandom(r, 0, 16, 32, 64)
	e.LR = pickRandom(r, .02, .05, .1, .2)
	return e
}

// pretrain trains the initial parameters x with SGD, on samples that no site holds.
func (t *learningTask) pretrain(x []float32) {
	const steps, rate = 600, .1
	e, random := t.env, rand.New(rand.NewPCG(uint64(t.env.ID), 12))
	initial, gradient, batch := vec.Clone(x), make([]float32, len(x)), make([]int32, maxBatchSize)
	for range steps {
		for i := range batch {
			batch[i] = int32(e.Train + random.IntN(e.Pretrain))
		}
		t.evaluator.computeGradient(x, gradient, batch, false)
		vec.Axpy(x, -rate, gradient)
	}
	if e.Start == newHead {
		head := len(x) - (e.Hidden+1)*numClasses
		copy(x[head:], initial[head:])
	}
}

// shiftPretrainingInputs gives each feature of the pretraining samples another scale and offset.
func (e Env) shiftPretrainingInputs(t sampleTable, r *rand.Rand) {
	scales, offsets := sampleNormal(r, numFeatures, .7), sampleNormal(r, numFeatures, .7)
	for i := e.Train; i < e.Train+e.Pretrain; i++ {
		for k, v := range t.features[i] {
			t.features[i][k] = v*(1+scales[k]) + offsets[k]
		}
	}
}
