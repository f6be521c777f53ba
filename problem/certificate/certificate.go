package certificate

import (
	"fmt"
	"math"

	"gonum.org/v1/gonum/floats"
	"gonum.org/v1/gonum/mat"
)

// Certificate is the convergence certificate of a game, computed from its Lipschitz matrix.
type Certificate struct {
	Rho       float64   // spectral radius of the matrix
	Certified bool      // every schedule converges to the only equilibrium
	Rate      float64   // contraction factor per cycle in the weighted norm, < 1; 1 if not certified
	Weights   []float64 // weights x of the norm, each at least 1; nil when not certified

	Margin float64 // alpha*, the small-gain margin; 0 when not certified
	Step   float64 // step size bound for gradient play, from the small-gain theorem; 0 when not certified
}

// Compute computes the certificate of the game whose best responses have the Lipschitz matrix l. The
// matrix must be square, finite and non-negative, with a zero diagonal.
func Compute(l *mat.Dense) (*Certificate, error) {
	if err := checkLipschitzMatrix(l); err != nil {
		return nil, err
	}
	c := &Certificate{Rho: SpectralRadius(l), Rate: 1}
	x, ok := solveResolvent(l)
	if !ok {
		return c, nil
	}
	// Compute the rate from l itself, not as 1 - 1/max(x), so that the bound holds regardless of
	// rounding errors in x.
	rate := weightedNorm(l, x)
	if !(rate < 1) {
		return c, nil
	}
	c.Certified, c.Rate, c.Weights = true, rate, x
	n := len(x)
	if y, ok := solveResolvent(mat.DenseCopyOf(l.T())); ok {
		w, mu := make([]float64, n), make([]float64, n)
		for i := range w {
			w[i], mu[i] = y[i]/x[i], 1
		}
		c.Margin, c.Step = SmallGain(mu, l, w)
	}
	return c, nil
}

func checkLipschitzMatrix(l *mat.Dense) error {
	n, columns := l.Dims()
	if n != columns {
		return fmt.Errorf("the Lipschitz matrix must be square, with a row and a column for each player: it is %d x %d", n, columns)
	}
	for i := range n {
		for j := range n {
			v := l.At(i, j)
			if !(v >= 0) || math.IsInf(v, 0) || i == j && v != 0 {
				return fmt.Errorf("the Lipschitz constant [%d][%d] is %v: must be finite and non-negative, and 0 on the diagonal", i,
					j, v)
			}
		}
	}
	return nil
}

// solveResolvent solves (I - l) x = 1. The solution is positive if and only if rho(l) < 1, and its
// entries are then at least 1.
func solveResolvent(l *mat.Dense) (x []float64, positive bool) {
	n, _ := l.Dims()
	a := mat.NewDense(n, n, nil)
	a.Scale(-1, l)
	one := mat.NewVecDense(n, nil)
	for i := range n {
		a.Set(i, i, 1)
		one.SetVec(i, 1)
	}
	var factor mat.LU
	factor.Factorize(a)
	solution := mat.NewVecDense(n, nil)
	if !isSolveSuccessful(factor.SolveVecTo(solution, false, one)) {
		return nil, false
	}
	for i := range n {
		if !(solution.AtVec(i) > 0) {
			return nil, false
		}
	}
	return solution.RawVector().Data, true
}

// isSolveSuccessful reports whether a solve succeeded, even if ill-conditioned; the caller checks
// accuracy.
func isSolveSuccessful(err error) bool {
	condition, illConditioned := err.(mat.Condition) //nolint:errorlint // gonum does not wrap this error
	return err == nil || illConditioned && !math.IsInf(float64(condition), 0)
}

// weightedNorm is ||l||_{inf,x} = max_i (l x)_i / x_i for positive x: an upper bound on rho(l)
// (Collatz).
func weightedNorm(l *mat.Dense, x []float64) float64 {
	largest := 0.0
	for i, xi := range x {
		largest = max(largest, floats.Dot(l.RawRowView(i), x)/xi)
	}
	return largest
}

// RelaxedRate is the contraction factor of a cycle of the relaxed map (1-lambda) p + lambda T(p),
// for lambda in (0, 1].
func (c *Certificate) RelaxedRate(lambda float64) float64 { return 1 - lambda*(1-c.Rate) }

// ErrorBound bounds ||p - p*||_{inf,x} from the residuals r_i = ||T_i(p) - p_i||. It is +Inf if the
// game is not certified.
func (c *Certificate) ErrorBound(residuals []float64) float64 {
	if !c.Certified {
		return math.Inf(1)
	}
	return c.Norm(residuals) / (1 - c.Rate)
}

// Norm is ||p||_{inf,x} of a vector whose blocks have the given norms.
func (c *Certificate) Norm(blocks []float64) float64 {
	largest := 0.0
	for i, r := range blocks {
		largest = max(largest, r/c.Weights[i])
	}
	return largest
}
