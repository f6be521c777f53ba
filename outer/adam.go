package outer

import (
	"math"

	"weir/kind"
	"weir/vec"
)

// Adam is FedAdam (Reddi et al. 2021, algorithm 2), without bias correction, as published. With
// AMSGrad it uses the maximum second moment so far, which is the server step of FADAS (Wang et al.
// 2024, arXiv 2407.18365).
type Adam struct {
	LR      float64 `yaml:"lr" range:"(0,)" doc:"server learning rate"`
	Beta1   float64 `yaml:"beta1" range:"[0,1)" doc:"decay rate of the first moment (moving average of the gradients)"`
	Beta2   float64 `yaml:"beta2" range:"[0,1)" doc:"decay rate of the second moment (moving average of the squared gradients)"`
	Epsilon float64 `yaml:"epsilon" range:"(0,)" doc:"epsilon added to the square root of the second moment; larger is less adaptive"`
	AMSGrad bool    `yaml:"amsgrad" doc:"AMSGrad: use the maximum second moment so far, as in FADAS (arXiv 2407.18365)"`
}

var adamKind = kind.Kind[Optimiser]{
	Name: "adam", Doc: "FedAdam: an adaptive learning rate for each parameter (Reddi et al. 2021)",
	Default: Adam{LR: 0.01, Beta1: 0.9, Beta2: 0.99, Epsilon: 0.001},
}

// Memory implements Optimiser. The state is both moments and, for AMSGrad, the maximum second
// moment.
func (o Adam) Memory() (vectors, scalars int) {
	if o.AMSGrad {
		return 3, 0
	}
	return 2, 0
}

// Step32 implements Optimiser.
func (o Adam) Step32(s Step[float32]) { adamStep(o, s) }

// Step64 implements Optimiser.
func (o Adam) Step64(s Step[float64]) { adamStep(o, s) }

func adamStep[T vec.Float](o Adam, s Step[T]) {
	beta1, beta2, epsilon, lr := T(o.Beta1), T(o.Beta2), T(o.Epsilon), T(T(o.LR)*s.Rate)
	mean, square := s.Vectors[0], s.Vectors[1]
	largest := square
	if o.AMSGrad {
		largest = s.Vectors[2]
	}
	for i, v := range s.Sum {
		g := T(s.Scale * v)
		mean[i] = T(beta1*mean[i]) + T((1-beta1)*g)
		square[i] = T(beta2*square[i]) + T((1-beta2)*T(g*g))
		largest[i] = max(largest[i], square[i])
		// Taking a float32's square root in float64 and rounding back gives the correctly rounded
		// result.
		s.Next[i] = s.X[i] - T(lr*mean[i])/(T(math.Sqrt(float64(largest[i])))+epsilon)
	}
	vec.Clear(s.Sum)
}
