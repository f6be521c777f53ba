// Package network implements the models that package learn trains: the forward and backward pass
// over a batch of samples.
//
// The parameters of a network are one flat vector of float32, layer after layer, owned by the
// caller. A Pass is the scratch memory of one goroutine; it allocates nothing in steady state.
// Matrices are row-major with one sample per row. Matrix products go through blas32, and so through
// package gemm.
package network

import (
	"math/rand/v2"

	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/vec"
)

// Network maps samples of Inputs features to Outputs class scores, with Params parameters. With two
// classes there is one score, the log-odds of class 1. A Network is immutable.
type Network struct {
	Inputs, Outputs, Params int
	Name                    string    // display name, such as MLP 784-128-10
	Sparse                  bool      // samples come as Rows; the first layer must be dense
	Regression              bool      // the single output predicts a number, with the squared error as loss
	Weights                 []float32 // class weights in the loss; nil means 1 for each class
	layers                  []layerWithParamRange
}

// layerWithParamRange is a layer and the range of its parameters in the flat vector.
type layerWithParamRange struct {
	layer
	paramStart, paramEnd int
}

// layer is one layer of a network. Its methods receive only that layer's parameters.
type layer interface {
	numParams() int
	tensors() []problem.Tensor // the parameter tensors, in vector order
	numOutputs() int           // output values per sample
	numSavedActivations() int  // values per sample that forward saves for backward, besides in and out
	initParams(w []float32, random *rand.Rand)
	forward(w []float32, b *batch)
	// backward replaces g.dst by g.beta*g.dst + g.alpha*(gradient with respect to w), and writes
	// the input gradient to b.inputGrad unless that is nil. It reads w before it writes g.dst,
	// which may alias w. It may change b.outputGrad.
	backward(w []float32, b *batch, g gradientTarget)
}

// batch holds a layer's inputs and outputs for n samples, and their gradients.
type batch struct {
	numSamples            int
	in, out               []float32
	sparseRows            []dataset.Row // replaces in for the first layer of a sparse network
	inputGrad, outputGrad []float32     // gradients of the loss with respect to in and out; inputGrad is nil for the first layer
	savedActivations      []float32
	scratch               []float32 // scratch space, as large as one sample's part of savedActivations
}

// gradientTarget says where and how parameter gradients are accumulated: see layer.backward.
type gradientTarget struct {
	dst         []float32
	alpha, beta float32
	baseWeights []float32 // if not nil, the update starts from these, and dst receives them minus the result
}

// beginUpdate returns the range of g.dst that a layer updates next. Call endUpdate afterwards.
func (g gradientTarget) beginUpdate(low, high int) []float32 {
	part := g.dst[low:high]
	if g.baseWeights != nil {
		copy(part, g.baseWeights[low:high])
	}
	return part
}

func (g gradientTarget) endUpdate(low, high int) {
	if g.baseWeights != nil {
		vec.Sub(g.dst[low:high], g.baseWeights[low:high], g.dst[low:high])
	}
}

// newNetwork chains layers into a network.
func newNetwork(name string, inputs int, layers ...layer) *Network {
	n := &Network{Name: name, Inputs: inputs}
	for _, l := range layers {
		low := n.Params
		n.Params += l.numParams()
		n.layers = append(n.layers, layerWithParamRange{l, low, n.Params})
		n.Outputs = l.numOutputs()
	}
	return n
}

// Tensors returns the names, shapes and offsets of the parameters. Names and shapes match the
// equivalent torch.nn.Sequential.
func (n *Network) Tensors() (all []problem.Tensor) {
	at := 0
	for _, l := range n.layers {
		for _, t := range l.tensors() {
			t.At = at
			at += t.Size()
			all = append(all, t)
		}
	}
	return all
}

// InitParams writes random initial parameters into w.
func (n *Network) InitParams(w []float32, random *rand.Rand) {
	for _, l := range n.layers {
		l.initParams(w[l.paramStart:l.paramEnd], random)
	}
}

// maxScratchFloats limits the scratch memory of a Pass to 16 MiB.
const maxScratchFloats = 1 << 22

