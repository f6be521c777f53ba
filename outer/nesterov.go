package outer

import (
	"weir/kind"
	"weir/vec"
)

// Nesterov is DiLoCo's outer step (Douillard et al. 2023) on the gradient g:
//
//	b = Momentum b + g      x -= LR (g + Momentum b)
//
// With Every = N above 1 it is delayed Nesterov (Liu et al. 2024, arXiv 2401.09135, algorithm 3,
// with momentum activation c = 0), for policies that commit one update per version:
//
//	first of N steps     b = Momentum b + g/N
//	other steps          b = b + g/N
//	last of N steps      x -= LR (g/N + Momentum b)
//	other steps          x -= LR g/N
//
// N versions therefore move the model as far as a single step on the mean of their gradients.
type Nesterov struct {
	LR       float64 `yaml:"lr" range:"(0,)" doc:"server learning rate"`
	Momentum float64 `yaml:"momentum" range:"[0,1)" doc:"server momentum coefficient"`
	Every    int     `yaml:"every" unit:"versions" range:"[1,1000000000]" doc:"momentum update interval of delayed Nesterov (arXiv 2401.09135); for fedasync, use the number of concurrently training clients"`
}

var nesterovKind = kind.Kind[Optimiser]{
	Name: "nesterov", Doc: "Nesterov momentum, as in DiLoCo (Douillard et al. 2023)", Default: Nesterov{LR: 0.7, Momentum: 0.9, Every: 1},
}

// Memory implements Optimiser. The state is the momentum buffer b and, for delayed Nesterov, the
// number of steps since b was last applied.
func (o Nesterov) Memory() (vectors, scalars int) { return 1, min(1, o.Every-1) }

// Step32 implements Optimiser.
func (o Nesterov) Step32(s Step[float32]) { planNesterov(o, s).applyAll() }

// Step64 implements Optimiser.
func (o Nesterov) Step64(s Step[float64]) { planNesterov(o, s).applyAll() }

func planNesterov[T vec.Float](o Nesterov, s Step[T]) MomentumStep[T] {
	decay, lookahead := T(o.Momentum), T(o.Momentum)
	if o.Every > 1 {
		if s.Scalars[0] > 0 {
			decay = 1
		}
		if s.Scalars[0]++; int(s.Scalars[0]) < o.Every {
			lookahead = 0
		} else {
			s.Scalars[0] = 0
		}
	}
	return MomentumStep[T]{
		next: s.Next, x: s.X, sum: s.Sum, buffer: s.Vectors[0],
		scale: s.Scale / T(o.Every), lr: T(T(o.LR) * s.Rate), decay: decay, lookahead: lookahead,
	}
}
