package ledger

import (
	"weir/aggregate"
	"weir/compress"
	"weir/vec"
)

// updateMemory is the server-side state of aggregate.MeanMemory (variance reduction). It weights
// clients by their sample counts n_i, not by data shares, so a newly joined client invalidates no
// earlier sum.
type updateMemory[T vec.Float] struct {
	aggregate.MeanMemory
	weightedEstimateSum []T                     // sum of n_i h_i over all clients; the window's sum holds the sum of n_i q_i
	slowEstimateSum     []T                     // the slow clients' part of that sum, including the open window; nil if there is none
	windowSampleCount   float64                 // total sample count of the clients in the open window
	emaCoefficient      float64                 // EMA coefficient: the fraction of delta_i - h_i that clients send
	sampleBuffer        [2 * maxSampledParams]T // for memoryProbe
	resetPending        bool                    // reset the memory at the next commit: a client has lost its h_i, which only it knew
	// subsamples are the vectors that adapt the step scale, newest first: the summed pseudo-gradients of
	// two periods, or before RulesV4 two values of weightedEstimateSum.
	subsamples [2][]T
	// initialSample holds the sampled parameters of version 0; only runs of release 0.3.0 use them.
	initialSample []T

	fastFraction, fastSampleCount float64 // Commit.FastFraction and Commit.FastSamples

	// These factors apply to the commit in progress: freshWeight scales the window's sum for
	// parameters, statisticsWeight scales it for statistics, memoryWeight scales
	// weightedEstimateSum, and fastWeight scales the fast clients' part of that.
	freshWeight, statisticsWeight, memoryWeight, fastWeight T
}

// enableUpdateMemory makes the model keep an update memory. Call it before the first update.
func (m *Model[T]) enableUpdateMemory(rule aggregate.MeanMemory) {
	m.updateMemory = &updateMemory[T]{MeanMemory: rule, emaCoefficient: 1, weightedEstimateSum: make([]T, m.codec.Dim())}
	m.updateMemory.resetSubsamples(m.numTrainableParams)
	for _, i := range chooseSampleIndices(m.numTrainableParams) {
		m.updateMemory.initialSample = append(m.updateMemory.initialSample, m.newestVersion.X[i])
	}
}

// scheduleMemoryReset resets the update memory at the next commit if it includes an update from the
// client. The server cannot subtract that client's h_i, because only the client knows it.
func (m *Model[T]) scheduleMemoryReset(client uint32) {
	if m.updateMemory != nil && m.Cursor(client).Step > 0 {
		m.updateMemory.resetPending = true
	}
}

// prepareCommit computes the weights for the next commit. totalSamples is the sum of all clients'
// dataset sizes.
func (u *updateMemory[T]) prepareCommit(totalSamples float64) {
	u.freshWeight = T(u.Fresh / u.emaCoefficient / u.windowSampleCount)
	u.statisticsWeight = T(1 / u.emaCoefficient / u.windowSampleCount)
	u.memoryWeight = T((1 - u.fastFraction) / totalSamples)
	u.fastWeight = T(u.fastFraction / max(1, u.fastSampleCount))
}

// blendIntoGradient adds a tile of the window's sum, starting at coordinate lo, to the memory, and
// converts the tile in place into the pseudo-gradient. Statistics are blended only before
// RulesV4.
func (u *updateMemory[T]) blendIntoGradient(sum, scratch []T, lo int, trained bool) {
	fresh := u.statisticsWeight
	if trained {
		fresh = u.freshWeight
	}
	total := u.weightedEstimateSum[lo:]
	n := copy(scratch, sum)
	vec.Scale(sum, fresh)
	vec.Axpy(sum, u.memoryWeight, total)
	vec.Add(total[:n], scratch[:n])
	// Until a pending reset, the fast clients' part may hold a term that fastSampleCount leaves out.
	if u.fastWeight > 0 && u.slowEstimateSum != nil && !u.resetPending {
		vec.Sub(scratch[:n], total[:n], u.slowEstimateSum[lo:][:n])
		vec.Axpy(sum, u.fastWeight, scratch[:n])
	}
}

// finishMemoryWindow prepares the update memory for the next window, and performs a pending reset.
func (m *Model[T]) finishMemoryWindow() {
	u := m.updateMemory
	u.windowSampleCount = 0
	if u.resetPending {
		vec.Clear(u.weightedEstimateSum)
		u.slowEstimateSum = nil
		u.resetSubsamples(m.numTrainableParams)
		for i := range m.feedbackCursors {
			m.feedbackCursors[i].Epoch, m.feedbackCursors[i].Step = m.feedbackCursors[i].Epoch+1, 0
		}
		u.resetPending = false
	}
}

// resetSubsamples zeroes the stored subsamples, for a model with the given number of trainable
// parameters.
func (u *updateMemory[T]) resetSubsamples(trained int) {
	n := min(trained, maxSampledParams)
	u.subsamples = [2][]T{make([]T, n), make([]T, n)}
}

// addToSlowPart adds a slow client's difference to the slow clients' part of the update memory.
func (m *Model[T]) addToSlowPart(frames []compress.Frame, samples float64) {
	m.copyOnWrite()
	u := m.updateMemory
	if u.slowEstimateSum == nil {
		u.slowEstimateSum = make([]T, m.codec.Dim())
	}
	differences, _ := m.splitFrames(frames)
	for _, f := range differences {
		m.codec.Add(u.slowEstimateSum, T(samples), f)
	}
}
