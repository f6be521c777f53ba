package outer

import (
	"math"

	"weir/kind"
	"weir/vec"
)

// HeLoCo is Nesterov momentum that first corrects each block of the gradient g according to its
// cosine similarity c with the momentum m (Al Asif et al. 2026, arXiv 2606.00271, algorithm 1):
//
//	c >= 0.2        keep g
//	0 <= c < 0.2    rotate g towards m, preserving its norm
//	c < 0           shrink the component of g that opposes m
//	m = Momentum m + (1-Momentum) g      x -= LR (g + Momentum m)
//
// The paper's blocks are tensors, but the server optimiser does not know the tensor layout. Here a
// block is 4096 consecutive parameters.
type HeLoCo struct {
	LR       float64 `yaml:"lr" range:"(0,)" doc:"server learning rate"`
	Momentum float64 `yaml:"momentum" range:"[0,1)" doc:"server momentum coefficient"`
}

var heLoCoKind = kind.Kind[Optimiser]{
	Name: "heloco", Doc: "HeLoCo: Nesterov momentum that realigns stale updates with the momentum (arXiv 2606.00271)",
	Default: HeLoCo{LR: 0.7, Momentum: 0.9},
}

const heLoCoBlockLen = 4096

// Hyperparameters from table 3 of the paper. Its other hyperparameters have no effect at these
// values.
const (
	minAlignedCosine           = 0.2 // c_ok: a block with at least this cosine is left unchanged
	opposingComponentShrinkage = 0.5 // k_s: how strongly a component that opposes the momentum is shrunk
	momentumWeight             = 3   // kappa: weight of ||m|| against ||g|| in the confidence in a block's direction
)

// Memory implements Optimiser.
func (HeLoCo) Memory() (vectors, scalars int) { return 1, 0 }

// Step32 implements Optimiser.
func (o HeLoCo) Step32(s Step[float32]) { heLoCoStep(o, s) }

// Step64 implements Optimiser.
func (o HeLoCo) Step64(s Step[float64]) { heLoCoStep(o, s) }

func heLoCoStep[T vec.Float](o HeLoCo, s Step[T]) {
	m := s.Vectors[0]
	vec.Scale(s.Sum, s.Scale)
	for from := 0; from < len(m); from += heLoCoBlockLen {
		to := min(from+heLoCoBlockLen, len(m))
		alignWithMomentum(s.Sum[from:to], m[from:to])
	}
	momentum, lr := T(o.Momentum), T(T(o.LR)*s.Rate)
	for i, g := range s.Sum {
		m[i] = T(momentum*m[i]) + T((1-momentum)*g)
		s.Next[i] = s.X[i] - T(lr*(g+T(momentum*m[i])))
	}
	vec.Clear(s.Sum)
}

// alignWithMomentum corrects a block of the gradient according to its cosine with the momentum.
func alignWithMomentum[T vec.Float](g, m []T) {
	gNorm, mNorm := math.Sqrt(vec.Norm2(g)), math.Sqrt(vec.Norm2(m))
	if gNorm == 0 || mNorm == 0 {
		return
	}
	cosine := vec.Dot(g, m) / gNorm / mNorm
	confidence := gNorm / (gNorm + float64(momentumWeight*mNorm))
	switch {
	case cosine >= minAlignedCosine:
	case cosine < 0:
		share := opposingComponentShrinkage * -cosine * confidence
		vec.Axpy(g, T(share*-cosine*gNorm/mNorm), m)
	default:
		turn := float64((1 - cosine) * confidence)
		keep := 1 - turn
		// The norm of keep g/||g|| + turn m/||m||.
		norm := math.Sqrt(float64(keep*keep) + float64(turn*turn) + float64(2*cosine*keep*turn))
		vec.Scale(g, T(keep/norm))
		vec.Axpy(g, T(turn/norm*gNorm/mNorm), m)
	}
}
