package learn

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"

	"gonum.org/v1/gonum/blas/blas32"

	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
	"weir/vec"
)

// sgdOperator runs local SGD. It holds the buffers for one batch, plus gradient and momentum
// vectors if the optimiser needs them.
type sgdOperator struct {
	problem      *Problem
	pass         *network.Pass
	randomSource *rand.PCG
	random       *rand.Rand // draws from source
	epochOrder   []int32    // the client's sample indices, shuffled for the current epoch
	grad         []float32
	velocity     []float32
	lr           float64 // learning rate of the current round
}

// Operator returns a new operator.
func (p *Problem) Operator() problem.Operator[float32] {
	source := new(rand.PCG)
	return &sgdOperator{problem: p, pass: p.network.NewPass(p.maxBatchSize), randomSource: source, random: rand.New(source)}
}

// Work trains the model on the client's data. Until the end, delta holds the local model.
func (o *sgdOperator) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	samples := o.problem.partition.SamplesOf(r.Client)
	todo := computeRoundLimits(o.problem.localTraining, len(samples), r)
	o.randomSource.Seed(r.Seed, trainingRandomStream)
	o.lr = o.problem.learningRate.Of(r)
	o.resetMomentum()
	w := delta
	single := (todo.maxSteps == 1 || todo.maxSamples <= todo.batchSize) && o.canUpdateInPlace(todo.batchSize) &&
		o.problem.localTraining.Prox == 0
	if !single {
		copy(w, x)
	}

	var report problem.Report
	var rest []int32 // samples remaining in the current epoch
	for todo.maxSteps > 0 && todo.maxSamples > 0 {
		if err := ctx.Err(); err != nil {
			return problem.Report{}, err
		}
		if len(rest) == 0 {
			o.epochOrder = append(o.epochOrder[:0], samples...)
			rest = o.epochOrder
		}
		n := min(todo.batchSize, todo.maxSamples, len(rest))
		if n < len(samples) { // a full batch needs no shuffling
			drawBatch(rest, n, o.random)
		}
		var loss, squares float64
		if single {
			loss, squares = o.singleStep(x, delta, rest[:n])
		} else {
			loss, squares = o.step(w, x, rest[:n])
		}
		report.Loss += loss
		report.RMS += squares
		rest = rest[n:]
		todo.maxSteps--
		todo.maxSamples -= n
		report.Steps++
		report.Samples += n
	}
	report.Loss /= float64(report.Samples)
	report.RMS = math.Sqrt(report.RMS / float64(report.Samples))
	if !single {
		vec.Sub(delta, x, w)
	}
	return report, nil
}

// roundLimits holds a round's batch size and limits. The round ends at the first limit reached.
type roundLimits struct{ batchSize, maxSteps, maxSamples int }

// Plan implements problem.Planned.
func (Config) Plan(l problem.Local, n int, r problem.Round) int {
	todo := computeRoundLimits(l, n, r)
	if todo.maxSamples < math.MaxInt {
		return todo.maxSamples
	}
	pass := (n + todo.batchSize - 1) / todo.batchSize // steps per epoch; the last batch may be smaller
	return todo.maxSteps/pass*n + todo.maxSteps%pass*todo.batchSize
}

// computeRoundLimits returns the limits for a client with n samples: from r if set, else from the
// config.
func computeRoundLimits(l problem.Local, n int, r problem.Round) roundLimits {
	w := roundLimits{batchSize: n, maxSteps: math.MaxInt, maxSamples: math.MaxInt}
	if l.Batch > 0 {
		w.batchSize = min(n, int(l.Batch))
	}
	if steps := cmp.Or(r.Steps, l.Steps); steps > 0 && r.Epochs == 0 {
		w.maxSteps = steps
		return w
	}
	epochs := cmp.Or(r.Epochs, l.Epochs)
	w.maxSamples = max(1, int(math.Round(min(epochs*float64(n), 1<<53))))
	return w
}

// drawBatch moves n random samples to the front: the first n steps of a Fisher-Yates shuffle.
func drawBatch(samples []int32, n int, random *rand.Rand) {
	for i := range n {
		j := i + random.IntN(len(samples)-i)
		samples[i], samples[j] = samples[j], samples[i]
	}
}

// resetMomentum zeroes the momentum buffer, allocating it on first use, if momentum is enabled.
func (o *sgdOperator) resetMomentum() {
	if o.problem.localTraining.Momentum == 0 {
		return
	}
	if o.velocity == nil {
		o.velocity = make([]float32, o.problem.Dim)
	}
	clear(o.velocity)
}

