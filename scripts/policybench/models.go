package main

import (
	"math"
	"math/rand/v2"

	"weir/problem"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
	"weir/vec"
)

// model is a model with its data. A value serves one goroutine.
type model interface {
	tensors() []problem.Tensor
	initParams(w []float32, r *rand.Rand)
	// computeGradient writes the gradient of a batch's mean loss at the trainable parameters to g,
	// updates the statistics in w, and returns the summed loss.
	computeGradient(w, g []float32, batch []int32, drifted bool) float64
	measureAccuracy(w []float32, drifted bool) float64
}

const maxBatchSize = 32

// classifier is softmax regression or an MLP, optionally behind a BatchNorm layer without scale and
// shift. The layer's running means and variances follow the network's parameters.
type classifier struct {
	samples       sampleTable
	network       *network.Network
	pass          *network.Pass
	usesBatchNorm bool
}

func (c *classifier) tensors() []problem.Tensor {
	all := c.network.Tensors()
	if c.usesBatchNorm {
		all = append(all, problem.Tensor{Name: "statistics", Shape: []int{2, numFeatures}, At: c.network.Params, Role: problem.Mean})
	}
	return all
}

func (c *classifier) initParams(w []float32, r *rand.Rand) {
	c.network.InitParams(w[:c.network.Params], r)
	for i := c.network.Params + numFeatures; i < len(w); i++ {
		w[i] = 1
	}
}

// loadSample copies a sample into a row of the batch. Drift exchanges two pairs of classes.
func (c *classifier) loadSample(row, sample int, drifted bool) {
	c.samples.Read(c.pass.X[row*numFeatures:][:numFeatures], sample)
	if c.pass.Y[row] = int32(c.samples.labels[sample]); drifted && c.pass.Y[row] < 4 {
		c.pass.Y[row] ^= 1
	}
}

// normalise standardises the first n rows of the batch with the given means and variances.
func (c *classifier) normalise(n int, statistics []float32) {
	const epsilon = 0.1 // the corners of images are nearly constant
	for k := range numFeatures {
		scale := float32(1 / math.Sqrt(float64(statistics[numFeatures+k])+epsilon))
		for i := k; i < n*numFeatures; i += numFeatures {
			c.pass.X[i] = (c.pass.X[i] - statistics[k]) * scale
		}
	}
}

func (c *classifier) computeGradient(w, g []float32, batch []int32, drifted bool) float64 {
	for row, sample := range batch {
		c.loadSample(row, int(sample), drifted)
	}
	n, params, running := len(batch), w[:c.network.Params], w[c.network.Params:]
	if c.usesBatchNorm {
		var statistics [2 * numFeatures]float32
		for k := range numFeatures {
			var mean, squares float32
			for i := k; i < n*numFeatures; i += numFeatures {
				mean, squares = mean+c.pass.X[i], squares+c.pass.X[i]*c.pass.X[i]
			}
			mean /= float32(n)
			statistics[k], statistics[numFeatures+k] = mean, max(0, squares/float32(n)-mean*mean)
		}
		c.normalise(n, statistics[:])
		vec.Scale(running, .9)
		vec.Axpy(running, .1, statistics[:])
	}
	loss, _ := c.pass.Forward(params, n)
	c.pass.Backward(params, g, 1/float32(n), 0)
	return loss
}

func (c *classifier) measureAccuracy(w []float32, drifted bool) float64 {
	correct := 0
	for first := c.samples.Len() - testSamples; first < c.samples.Len(); first += maxBatchSize {
		n := min(maxBatchSize, c.samples.Len()-first)
		for row := range n {
			c.loadSample(row, first+row, drifted)
		}
		if c.usesBatchNorm {
			c.normalise(n, w[c.network.Params:])
		}
		_, right := c.pass.Forward(w[:c.network.Params], n)
		correct += right
	}
	return float64(correct) / testSamples
}

// factorisation predicts a rating as the dot product of a user's and an item's embedding. Only the
// client that holds a user trains that user's row, and a batch touches few rows.
type factorisation struct {
	embeddingRows int
	ratings       []rating // the training samples, then the test samples
}

type rating struct {
	user, item int // rows of the embedding table
	value      float32
}

const embeddingRank, numItems, usersPerClient = 4, 24, 2

func newFactorisation(split *partition.Partition, train int, r *rand.Rand) *factorisation {
	f := &factorisation{embeddingRows: numItems + usersPerClient*split.Clients(), ratings: make([]rating, train+testSamples)}
	truth := sampleNormal(r, f.embeddingRows*embeddingRank, .7)
	draw := func(user int) rating {
		item := r.IntN(numItems)
		return rating{user, item, float32(vec.Dot(embedding(truth, user), embedding(truth, item)) + .1*r.NormFloat64())}
	}
	for client := range split.Clients() {
		for _, sample := range split.SamplesOf(client) {
			f.ratings[sample] = draw(numItems + usersPerClient*client + r.IntN(usersPerClient))
		}
	}
	for i := range testSamples {
		f.ratings[train+i] = draw(f.ratings[split.All()[r.IntN(len(split.All()))]].user)
	}
	return f
}

func embedding(w []float32, row int) []float32 { return w[row*embeddingRank:][:embeddingRank] }

func (f *factorisation) tensors() []problem.Tensor {
	return []problem.Tensor{{Name: "embeddings", Shape: []int{f.embeddingRows, embeddingRank}}}
}

func (*factorisation) initParams(w []float32, r *rand.Rand) { copy(w, sampleNormal(r, len(w), .3)) }

func (s rating) residual(w []float32) float64 {
	return vec.Dot(embedding(w, s.user), embedding(w, s.item)) - float64(s.value)
}

func (f *factorisation) computeGradient(w, g []float32, batch []int32, _ bool) (loss float64) {
	clear(g)
	for _, sample := range batch {
		s := f.ratings[sample]
		residual := s.residual(w)
		slope := float32(2*max(-1, min(1, residual))) / float32(len(batch)) // Huber's loss
		vec.Axpy(embedding(g, s.user), slope, embedding(w, s.item))
		vec.Axpy(embedding(g, s.item), slope, embedding(w, s.user))
		loss += residual * residual
	}
	return loss
}

// measureAccuracy returns the fraction of the test ratings that are predicted to within a half.
func (f *factorisation) measureAccuracy(w []float32, _ bool) float64 {
	correct := 0
	for _, s := range f.ratings[len(f.ratings)-testSamples:] {
		if math.Abs(s.residual(w)) < .5 {
			correct++
		}
	}
	return float64(correct) / testSamples
}
