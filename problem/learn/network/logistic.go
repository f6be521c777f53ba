package network

import (
	"fmt"
	"math/rand/v2"

	"weir/kind"
	"weir/problem/learn/dataset"
)

// Logistic is softmax regression with initial weights 0. With two classes it is logistic
// regression, and with a numeric target linear regression.
type Logistic struct {
	Intercept bool `yaml:"intercept" before:"false" doc:"bias term for binary classification and regression; the published objectives of a9a and w8a have none"`
}

var logisticKind = kind.Kind[Model]{
	Name: "logistic", Doc: "logistic, softmax or linear regression, which is convex", Default: Logistic{true},
}

// IsConvex implements Convex.
func (Logistic) IsConvex() {}

// New implements Model.
func (l Logistic) New(set *dataset.Set) (*Network, error) {
	if set.IsRegression() {
		d := dense{inputSize: set.Features, outputSize: 1, hasBias: l.Intercept}
		return newNetwork(fmt.Sprintf("linear regression %d-1", set.Features), set.Features, zeroInitDense{d}), nil
	}
	d := dense{inputSize: set.Features, outputSize: numLogits(set.Classes), hasBias: l.Intercept || set.Classes > 2}
	return newNetwork(fmt.Sprintf("logistic regression %d-%d", set.Features, set.Classes), set.Features, zeroInitDense{d}), nil
}

// zeroInitDense is a dense layer initialised to zero, as is usual for convex models.
type zeroInitDense struct{ dense }

func (zeroInitDense) initParams(w []float32, _ *rand.Rand) { clear(w) }
