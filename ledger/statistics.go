package ledger

import (
	"slices"

	"weir/compress"
	"weir/internal/semantics"
	"weir/vec"
)

// From RulesV4 on, statistics such as BatchNorm's running variance are averaged as values:
// docs/aggregation.md#statistics. With the values v_i and the weights w_i of a window,
//
//	mean = sum w_i v_i / sum w_i        x' = x - share (x - mean),  0 <= share <= 1
//
// The tail of the window's sum holds the running mean. Every operation is a linear interpolation a
// + t (b - a) with t in [0, 1]. In floating point the result is never negative if a and b are not,
// and is exactly a if a equals b. A variance therefore stays non-negative, and a constant stays
// bit-identical.

// AveragesValues reports whether clients send their statistics as values instead of differences
// (see compress.Encoder.Base).
func (r Rules) AveragesValues() bool { return semantics.Has(r, semantics.StatisticsAsValues) }

// statisticsState holds what averaging the open window's statistics needs, besides the running
// mean.
type statisticsState[T vec.Float] struct {
	totalWeight float64 // sum of the w_i so far
	baseValues  []T     // the newest version's statistics; used only in a Fold, which has no versions
	scratch     []T     // buffer that readStatistics returns
	scaling     statisticsScaling
}

// averagesStatistics reports whether the model has statistics and averages them as values.
func (m *Model[T]) averagesStatistics() bool {
	return m.semanticsVersion.AveragesValues() && m.numTrainableParams < m.codec.Dim()
}

// Statistics returns the statistics of the newest version if they are averaged as values, else nil.
func (m *Model[T]) Statistics() []T {
	switch {
	case !m.averagesStatistics():
		return nil
	case m.newestVersion == nil:
		return m.statistics.baseValues
	}
	return m.Exact()[m.numTrainableParams:]
}

// splitFrames separates an update's frames into parameter differences and statistics values.
func (m *Model[T]) splitFrames(frames []compress.Frame) (differences, values []compress.Frame) {
	if !m.averagesStatistics() {
		return frames, nil
	}
	return m.codec.SplitStatistics(frames)
}

// checkStatistics verifies that an update encodes its statistics as the run's semantics version
// requires, and that averaging them cannot overflow.
func (m *Model[T]) checkStatistics(frames []compress.Frame) Reason {
	_, statistics := m.codec.SplitStatistics(frames)
	if slices.ContainsFunc(statistics, func(f compress.Frame) bool { return f.HasValues() != m.averagesStatistics() }) {
		return BadFrame
	}
	if m.averagesStatistics() {
		change := m.readStatistics(statistics)
		vec.Sub(change, change, m.Statistics())
		if !isFinite(float64(T(vec.Norm2(change)))) {
			return NotFinite
		}
	}
	return None
}

// readStatistics decodes a client's statistics. Values that the frames omit are taken from the
// model, and marked variances are at least 0. The result is valid until the next call.
func (m *Model[T]) readStatistics(frames []compress.Frame) []T {
	s := &m.statistics
	s.scratch = append(s.scratch[:0], m.Statistics()...)
	m.codec.ReadValues(s.scratch, frames)
	for _, r := range s.scaling.variances {
		for i := r.Lo; i < r.Hi; i++ {
			s.scratch[i] = max(0, s.scratch[i])
		}
	}
	return s.scratch
}

// addStatistics adds a client's statistics to the window's running mean.
func (m *Model[T]) addStatistics(frames []compress.Frame, weight float64) {
	if part := m.addStatisticsWeight(weight); part > 0 {
		moveTowards(m.sum.materialise()[m.numTrainableParams:], m.readScaledStatistics(frames), T(part))
	}
}

// addStatisticsWeight adds weight to the total weight of the window's statistics, and returns its
// fraction of the new total.
func (m *Model[T]) addStatisticsWeight(weight float64) float64 {
	if !m.averagesStatistics() || !(weight > 0) {
		return 0
	}
	m.statistics.totalWeight += weight
	return weight / m.statistics.totalWeight
}

// finishStatistics converts the window's mean into the gradient x - mean, and returns the step size
// for that gradient, at most 1. The argument is Commit.Scale: with an update memory it already is
// the step size; otherwise it multiplies the total weight.
func (m *Model[T]) finishStatistics(scale float64) T {
	weight := m.statistics.totalWeight
	if weight == 0 {
		return 0
	}
	m.statistics.totalWeight = 0
	mean := m.sum.materialise()[m.numTrainableParams:]
	vec.Sub(mean, m.Statistics(), mean)
	if m.updateMemory == nil {
		scale *= weight
	}
	return T(min(1, scale))
}

// moveTowards sets a to a + t (b - a), and overwrites b.
func moveTowards[T vec.Float](a, b []T, t T) {
	vec.Sub(b, b, a)
	vec.Axpy(a, t, b)
}

// combineStatistics updates the statistics x for a version that an aggregation program computed. If
// the program's proposed values are empty or equal to x, the statistics are averaged as usual.
// Otherwise each proposed value is clamped to the range spanned by the clients' values and that
// average, because an optimiser in the program could make a variance negative or make it lag.
func (m *Model[T]) combineStatistics(x, proposed []T, c *Commit) {
	average, values := make([]T, len(x)), make([]T, len(x))
	var low, high []T
	total := 0.0
	for i, e := range c.Updates {
		copy(values, x)
		vec.Add(values, m.updateBuffer.deltas[i][m.numTrainableParams:])
		if i == 0 {
			low, high = slices.Clone(values), slices.Clone(values)
		}
		for k, v := range values {
			low[k], high[k] = min(low[k], v), max(high[k], v)
		}
		if e.Weight > 0 {
			total += e.Weight
			moveTowards(average, values, T(e.Weight/total))
		}
	}
	untouched := len(proposed) == 0 || slices.Equal(proposed, x)
	moveTowards(x, average, T(min(1, c.Scale*total)))
	if untouched {
		return
	}
	for k, v := range proposed {
		x[k] = min(max(v, min(low[k], x[k])), max(high[k], x[k]))
	}
}