// step takes one step of SGD on w. It returns the sums of the samples' losses before the step, and
// of their squares. x is the round's base model.
func (o *sgdOperator) step(w, x []float32, samples []int32) (loss, squares float64) {
	if l := o.problem.localTraining; o.canUpdateInPlace(len(samples)) {
		loss, alpha, beta := o.forward(w, samples)
		o.pass.Backward(w, w, alpha, beta)
		if l.Prox != 0 {
			axpy(float32(o.lr*l.Prox), x, w)
		}
		return loss, o.pass.Squares
	}
	if o.grad == nil {
		o.grad = make([]float32, len(w))
	}
	loss, squares = o.accumulateGradient(w, samples)
	o.applyGradient(w, x)
	return loss, squares
}

// singleStep is step for a round with only one step: it writes x - w to delta in the same pass.
func (o *sgdOperator) singleStep(x, delta []float32, samples []int32) (loss, squares float64) {
	loss, alpha, beta := o.forward(x, samples)
	o.pass.BackwardDelta(x, delta, alpha, beta)
	return loss, o.pass.Squares
}

// canUpdateInPlace reports whether a step can update the weights without a gradient buffer.
func (o *sgdOperator) canUpdateInPlace(samples int) bool {
	return o.problem.localTraining.Momentum == 0 && o.problem.localTraining.Clip == 0 && samples <= o.problem.maxBatchSize
}

// forward returns the sum of the samples' losses, and the factors of a step: beta*w + alpha*g.
func (o *sgdOperator) forward(w []float32, samples []int32) (loss float64, alpha, beta float32) {
	l := o.problem.localTraining
	loadBatch(o.pass, o.problem.dataSet.Train, samples)
	loss, _ = o.pass.Forward(w, len(samples))
	return loss, float32(-o.lr / float64(len(samples))), float32(1 - o.lr*(o.problem.l2+l.WeightDecay+l.Prox))
}

// accumulateGradient writes the mean gradient of the samples' losses to o.grad, in micro-batches.
func (o *sgdOperator) accumulateGradient(w []float32, samples []int32) (loss, squares float64) {
	alpha, beta := 1/float32(len(samples)), float32(0)
	for len(samples) > 0 {
		n := min(len(samples), o.problem.maxBatchSize)
		loadBatch(o.pass, o.problem.dataSet.Train, samples[:n])
		sum, _ := o.pass.Forward(w, n)
		o.pass.Backward(w, o.grad, alpha, beta)
		loss += sum
		squares += o.pass.Squares
		samples, beta = samples[n:], 1
	}
	return loss, squares
}

// applyGradient takes a step along the gradient in o.grad. It applies, in this order: l2 and the
// FedProx term mu (w - x) (docs/local-training.md#local-training), gradient clipping, weight decay
// and momentum, as in torch.optim.SGD.
func (o *sgdOperator) applyGradient(w, x []float32) {
	l, g := o.problem.localTraining, o.grad
	if decay := o.problem.l2 + l.Prox; decay != 0 {
		axpy(float32(decay), w, g)
	}
	if l.Prox != 0 {
		axpy(float32(-l.Prox), x, g)
	}
	if norm := math.Sqrt(vec.Norm2(g)); l.Clip > 0 && norm > l.Clip {
		vec.Scale(g, float32(l.Clip/norm))
	}
	if l.WeightDecay != 0 {
		axpy(float32(l.WeightDecay), w, g)
	}
	if l.Momentum != 0 {
		vec.Scale(o.velocity, float32(l.Momentum))
		axpy(1, g, o.velocity)
		g = o.velocity
	}
	axpy(float32(-o.lr), g, w)
}

// axpy adds a*x to y.
func axpy(a float32, x, y []float32) {
	blas32.Axpy(a, blas32.Vector{N: len(x), Inc: 1, Data: x}, blas32.Vector{N: len(y), Inc: 1, Data: y})
}

// loadBatch copies the samples' features and labels into the input buffers of pass.
func loadBatch(pass *network.Pass, from dataset.Samples, samples []int32) {
	width := len(pass.X) / len(pass.Y)
	for i, s := range samples {
		if pass.Rows != nil {
			pass.Rows[i] = from.(dataset.Sparse).Row(int(s))
		} else {
			from.Read(pass.X[i*width:(i+1)*width], int(s))
		}
		if pass.Targets != nil {
			pass.Targets[i] = from.(dataset.Targets).Target(int(s))
		} else {
			pass.Y[i] = int32(from.Label(int(s)))
		}
	}
}
