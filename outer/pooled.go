package outer

import (
	"weir/kind"
	"weir/portable"
	"weir/vec"
)

// Pooled is Nesterov's method with learning rate 1, for machines that share a data set. Averaging
// removes noise, but moves the model no further than one machine would. The momentum makes up that
// distance. For a round's steps tau_i and normalised weights w_i, after t earlier rounds:
//
//	S = sum tau_i / max tau      D = sum w_i tau_i / max tau
//	momentum = min(t / (t + 3), 1 - D / S^(2/3))
//
// With one machine it is plain averaging. See docs/outer-optimisers.md#pooled-momentum.
type Pooled struct {
	speed, distance float64 // S and D
}

var pooledKind = kind.Kind[Optimiser]{
	Name: "pooled", Doc: "Nesterov momentum that follows the machines' pooled speed; for machines that share a data set", Default: Pooled{},
}

// ForRound returns the optimiser for a round whose updates have the given steps and weights. A
// Pooled that knows no round has no momentum.
func (Pooled) ForRound(steps, weights []float64) Pooled {
	var total, weighted, longest float64
	for i, n := range steps {
		total, weighted, longest = total+n, weighted+float64(weights[i]*n), max(longest, n)
	}
	if !(weighted > 0) {
		return Pooled{}
	}
	return Pooled{total / longest, weighted / longest}
}

// findMomentum returns the momentum after the given number of rounds.
func (o Pooled) findMomentum(rounds float64) float64 {
	if o.speed <= 1 { // a single update has no less noise than its machine, whatever its weight
		return 0
	}
	return max(0, min(rounds/(rounds+3), 1-o.distance/portable.Pow(o.speed, 2./3)))
}

// Memory implements Optimiser. The state is the momentum buffer and the number of rounds.
func (Pooled) Memory() (vectors, scalars int) { return 1, 1 }

// Step32 implements Optimiser.
func (o Pooled) Step32(s Step[float32]) { planPooled(o, s).applyAll() }

// Step64 implements Optimiser.
func (o Pooled) Step64(s Step[float64]) { planPooled(o, s).applyAll() }

func planPooled[T vec.Float](o Pooled, s Step[T]) MomentumStep[T] {
	momentum := o.findMomentum(s.Scalars[0])
	s.Scalars[0]++
	return planNesterov(Nesterov{LR: 1, Momentum: momentum, Every: 1}, s)
}
