package learn

import (
	"fmt"
	"math"
	"strings"

	"weir/problem"
	"weir/problem/learn/dataset"
)

func (c Config) checkClassWeights(set *dataset.Set) error {
	if c.ClassWeights == balancedWeights && set.IsRegression() {
		return problem.Fault("problem.class_weights", "must be equal: %s is read for regression, which has no classes", set.Name)
	}
	return nil
}

func describeTarget(t *problem.Target) string {
	name := strings.Join(strings.Fields(t.Column), " ")
	return fmt.Sprintf("regression on column %s (mean %.4g, standard deviation %.4g)", name, t.Mean, 1/t.Scale)
}

// sumSquaredDeviations returns the sum of the squared differences of the targets from their mean.
func sumSquaredDeviations(samples dataset.Samples) (sum float64) {
	targets, mean := samples.(dataset.Targets), 0.0
	for i := range samples.Len() {
		mean += float64(targets.Target(i))
	}
	mean /= float64(samples.Len())
	for i := range samples.Len() {
		d := float64(targets.Target(i)) - mean
		sum += float64(d * d)
	}
	return sum
}

// regressionMetrics returns the coefficient of determination, and the root mean squared error in
// the target's own unit. loss is the summed loss of n samples: half their squared errors.
func (p *Problem) regressionMetrics(loss float64, n int) (metrics problem.Metrics) {
	if p.targetSumOfSquares > 0 { // R² is undefined if all targets are equal
		metrics = append(metrics, problem.Metric{Name: p.metric, Value: 1 - 2*loss/p.targetSumOfSquares})
	}
	return append(metrics,
		problem.Metric{Name: p.evaluationSplit + "_rmse", Value: math.Sqrt(2*loss/float64(n)) / p.dataSet.Preprocessing.Target.Scale})
}
