package outer

import (
	"weir/kind"
	"weir/vec"
)

// Optimiser is a server optimiser. It treats the aggregated update of a window as a
// pseudo-gradient.
//
// Implementations must wrap every product in a type conversion before adding it, as in T(a*b) + c.
// That prevents fused multiply-add, so the result is bit-identical on every platform.
type Optimiser interface {
	// Memory returns the size of the optimiser's state: the number of model-sized vectors and the
	// number of scalars. The state is zero before the first step.
	Memory() (vectors, scalars int)
	// Step32 computes the next model for float32 parameters.
	Step32(s Step[float32])
	// Step64 is Step32 for float64 parameters.
	Step64(s Step[float64])
}

// Step holds the arguments of one optimiser step: Next = X - outer(Scale*Sum).
type Step[T vec.Float] struct {
	Next  []T // output: the next model; may alias X
	X     []T // the current model
	Sum   []T // the window's weighted sum; the optimiser must zero it
	Scale T   // Scale*Sum is the pseudo-gradient
	Rate  T   // multiplies the learning rate
	*Memory[T]
}

// Optimisers is the table of all optimisers.
var Optimisers = kind.NewTable("outer optimiser", sgdKind, nesterovKind, adamKind, co2Kind, heLoCoKind, halpernKind, pooledKind, gainKind)

// Linear is a stateless Optimiser whose step is x -= LR*gradient.
type Linear interface{ LearningRate() float64 }

// Default is SGD with learning rate 1, which is plain averaging.
var Default Optimiser = SGD{LR: 1}

// Memory is the state of an optimiser between steps.
type Memory[T vec.Float] struct {
	Vectors [][]T
	Scalars []float64
}

// NewMemory returns the initial state of an optimiser for d parameters.
func NewMemory[T vec.Float](o Optimiser, d int) *Memory[T] {
	vectors, scalars := o.Memory()
	m := &Memory[T]{make([][]T, vectors), make([]float64, scalars)}
	for i := range m.Vectors {
		m.Vectors[i] = make([]T, d)
	}
	return m
}

// Apply performs one step of o, calling Step32 or Step64 according to T.
func Apply[T vec.Float](o Optimiser, s Step[T]) {
	switch s := any(s).(type) {
	case Step[float32]:
		o.Step32(s)
	case Step[float64]:
		o.Step64(s)
	}
}
