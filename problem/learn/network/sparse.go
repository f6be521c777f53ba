package network

// The first layer of a sparse network uses only the weights of non-zero features.

// computeSparseOutputs is computeOutputs for the sparse input b.rows.
func (d dense) computeSparseOutputs(w []float32, b *batch) {
	out := b.out[:b.numSamples*d.outputSize]
	clear(out)
	for i, row := range b.sparseRows[:b.numSamples] {
		sums := out[i*d.outputSize:][:d.outputSize]
		for at, feature := range row.Index {
			v := row.Value[at]
			for j, weight := range w[int(feature)*d.outputSize:][:d.outputSize] {
				sums[j] += v * weight
			}
		}
	}
	d.activation.applyWithBias(out, w[d.inputSize*d.outputSize:])
}

// accumulateSparseGradients is accumulateParamGradients for the sparse input b.rows.
func (d dense) accumulateSparseGradients(b *batch, g gradientTarget) {
	weights := g.beginUpdate(0, d.inputSize*d.outputSize)
	scale(weights, g.beta)
	for i, row := range b.sparseRows[:b.numSamples] {
		dSums := b.outputGrad[i*d.outputSize:][:d.outputSize]
		for at, feature := range row.Index {
			v := g.alpha * row.Value[at]
			into := weights[int(feature)*d.outputSize:][:d.outputSize]
			for j, derivative := range dSums {
				into[j] += v * derivative
			}
		}
	}
	g.endUpdate(0, d.inputSize*d.outputSize)
	if d.hasBias {
		d.accumulateBiasGradient(b.outputGrad[:b.numSamples*d.outputSize], g)
	}
}
