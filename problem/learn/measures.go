package learn

import (
	"errors"
	"slices"
	"strings"

	"weir/internal/classify"
	"weir/kind"
	"weir/problem"
	"weir/problem/learn/dataset"
)

// Measures implements problem.Config.
func (Config) Measures() []problem.Measure { return measures }

const trainAccuracy = "train_accuracy"

var measures = listMeasures()

func listMeasures() []problem.Measure {
	all := []problem.Measure{
		{Name: "test_accuracy", Larger: true, Range: "(0,1]"},
		{Name: "validation_accuracy", Larger: true, Range: "(0,1]"},
		{Name: trainAccuracy, Larger: true, Range: "(0,1]"},
		{Name: "test_r2", Larger: true, Range: "(,1]"},
		{Name: "validation_r2", Larger: true, Range: "(,1]"},
		{Name: "train_r2", Larger: true, Range: "(,1]"},
		{Name: "test_rmse"},
		{Name: "validation_rmse"},
		{Name: "train_rmse"},
		{Name: "loss", Range: "(0,)"}, // a cross-entropy is never 0
		{Name: "grad_norm"},
	}
	for _, split := range classify.Splits {
		for _, quantity := range classify.Quantities {
			all = append(all, problem.Measure{Name: split + "_" + quantity, Larger: true, Range: "(0,1]", Secondary: true})
		}
	}
	return all
}

// CutSplit divides the name of a metric such as test_accuracy into the split that it is measured on
// and the quantity. found is false for any other metric, such as loss.
func CutSplit(metric string) (split, quantity string, found bool) {
	split, quantity, _ = strings.Cut(metric, "_")
	return split, quantity, slices.Contains(classify.Splits, split)
}

// chooseEvaluationSplit decides which samples are evaluated, and rejects config keys that name
// other metrics.
func (p *Problem) chooseEvaluationSplit(r *problem.Run) error {
	switch {
	case r.Validation:
		p.evaluationSplit = "validation"
	case p.dataSet.Test == nil:
		p.evaluationSplit = "train"
	default:
		p.evaluationSplit = "test"
	}
	p.metric = p.evaluationSplit + "_accuracy"
	if p.dataSet.IsRegression() {
		p.metric, p.targetSumOfSquares = p.evaluationSplit+"_r2", sumSquaredDeviations(p.evaluatedSamples())
	}
	// Release 0.2.0 paired only train.csv with its test table, so its configs name train_accuracy for others.
	p.addsTrainAccuracy = p.evaluationSplit == "test" && !p.dataSet.IsRegression() && p.dataSet.HasGuessedTestTable &&
		(r.Target == trainAccuracy || r.Best == trainAccuracy)
	if p.addsTrainAccuracy {
		p.Warnings = append(p.Warnings, "the config names train_accuracy, which is measured on the training rows; "+
			"test_accuracy is that of the test table")
	}
	return errors.Join(p.checkMetric("stop.target.metric", r.Target), p.checkMetric("checkpoint.best", r.Best))
}

// evaluatedSamples returns the test or validation samples, or else the training samples.
func (p *Problem) evaluatedSamples() dataset.Samples {
	if p.dataSet.Test == nil {
		return p.dataSet.Train
	}
	return p.dataSet.Test
}

// checkMetric rejects a config key that names a metric of another split or task.
func (p *Problem) checkMetric(key, metric string) error {
	split, quantity, found := CutSplit(metric)
	isOfClasses := quantity == "accuracy" || classify.IsMetric(metric)
	switch {
	case !found:
		return nil
	case p.dataSet.IsRegression() && isOfClasses:
		return problem.Fault(key, "%s is read for regression: must be %s", p.dataSet.Name, kind.Or([]string{p.metric, p.evaluationSplit + "_rmse"}))
	case !p.dataSet.IsRegression() && !isOfClasses:
		return problem.Fault(key, "%s is read as classes: must be %s, or set problem.task: regression", p.dataSet.Name, p.metric)
	case classify.IsMetric(metric) && !p.measuresClassMetric(quantity):
		return problem.Fault(key, "is not measured for the %d classes of %s: must be %s", p.dataSet.Classes, p.dataSet.Name, p.metric)
	case split == p.evaluationSplit || metric == trainAccuracy && p.addsTrainAccuracy:
		return nil
	case p.dataSet.Test == nil:
		return problem.Fault(key,
			"%s has no test part: must be train_%s, or validation_%[2]s with evaluate.split: validation", p.dataSet.Name, quantity)
	}
	return problem.Fault(key, "must be %s_%s, the only %[2]s that this run measures on %s", p.evaluationSplit, quantity, p.dataSet.Name)
}

// hasCounts reports whether an evaluation yields counts. The next symbol of a text is no class to report on.
func (p *Problem) hasCounts() bool {
	return !p.dataSet.IsRegression() && p.dataSet.Symbols == 0 && p.dataSet.Classes <= classify.MaxClasses
}

// measuresClassMetric reports whether the counts give one of classify.Quantities.
func (p *Problem) measuresClassMetric(quantity string) bool {
	needsScores := quantity == "roc_auc" || quantity == "average_precision"
	return p.hasCounts() && (!needsScores || p.dataSet.Classes <= classify.MaxScoredClasses)
}
