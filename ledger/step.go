package ledger

import (
	"weir/outer"
	"weir/vec"
)

// applyOptimiser writes the next model into next, and reports whether it is finite. The server
// optimiser updates the trainable parameters; the statistics move by statisticsRate times their
// gradient. If versions are compressed, applyOptimiser also writes the residual for publishCompressed.
func (m *Model[T]) applyOptimiser(next, x []T, scale, rate, statisticsRate T) (finite bool) {
	if linear, ok := m.optimiser.(outer.Linear); ok {
		m.step = tiledStep[T]{next: next, x: x, factor: outer.Factor(linear, scale, rate), statisticsFactor: statisticsRate}
		return m.runStep()
	}
	m.materialiseGradient()
	sum, n := m.sum.denseSum, m.numTrainableParams
	step := outer.Step[T]{Next: next[:n], X: x[:n], Sum: sum[:n], Scale: scale, Rate: rate, Memory: m.optimiserState}
	if momentum, isPlanned := outer.PlanMomentum(m.optimiser, step); isPlanned {
		m.step = tiledStep[T]{next: next, x: x, statisticsFactor: statisticsRate, momentum: momentum, hasMomentum: true}
		return m.runStep()
	}
	outer.Apply(m.optimiser, step)
	vec.Step(next[n:], x[n:], statisticsRate, sum[n:])
	if m.compressesVersions() {
		m.runPass(residualPass[T]{})
	}
	return vec.Finite(next)
}

// runStep takes m.step in all lanes, and reports whether the result is finite.
func (m *Model[T]) runStep() (finite bool) {
	m.runPass(&m.step)
	m.step = tiledStep[T]{} // must not keep a replaced vector alive
	for i := range m.lanes.all {
		if !m.lanes.all[i].isFinite {
			return false
		}
	}
	return true
}

// materialiseGradient leaves the unscaled pseudo-gradient in the vector of the window's sum.
func (m *Model[T]) materialiseGradient() {
	m.sum.ensureWritable()
	m.sum.hasDenseSum = true
	m.runPass(gradientPass[T]{})
	m.sum.dropDeferred()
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

// gradientPass adds the deferred updates to the dense sum, and turns that into the pseudo-gradient.
type gradientPass[T vec.Float] struct{}

func (gradientPass[T]) runLane(m *Model[T], l *lane[T]) {
	l.cursor.moveToCoordinate(&m.sum, l.lo)
	for lo, hi := l.lo, 0; lo < l.hi; lo = hi {
		hi = m.findTileEnd(lo, l.hi)
		m.takeGradientTile(l, lo, hi)
	}
}

// tiledStep is the pass of an optimiser that treats each coordinate on its own. Without momentum, it computes
// next = x - factor * gradient, and needs no materialised gradient.
type tiledStep[T vec.Float] struct {
	next, x                  []T
	factor, statisticsFactor T
	momentum                 outer.MomentumStep[T]
	hasMomentum              bool
}

func (s *tiledStep[T]) runLane(m *Model[T], l *lane[T]) {
	l.cursor.moveToCoordinate(&m.sum, l.lo)
	finite := true
	for lo, hi := l.lo, 0; lo < l.hi; lo = hi {
		hi = m.findTileEnd(lo, l.hi)
		s.applyTile(m, l, lo, hi)
		finite = finite && vec.Finite(s.next[lo:hi])
		if m.compressesVersions() { // now, while the tile is in the CPU cache
			m.writeResidualTile(l, lo, hi)
		}
	}
	l.isFinite = finite
}

func (s *tiledStep[T]) applyTile(m *Model[T], l *lane[T], lo, hi int) {
	switch isTrainable := lo < m.numTrainableParams; {
	case s.hasMomentum && isTrainable:
		s.momentum.ApplyTile(lo, hi)
	case s.hasMomentum:
		vec.Step(s.next[lo:hi], s.x[lo:hi], s.statisticsFactor, m.sum.denseSum[lo:hi])
	case isTrainable:
		vec.Step(s.next[lo:hi], s.x[lo:hi], s.factor, m.takeGradientTile(l, lo, hi))
	default:
		vec.Step(s.next[lo:hi], s.x[lo:hi], s.statisticsFactor, m.takeGradientTile(l, lo, hi))
	}
}
