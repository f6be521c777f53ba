package ledger

import (
	"math"

	"weir/vec"
)

// memoryProbe is a Model as an updatememory.Model. It measures on the model's sampled parameters.
type memoryProbe[T vec.Float] Model[T]

func (m *memoryProbe[T]) AddStepToPeriod() {
	for k, g := range m.sampledGradient {
		m.updateMemory.subsamples[0][k] += T(g)
	}
}

func (m *memoryProbe[T]) FinishPeriod() (cosine, norm float64) {
	u := m.updateMemory
	current, previous := u.subsamples[0], u.subsamples[1]
	cosine = cosineSimilarity(current, previous)
	clear(previous)
	u.subsamples = [2][]T{previous, current}
	return cosine, math.Sqrt(vec.Norm2(current))
}

func (m *memoryProbe[T]) MeasureFastCosine() float64 {
	u := m.updateMemory
	if u.slowEstimateSum == nil {
		return 0
	}
	all, fast := m.copySample(u.sampleBuffer[:], u.weightedEstimateSum), m.copySample(u.sampleBuffer[maxSampledParams:], u.slowEstimateSum)
	vec.Sub(fast, all, fast)
	if cosine := cosineSimilarity(all, fast); isFinite(cosine) {
		return cosine
	}
	return 0
}

func (m *memoryProbe[T]) DropSlowPart() { m.updateMemory.slowEstimateSum = nil }

func (m *memoryProbe[T]) MeasureDisplacement() float64 {
	u := m.updateMemory
	current := m.copySample(u.sampleBuffer[:], (*Model[T])(m).Exact())
	change := u.sampleBuffer[maxSampledParams:][:len(current)]
	vec.Sub(change, current, u.initialSample)
	if ratio := math.Sqrt(vec.Norm2(change) / vec.Norm2(current)); ratio < 1 {
		return ratio
	}
	return 1 // also for NaN
}

func (m *memoryProbe[T]) CompareMemory() float64 {
	u := m.updateMemory
	now, before := m.copySample(make([]T, len(m.sampledParamIndices)), u.weightedEstimateSum), u.subsamples[1]
	u.subsamples = [2][]T{now, u.subsamples[0]}
	return cosineSimilarity(now, before)
}

// copySample copies the sampled coordinates of v to the start of buffer, and returns them.
func (m *memoryProbe[T]) copySample(buffer, v []T) []T {
	for k, i := range m.sampledParamIndices {
		buffer[k] = v[i]
	}
	return buffer[:len(m.sampledParamIndices)]
}

// cosineSimilarity is NaN if a or b is 0.
func cosineSimilarity[T vec.Float](a, b []T) float64 {
	return vec.Dot(a, b) / math.Sqrt(float64(vec.Norm2(a)*vec.Norm2(b)))
}
