package outer

import (
	"weir/kind"
	"weir/vec"
)

// Halpern is the Halpern iteration (Halpern 1967): every step is pulled towards the initial model
// x_0, with a decreasing weight. The pseudo-gradient is x - T(x), where T is the clients' joint
// operator:
//
//	x_{k+1} = x_0/(k+2) + (1 - 1/(k+2)) T(x_k)
//
// If T is nonexpansive, ||x_k - T(x_k)|| <= 2 ||x_0 - x*|| / (k+1) for any fixed point x* of T
// (Lieder 2021), even where plain fixed-point iteration cycles.
type Halpern struct{}

var halpernKind = kind.Kind[Optimiser]{
	Name: "halpern", Doc: "Halpern iteration: anchors each step to the initial model, for fixed points of nonexpansive operators (Halpern 1967)",
	Default: Halpern{},
}

// Memory implements Optimiser. The state is the initial model x_0 and the step count k.
func (Halpern) Memory() (vectors, scalars int) { return 1, 1 }

// Step32 implements Optimiser.
func (Halpern) Step32(s Step[float32]) { halpernStep(s) }

// Step64 implements Optimiser.
func (Halpern) Step64(s Step[float64]) { halpernStep(s) }

func halpernStep[T vec.Float](s Step[T]) {
	anchor, k := s.Vectors[0], s.Scalars[0]
	if k == 0 {
		vec.Copy(anchor, s.X)
	}
	anchorWeight, factor := T(1/(k+2)), T(s.Scale*s.Rate)
	for i, v := range s.Sum {
		s.Next[i] = T(anchorWeight*anchor[i]) + T((1-anchorWeight)*(s.X[i]-T(factor*v)))
	}
	vec.Clear(s.Sum)
	s.Scalars[0]++
}
