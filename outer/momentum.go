package outer

import "weir/vec"

// MomentumStep is a step of Nesterov, Pooled or Gain whose scalars are decided. What is left treats
// each coordinate on its own, so a caller may divide it among cores.
type MomentumStep[T vec.Float] struct {
	next, x, sum, buffer        []T
	scale, lr, decay, lookahead T
}

// PlanMomentum advances the scalars of an optimiser that has such a step, and returns that step.
// For any other optimiser it changes nothing.
func PlanMomentum[T vec.Float](o Optimiser, s Step[T]) (step MomentumStep[T], isPlanned bool) {
	switch o := o.(type) {
	case Nesterov:
		return planNesterov(o, s), true
	case Pooled:
		return planPooled(o, s), true
	case Gain:
		return planGain(o, s), true
	}
	return step, false
}

// ApplyTile takes the step for the coordinates [lo, hi), which should fit into the CPU cache, and
// zeroes their sum. The vector kernels round as these lines do:
//
//	g = scale*sum      b = decay*b + g      next = x - lr*(g + lookahead*b)
func (s *MomentumStep[T]) ApplyTile(lo, hi int) {
	g, b := s.sum[lo:hi], s.buffer[lo:hi]
	vec.Scale(g, s.scale)
	vec.Scale(b, s.decay)
	vec.Add(b, g)
	vec.Axpy(g, s.lookahead, b)
	vec.Step(s.next[lo:hi], s.x[lo:hi], s.lr, g)
}

func (s MomentumStep[T]) applyAll() {
	const tileLen = 1 << 12
	for lo := 0; lo < len(s.sum); lo += tileLen {
		s.ApplyTile(lo, min(lo+tileLen, len(s.sum)))
	}
}
