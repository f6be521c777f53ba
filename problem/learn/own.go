package learn

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"weir/internal/classify"
	"weir/kind"
	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/problem/learn/partition"
)

// HasOwnTables reports whether each site trains on a table of its own.
func (c Config) HasOwnTables() bool {
	_, isOwn := c.Dataset.Own()
	return isOwn
}

// siteProblem is the part of a run that one site sees: a Problem whose only client has the site's
// whole table. Its description is that of the run.
type siteProblem struct{ *Problem }

// openSiteProblem reads the site's table, and encodes it by the schema that the run's sites agree
// on.
func (c Config) openSiteProblem(ctx context.Context, r problem.Run) (any, error) {
	if r.AgreeSchema == nil {
		return nil, problem.Fault("problem.dataset", "%w", dataset.ErrNeedsSites)
	}
	if len(r.Hosted) != 1 || int(r.Hosted[0]) >= r.Clients {
		return nil, problem.Fault("clients.count", "must be the number of sites: a worker with its own table hosts exactly one client")
	}
	path, _ := c.Dataset.Own()
	options := c.readerOptions(&r)
	options.MinRows, options.UsableColumns, options.PersonColumn = r.MinRows, r.UsableColumns, r.PersonColumn
	table, err := dataset.ReadOwn(path, options)
	if err != nil {
		return nil, problem.Fault("problem.dataset", "%w", err)
	}
	schema, err := r.AgreeSchema(ctx, table.Summarise(r.MinRows))
	if err != nil {
		return nil, err
	}
	p := &siteProblem{Problem: &Problem{seed: r.Seed, localTraining: r.Local, learningRate: r.LearningRate(), l2: c.L2}}
	if p.dataSet, p.unknownTestRows, err = table.Encode(schema); err != nil {
		return nil, problem.Fault("problem.dataset", "%w", err)
	}
	for _, note := range p.dataSet.Notes {
		if r.Warn != nil {
			r.Warn(errors.New(path + ": " + note))
		}
	}
	if err := p.applyWarmStartPreprocessing(&r); err != nil {
		return nil, err
	}
	if err := errors.Join(p.chooseEvaluationData(&r, schema), p.choosePositiveClass(c.Positive)); err != nil {
		return nil, err
	}
	if p.network, err = c.Model.buildNetwork(p.dataSet); err != nil {
		return nil, err
	}
	if err := c.checkClassWeights(p.dataSet); err != nil {
		return nil, err
	}
	if c.ClassWeights == balancedWeights {
		p.network.Weights = balancedSchemaClassWeights(schema, p.dataSet.Preprocessing.Classes)
	}
	p.describeRun(&r, schema)
	return p, nil
}

// chooseEvaluationData sets the test split and the names of the metrics, which are the same at all
// sites. If only other sites have test tables, this site has no test split.
func (p *siteProblem) chooseEvaluationData(r *problem.Run, schema *problem.Schema) error {
	switch {
	case r.Validation && p.dataSet.Train.Len() < 2:
		return problem.Fault("evaluate.split", "must be test: %s has only one row", p.dataSet.Name)
	case r.Validation:
		p.evaluationSplit, p.dataSet, p.unknownTestRows = "validation", p.dataSet.HoldOut(r.Seed, validationRandomStream), 0
	case schema.HasTest:
		p.evaluationSplit = "test"
	default:
		p.evaluationSplit, p.dataSet.Test, p.unknownTestRows = "train", p.dataSet.Train, 0
	}
	measured := []string{p.evaluationSplit + "_accuracy", "loss"}
	for _, quantity := range classify.Quantities {
		if p.measuresClassMetric(quantity) {
			measured = append(measured, p.evaluationSplit+"_"+quantity)
		}
	}
	if schema.Target != nil {
		measured = []string{p.evaluationSplit + "_r2", p.evaluationSplit + "_rmse", "loss"}
		// R² is relative to the variance of all sites' training rows, so that its mean over the sites
		// is the R² of their rows together.
		deviation := p.dataSet.Preprocessing.Target.Scale / schema.Target.Scale
		p.targetSumOfSquares = float64(p.evaluatedSamples().Len()) * deviation * deviation
	}
	p.metric = measured[0]
	for _, k := range [][2]string{{"stop.target.metric", r.Target}, {"checkpoint.best", r.Best}} {
		if k[1] != "" && !slices.Contains(measured, k[1]) {
			return problem.Fault(k[0], "must be %s, which the sites measure", kind.Or(measured))
		}
	}
	return nil
}

