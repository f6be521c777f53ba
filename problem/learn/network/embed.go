package network

import (
	"math/rand/v2"

	"gonum.org/v1/gonum/blas/blas32"

	"weir/problem"
)

// embedding is an embedding layer: it replaces every symbol index in the context by that symbol's
// row of the embedding table.
type embedding struct{ contextLength, vocabSize, dim int }

func (e embedding) numParams() int { return e.vocabSize * e.dim }
func (e embedding) tensors() []problem.Tensor {
	return []problem.Tensor{{Name: "0.weight", Shape: []int{e.vocabSize, e.dim}}}
}
func (e embedding) numOutputs() int          { return e.contextLength * e.dim }
func (e embedding) numSavedActivations() int { return 0 }

// initParams draws values of variance 1, which the next layer expects of its inputs.
func (e embedding) initParams(w []float32, random *rand.Rand) {
	for i := range w {
		w[i] = float32(random.NormFloat64())
	}
}

func (e embedding) forward(w []float32, b *batch) {
	out := b.out
	for _, symbol := range b.in[:b.numSamples*e.contextLength] {
		copy(out[:e.dim], w[int(symbol)*e.dim:])
		out = out[e.dim:]
	}
}

func (e embedding) backward(_ []float32, b *batch, g gradientTarget) {
	into := g.beginUpdate(0, len(g.dst))
	defer g.endUpdate(0, len(g.dst))
	scale(into, g.beta)
	d := b.outputGrad
	for _, symbol := range b.in[:b.numSamples*e.contextLength] {
		row := into[int(symbol)*e.dim:][:e.dim]
		blas32.Axpy(g.alpha, asVector(d[:e.dim]), asVector(row))
		d = d[e.dim:]
	}
}

func asVector(x []float32) blas32.Vector { return blas32.Vector{N: len(x), Inc: 1, Data: x} }
