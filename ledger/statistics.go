package ledger

import (
	"slices"

	"weir/compress"
	"weir/vec"
)

// From RulesV4 on, statistics such as BatchNorm's running variance are averaged as values:
// docs/algorithms.md#statistics. With the values v_i and the weights w_i of a window,
//
//	mean = sum w_i v_i / sum w_i        x' = x - share (x - mean),  0 <= share <= 1
//
// The end of the window's sum holds the running mean. Every operation has the form a + t (b - a)
// with t in [0, 1]. In floating point that is never negative if a and b are not, and is exactly a
// if both are equal. So a variance keeps its sign and a constant its bits.

// AveragesValues reports whether clients send their statistics as values: compress.Encoder.Base.
func (r Rules) AveragesValues() bool { return r >= RulesV4 }

// statistics is the state of the open window's statistics, besides their mean.
type statistics[T vec.Float] struct {
	weight float64 // sum of the w_i so far
	fixed  []T     // in a Fold, which has no versions: the statistics of the newest one
	values []T     // scratch
}

// averages reports whether the model has statistics, and averages them as values.
func (m *Model[T]) averages() bool { return m.rules.AveragesValues() && m.trained < m.codec.Dim() }

// Statistics returns the statistics of the newest version if they are averaged as values, else nil.
func (m *Model[T]) Statistics() []T {
	switch {
	case !m.averages():
		return nil
	case m.newest == nil:
		return m.statistics.fixed
	}
	return m.Exact()[m.trained:]
}

// split divides the frames of an update into differences and values.
func (m *Model[T]) split(frames []compress.Frame) (differences, values []compress.Frame) {
	if !m.averages() {
		return frames, nil
	}
	return m.codec.SplitStatistics(frames)
}

// checkStatistics verifies that an update has its statistics in the form of the run's rules, and
// that computing with them cannot overflow.
func (m *Model[T]) checkStatistics(frames []compress.Frame) Reason {
	_, statistics := m.codec.SplitStatistics(frames)
	if slices.ContainsFunc(statistics, func(f compress.Frame) bool { return f.HasValues() != m.averages() }) {
		return BadFrame
	}
	if m.averages() {
		change := m.readValues(statistics)
		if vec.Sub(change, change, m.Statistics()); !finite(float64(T(vec.Norm2(change)))) {
			return NotFinite
		}
	}
	return None
}

// readValues returns a client's statistics; those that its frames leave out have the model's value.
// They are valid until the next call.
func (m *Model[T]) readValues(frames []compress.Frame) []T {
	s := &m.statistics
	s.values = append(s.values[:0], m.Statistics()...)
	m.codec.ReadValues(s.values, frames)
	return s.values
}

// addValues adds a client's statistics to the window's mean.
func (m *Model[T]) addValues(frames []compress.Frame, weight float64) {
	if part := m.countValues(weight); part > 0 {
		moveTowards(m.sum.whole()[m.trained:], m.readValues(frames), T(part))
	}
}

// countValues adds a weight to those of the window's statistics, and returns its part of their sum.
func (m *Model[T]) countValues(weight float64) float64 {
	if !m.averages() || !(weight > 0) {
		return 0
	}
	m.statistics.weight += weight
	return weight / m.statistics.weight
}

// closeMean turns the window's mean into the gradient x - mean, and returns the share of it that
// the version takes. Scale is that of the commit. Under an update memory it is the step's length
// already; otherwise it multiplies the weights.
func (m *Model[T]) closeMean(scale float64) T {
	weight := m.statistics.weight
	if weight == 0 {
		return 0
	}
	m.statistics.weight = 0
	mean := m.sum.whole()[m.trained:]
	vec.Sub(mean, m.Statistics(), mean)
	if m.updates == nil {
		scale *= weight
	}
	return T(min(1, scale))
}

// moveTowards sets a to a + t (b - a), and overwrites b.
func moveTowards[T vec.Float](a, b []T, t T) {
	vec.Sub(b, b, a)
	vec.Axpy(a, t, b)
}

// combineStatistics replaces the statistics x by those of the version that a program has made.
// Proposed has the program's; if it is empty or equal to x, the program has left them to weir,
// which averages them. An optimiser in the program could push a variance below 0, or hold it back.
// So each proposed value is limited to the range of the clients' values and that average.
func (m *Model[T]) combineStatistics(x, proposed []T, c *Commit) {
	average, values := make([]T, len(x)), make([]T, len(x))
	var low, high []T
	total := 0.0
	for i, e := range c.Updates {
		copy(values, x)
		vec.Add(values, m.gathered.changes[i][m.trained:])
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
