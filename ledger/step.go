package ledger

import (
	"weir/outer"
	"weir/vec"
)

// applyOptimiser writes the next model into next, and reports whether it is finite. The server
// optimiser updates the trainable parameters; the statistics move by statisticsRate times their
// gradient. If versions are compressed, applyOptimiser also writes the residual for publishCompressed.
func (m *Model[T]) applyOptimiser(next, x []T, scale, rate, statisticsRate T) (finite bool) {
	linear, ok := m.optimiser.(outer.Linear)
	if !ok {
		sum, n := m.sum.materialise(), m.numTrainableParams
		m.runPass(gradientPass[T]{})
		outer.Apply(m.optimiser, outer.Step[T]{Next: next[:n], X: x[:n], Sum: sum[:n], Scale: scale, Rate: rate, Memory: m.optimiserState})
		vec.Step(next[n:], x[n:], statisticsRate, sum[n:])
		if m.compressesVersions() {
			m.runPass(residualPass[T]{})
		}
		return vec.Finite(next)
	}
	m.step = linearStep[T]{next, x, outer.Factor(linear, scale, rate), statisticsRate}
	m.runPass(&m.step)
	m.step = linearStep[T]{} // must not keep a replaced vector alive
	for i := range m.lanes.all {
		if !m.lanes.all[i].isFinite {
			return false
		}
	}
	return true
}

// takeGradientTile returns coordinates lo to hi of the unscaled pseudo-gradient. They must be next at
// the lane's cursor, and the caller must zero them after use.
func (m *Model[T]) takeGradientTile(l *lane[T], lo, hi int) []T {
	sum := l.cursor.takeTile(&m.sum, lo, hi)
	if m.updateMemory != nil && (lo < m.numTrainableParams || !m.averagesStatistics()) {
		m.updateMemory.blendIntoGradient(sum, l.scratch, lo, lo < m.numTrainableParams)
	}
	m.sampleGradient(sum, lo)
	return sum
}

// gradientPass turns a materialised sum into the pseudo-gradient, in place.
type gradientPass[T vec.Float] struct{}

func (gradientPass[T]) runLane(m *Model[T], l *lane[T]) {
	l.cursor.moveToCoordinate(&m.sum, l.lo)
	for lo, hi := l.lo, 0; lo < l.hi; lo = hi {
		hi = m.findTileEnd(lo, l.hi)
		m.takeGradientTile(l, lo, hi)
	}
}

// linearStep is the pass of an optimiser without state: next = x - factor * gradient.
type linearStep[T vec.Float] struct {
	next, x                  []T
	factor, statisticsFactor T
}

func (s *linearStep[T]) runLane(m *Model[T], l *lane[T]) {
	l.cursor.moveToCoordinate(&m.sum, l.lo)
	factor, finite := s.factor, true
	for lo, hi := l.lo, 0; lo < l.hi; lo = hi {
		hi = m.findTileEnd(lo, l.hi)
		if lo >= m.numTrainableParams {
			factor = s.statisticsFactor
		}
		vec.Step(s.next[lo:hi], s.x[lo:hi], factor, m.takeGradientTile(l, lo, hi))
		finite = finite && vec.Finite(s.next[lo:hi])
		if m.compressesVersions() { // now, while the tile is in the CPU cache
			m.writeResidualTile(l, lo, hi)
		}
	}
	l.isFinite = finite
}