// balancedSchemaClassWeights is balancedClassWeights over the disclosed rows of all sites.
func balancedSchemaClassWeights(schema *problem.Schema, classes []string) []float32 {
	total, weights := 0, slices.Repeat([]float32{1}, len(classes))
	for _, class := range schema.Classes {
		total += class.Rows
	}
	for _, class := range schema.Classes {
		if i := slices.Index(classes, class.Name); i >= 0 {
			weights[i] = float32(float64(total) / float64(len(schema.Classes)*max(1, class.Rows)))
		}
	}
	return weights
}

// describeRun fills in the description, which differs between sites only in the sample counts.
func (p *siteProblem) describeRun(r *problem.Run, schema *problem.Schema) {
	rows := make([]int32, p.dataSet.Train.Len())
	for i := range rows {
		rows[i] = int32(i)
	}
	p.partition, p.maxBatchSize = partition.New([][]int32{rows}), min(len(rows), p.network.MaxBatchSize())
	if p.localTraining.Batch > 0 {
		p.maxBatchSize = min(p.maxBatchSize, p.localTraining.Batch)
	}
	p.Dim, p.Tensors, p.Preprocessing, p.Schema = p.network.Params, p.network.Tensors(), &p.dataSet.Preprocessing, schema
	p.Private, p.Samples = true, make([]int, r.Clients)
	p.Samples[r.Hosted[0]] = len(rows)
	p.Warnings = append(p.Warnings, schema.Warnings...)
	p.Data = fmt.Sprintf("%s at each site, %d features, %d classes in column %s", p.dataSet.Name, p.dataSet.Features, p.dataSet.Classes,
		formatLabels(schema.Label, p.dataSet.Preprocessing.Classes))
	if schema.Target != nil {
		p.Data = fmt.Sprintf("%s at each site, %d features, %s",
			p.dataSet.Name, p.dataSet.Features, describeTarget(p.dataSet.Preprocessing.Target))
	}
}

// Operator implements problem.Problem.
func (p *siteProblem) Operator() problem.Operator[float32] { return siteOperator{p.Problem.Operator()} }

// siteOperator trains on the site's table, whichever number its client has in the run.
type siteOperator struct{ problem.Operator[float32] }

// Work implements problem.Operator.
func (o siteOperator) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	r.Client = 0
	return o.Operator.Work(ctx, r, x, delta)
}

// EvaluateClient implements problem.ByClient. A row with an unknown label counts as a wrong
// prediction, and is not part of the loss.
func (p *siteProblem) EvaluateClient(ctx context.Context, _ int, x []float32) (problem.Metrics, int, error) {
	own, err := p.EvaluateClientWithCounts(ctx, x)
	return own.Metrics, own.Samples, err
}

// EvaluateClientWithCounts is EvaluateClient with the counts of a classifier, which leave out the rows
// with an unknown label.
func (p *siteProblem) EvaluateClientWithCounts(ctx context.Context, x []float32) (problem.Own, error) {
	if p.dataSet.Test == nil {
		own := problem.Own{Metrics: problem.Metrics{{Name: p.metric}}, Samples: p.unknownTestRows}
		if p.hasCounts() {
			own.Counts = p.finishCounts(classify.NewCounter(p.dataSet.Classes, 0))
		}
		return own, nil
	}
	known := p.dataSet.Test.Len()
	metrics, counts, err := p.EvaluateWithCounts(ctx, x, problem.Sequential)
	return problem.Own{Metrics: metrics, Samples: known + p.unknownTestRows, Counts: counts}, err
}
