package learn

import (
	"errors"
	"slices"
	"strings"

	"weir/kind"
	"weir/problem"
	"weir/problem/learn/dataset"
)

// Measures implements problem.Config.
func (Config) Measures() []problem.Measure {
	return []problem.Measure{
		{Name: "test_accuracy", Larger: true, Range: "(0,1]"},
		{Name: "validation_accuracy", Larger: true, Range: "(0,1]"},
		{Name: "train_accuracy", Larger: true, Range: "(0,1]"},
		{Name: "test_r2", Larger: true, Range: "(,1]"},
		{Name: "validation_r2", Larger: true, Range: "(,1]"},
		{Name: "train_r2", Larger: true, Range: "(,1]"},
		{Name: "test_rmse"},
		{Name: "validation_rmse"},
		{Name: "train_rmse"},
		{Name: "loss", Range: "(0,)"}, // a cross-entropy is never 0
		{Name: "grad_norm"},
	}
}

// CutSplit divides the name of a metric such as test_accuracy into the split that it is measured on
// and the quantity. found is false for any other metric, such as loss.
func CutSplit(metric string) (split, quantity string, found bool) {
	split, quantity, _ = strings.Cut(metric, "_")
	return split, quantity, slices.Contains([]string{"test", "validation", "train"}, split)
}

// chooseSplit decides which samples are evaluated, and rejects config keys that name other metrics.
func (p *Problem) chooseSplit(r *problem.Run) error {
	switch {
	case r.Validation:
		p.split = "validation"
	case p.set.Test == nil:
		p.split = "train"
	default:
		p.split = "test"
	}
	p.metric = p.split + "_accuracy"
	if p.set.IsRegression() {
		p.metric, p.targetSquares = p.split+"_r2", sumSquaredDeviations(p.evaluatedSamples())
	}
	return errors.Join(p.checkMetric("stop.target.metric", r.Target), p.checkMetric("checkpoint.best", r.Best))
}

// evaluatedSamples returns the test or validation samples, or else the training samples.
func (p *Problem) evaluatedSamples() dataset.Samples {
	if p.set.Test == nil {
		return p.set.Train
	}
	return p.set.Test
}

// checkMetric rejects a config key that names a metric of another split or task.
func (p *Problem) checkMetric(key, metric string) error {
	split, quantity, found := CutSplit(metric)
	switch {
	case !found:
		return nil
	case p.set.IsRegression() && quantity == "accuracy":
		return problem.Fault(key, "%s is read for regression: must be %s", p.set.Name, kind.Or([]string{p.metric, p.split + "_rmse"}))
	case !p.set.IsRegression() && quantity != "accuracy":
		return problem.Fault(key, "%s is read as classes: must be %s, or set problem.task: regression", p.set.Name, p.metric)
	case split == p.split:
		return nil
	case p.set.Test == nil:
		return problem.Fault(key,
			"%s has no test part: must be train_%s, or validation_%[2]s with evaluate.split: validation", p.set.Name, quantity)
	}
	return problem.Fault(key, "must be %s_%s, the only %[2]s that this run measures on %s", p.split, quantity, p.set.Name)
}
