package problem

import (
	"context"

	"weir/internal/classify"
)

// The results of a built-in classifier, as they appear in this package and in a run's summary.
type (
	// Counts holds the results on some samples.
	Counts = classify.Counts
	// ScoreHistogram lists the non-empty bins of a class's score, in increasing order.
	ScoreHistogram = classify.Histogram
	// ScoreBin is one bin of a ScoreHistogram.
	ScoreBin = classify.Bin
	// Classification is what a run keeps of its newest evaluation, besides the metrics.
	Classification = classify.Report
)

// counted is a built-in Problem. If it is a classifier, its evaluation also yields counts, from which
// the run derives further metrics.
type counted[T Float] interface {
	EvaluateWithCounts(ctx context.Context, x []T, each Each) (Metrics, *classify.Counts, error)
}

// countedByClient is the same for a ByClient. It sets all fields of the result but Client.
type countedByClient[T Float] interface {
	EvaluateClientWithCounts(ctx context.Context, x []T) (Own, error)
}

// EvaluateWithCounts is Evaluate with the counts of a built-in classifier, which are nil for other problems.
func EvaluateWithCounts[T Float](ctx context.Context, p Problem[T], version uint64, x []T, each Each) (Metrics, *classify.Counts, error) {
	if classifier, is := p.(counted[T]); is {
		return classifier.EvaluateWithCounts(ctx, x, each)
	}
	metrics, err := Evaluate(ctx, p, version, x, each)
	return metrics, nil, err
}

// WithCounts returns m, followed by the metrics of c, which may be nil.
func (m Metrics) WithCounts(c *classify.Counts) Metrics {
	if c == nil {
		return m
	}
	all := append(Metrics{}, m...)
	for name, value := range c.Metrics() {
		all = append(all, Metric{name, value})
	}
	return all
}

// PoolCounts returns the counts of all clients that have held-out data, or nil if any of them has none:
// the others' counts would describe other data than the run's accuracy does.
func PoolCounts(all []Own) *classify.Counts {
	var counts []*classify.Counts
	for _, own := range all {
		if own.Samples > 0 {
			counts = append(counts, own.Counts)
		}
	}
	return classify.Pool(counts)
}