// MaxBatchSize returns the largest batch size, from 1 to 512, that fits in the scratch memory limit.
func (n *Network) MaxBatchSize() int {
	floatsPerSample := n.Inputs
	if n.Sparse {
		floatsPerSample = 0
	}
	for _, l := range n.layers {
		floatsPerSample += 2*l.numOutputs() + l.numSavedActivations()
	}
	return max(1, min(512, maxScratchFloats/floatsPerSample))
}

// Pass holds the buffers for a network's forward and backward passes, for use by one goroutine.
type Pass struct {
	// X and Y hold the samples of the next batch: Inputs features and a class each. For a sparse
	// network, Rows has the features, and X is nil.
	X    []float32
	Rows []dataset.Row
	Y    []int32

	Targets []float32 // replaces Y for regression, and is nil otherwise

	// Squares is the sum of the squared losses of the last Forward.
	Squares float64

	network   *Network
	batches   []batch // one for each layer; buffers have room for the largest batch
	batchSize int
}

// NewPass returns scratch memory for batches of up to size samples.
func (n *Network) NewPass(size int) *Pass {
	p := &Pass{Y: make([]int32, size), network: n, batches: make([]batch, len(n.layers))}
	if n.Regression {
		p.Targets = make([]float32, size)
	}
	if n.Sparse {
		p.Rows = make([]dataset.Row, size)
		p.batches[0].sparseRows = p.Rows
	} else {
		p.X = make([]float32, size*n.Inputs)
	}
	in, dIn := p.X, []float32(nil)
	for i, l := range n.layers {
		b := &p.batches[i]
		b.in, b.inputGrad = in, dIn
		b.out, b.outputGrad = make([]float32, size*l.numOutputs()), make([]float32, size*l.numOutputs())
		b.savedActivations, b.scratch = make([]float32, size*l.numSavedActivations()), make([]float32, l.numSavedActivations())
		in, dIn = b.out, b.outputGrad
	}
	return p
}

// Forward computes the scores of the first n samples of X with parameters w. It returns the sum of
// their losses, and the number of correct predictions.
func (p *Pass) Forward(w []float32, n int) (loss float64, correct int) {
	p.batchSize = n
	for i, l := range p.network.layers {
		b := &p.batches[i]
		b.numSamples = n
		l.forward(w[l.paramStart:l.paramEnd], b)
	}
	last := &p.batches[len(p.batches)-1]
	if p.network.Regression {
		loss, p.Squares = squaredLoss(last.out[:n], p.Targets[:n], last.outputGrad)
	} else if outputs := p.network.Outputs; outputs > 1 {
		loss, p.Squares, correct = softmaxLoss(last.out[:n*outputs], p.Y[:n], last.outputGrad, p.network.Weights)
	} else {
		loss, p.Squares, correct = logisticLoss(last.out[:n], p.Y[:n], last.outputGrad, p.network.Weights)
	}
	return loss, correct
}

// Scores returns the outputs of the last Forward for one of its samples. They are valid until the next.
func (p *Pass) Scores(sample int) []float32 {
	return p.batches[len(p.batches)-1].out[sample*p.network.Outputs:][:p.network.Outputs]
}

// Backward must follow Forward with the same w. It replaces into by beta*into + alpha*g, where g is
// the gradient of the batch's summed loss. into may alias w: then alpha = -lr/n is a step of
// gradient descent, and beta applies weight decay.
func (p *Pass) Backward(w, into []float32, alpha, beta float32) {
	p.backward(w, func(low, high int) gradientTarget { return gradientTarget{into[low:high], alpha, beta, nil} })
}

// BackwardDelta is Backward for a single step of gradient descent that leaves w unchanged. It writes the
// pseudo-gradient w - (beta*w + alpha*g) to delta.
func (p *Pass) BackwardDelta(w, delta []float32, alpha, beta float32) {
	p.backward(w, func(low, high int) gradientTarget { return gradientTarget{delta[low:high], alpha, beta, w[low:high]} })
}

func (p *Pass) backward(w []float32, targetFor func(low, high int) gradientTarget) {
	for i := len(p.batches) - 1; i >= 0; i-- {
		l := p.network.layers[i]
		l.backward(w[l.paramStart:l.paramEnd], &p.batches[i], targetFor(l.paramStart, l.paramEnd))
	}
}
