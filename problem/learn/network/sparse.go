package network

// The first layer of a sparse network uses only the weights of non-zero features.

// computeSparseOutputs is computeOutputs for the sparse input b.rows.
func (d dense) computeSparseOutputs(w []float32, b *batch) {
	out := b.out[:b.n*d.out]
	clear(out)
	for i, row := range b.sparseRows[:b.n] {
		sums := out[i*d.out:][:d.out]
		for at, feature := range row.Index {
			v := row.Value[at]
			for j, weight := range w[int(feature)*d.out:][:d.out] {
				sums[j] += v * weight
			}
		}
	}
	d.activation.applyWithBias(out, w[d.in*d.out:])
}

// backwardSparseParams is backwardParams for the sparse input b.rows.
func (d dense) backwardSparseParams(b *batch, g gradientTarget) {
	weights := g.beginUpdate(0, d.in*d.out)
	scale(weights, g.beta)
	for i, row := range b.sparseRows[:b.n] {
		dSums := b.dOut[i*d.out:][:d.out]
		for at, feature := range row.Index {
			v := g.alpha * row.Value[at]
			into := weights[int(feature)*d.out:][:d.out]
			for j, derivative := range dSums {
				into[j] += v * derivative
			}
		}
	}
	g.endUpdate(0, d.in*d.out)
	if d.hasBias {
		d.backwardBias(b.dOut[:b.n*d.out], g)
	}
}
