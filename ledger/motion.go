package ledger

import (
	"slices"

	"weir/vec"
)

// Motion holds diagnostics of the newest server step, x' - x.
type Motion struct {
	// Step is x' - x on a fixed sample of the parameters, so the cost is independent of the model
	// size.
	Step []float32
	// Rate is the effective server learning rate -<x' - x, g> / ||g||^2: how far the step went
	// along the window's pseudo-gradient g. It is 1 for plain averaging. With momentum it grows as
	// g agrees with earlier gradients. It is NaN if g is 0.
	Rate float64
}

// maxSampledParams is the maximum number of sampled parameters. They are sampled in contiguous runs
// of adjacentParamsPerSample, because memory is read by the cache line.
const maxSampledParams, adjacentParamsPerSample = 1024, 8

// chooseSampleIndices returns the indices to sample from a model with n parameters. Sampling is
// stratified: each run lies at a pseudo-random offset within its own segment, because evenly spaced
// runs could hit the same column in every row of a matrix.
func chooseSampleIndices(n int) []int {
	all := make([]int, min(n, maxSampledParams))
	for k := range all {
		all[k] = k
		if n > maxSampledParams {
			run, runs := k/adjacentParamsPerSample, maxSampledParams/adjacentParamsPerSample
			from, to := run*n/runs, (run+1)*n/runs
			all[k] = from + int(uint32(run)*2654435769>>8)%(to-from-adjacentParamsPerSample+1) + k%adjacentParamsPerSample
		}
	}
	return all
}

// Motion returns diagnostics of the step to the newest version. The result is valid until the next
// commit, and is not stored in snapshots.
func (m *Model[T]) Motion() Motion { return m.motion }

// Exact returns the newest model as it was before downlink compression.
func (m *Model[T]) Exact() []T {
	if m.compressesVersions() {
		return m.downlink.exactModel
	}
	return m.newestVersion.X
}

// sampleParamsBeforeStep records the sampled parameters before a step along scale times the
// window's sum.
func (m *Model[T]) sampleParamsBeforeStep(scale T) {
	if m.sampledParamIndices == nil {
		m.sampledParamIndices = chooseSampleIndices(m.numTrainableParams)
		n := len(m.sampledParamIndices)
		m.sampledParams, m.sampledGradient, m.motion.Step = make([]T, n), make([]float32, n), make([]float32, n)
	}
	x := m.Exact()
	for k, i := range m.sampledParamIndices {
		m.sampledParams[k] = x[i]
	}
	m.gradientScale = scale
}

// sampleGradient records the sampled coordinates of a gradient tile that starts at coordinate lo.
func (m *Model[T]) sampleGradient(part []T, lo int) {
	indices := m.sampledParamIndices
	for k, _ := slices.BinarySearch(indices, lo); k < len(indices) && indices[k] < lo+len(part); k++ {
		m.sampledGradient[k] = float32(m.gradientScale * part[indices[k]-lo])
	}
}

// measureStep computes the Motion of the step that was just applied.
func (m *Model[T]) measureStep() {
	x := m.Exact()
	for k, i := range m.sampledParamIndices {
		m.motion.Step[k] = float32(x[i] - m.sampledParams[k])
	}
	m.motion.Rate = -vec.Dot(m.motion.Step, m.sampledGradient) / vec.Norm2(m.sampledGradient)
}
