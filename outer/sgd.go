package outer

import (
	"weir/kind"
	"weir/vec"
)

// SGD is the step x -= LR*gradient. With learning rate 1 it is plain averaging.
type SGD struct {
	LR float64 `yaml:"lr" range:"(0,)" doc:"server learning rate"`
}

var sgdKind = kind.Kind[Optimiser]{Name: "sgd", Doc: "SGD on the aggregated update; with learning rate 1, plain averaging", Default: SGD{LR: 1}}

// LearningRate implements Linear.
func (o SGD) LearningRate() float64 { return o.LR }

// Coefficients implements Predictable.
func (o SGD) Coefficients() (lr, momentum float64) { return o.LR, 0 }

// Memory implements Optimiser.
func (SGD) Memory() (vectors, scalars int) { return 0, 0 }

// Step32 implements Optimiser.
func (o SGD) Step32(s Step[float32]) { vec.Step(s.Next, s.X, Factor(o, s.Scale, s.Rate), s.Sum) }

// Step64 implements Optimiser.
func (o SGD) Step64(s Step[float64]) { vec.Step(s.Next, s.X, Factor(o, s.Scale, s.Rate), s.Sum) }

// Factor returns the coefficient c of a Linear step x -= c*sum, where sum is the window's sum.
func Factor[T vec.Float](o Linear, scale, rate T) T {
	return T(T(T(o.LearningRate())*rate) * scale)
}
