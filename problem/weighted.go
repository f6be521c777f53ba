package problem

import (
	"context"
	"fmt"
	"slices"

	"weir/internal/classify"
)

// ByClient is a Problem that supports federated evaluation, on each client's own held-out data.
type ByClient[T Float] interface {
	Problem[T]
	// EvaluateClient returns the metrics of x on a client's held-out data, and the number of
	// held-out samples, which may be 0. A metric that cannot be computed from that data is omitted.
	EvaluateClient(ctx context.Context, client int, x []T) (Metrics, int, error)
}

// Validation is a request to evaluate a model on one client's held-out data.
type Validation struct {
	Client  int
	Version uint64 // version of the model to evaluate
	State   []byte // client state returned by the previous round, as in Round
	// Position is that of the version on the script's Timeline, or 0.
	Position uint64
}

// Personal is a ByClient with personalisation: evaluation needs the client's state, which holds
// part of the model, for example.
type Personal[T Float] interface {
	// Validate is EvaluateClient with the client's state.
	Validate(ctx context.Context, v Validation, x []T) (Metrics, int, error)
}

// Dated is a Problem whose evaluation also receives the model's version number.
type Dated[T Float] interface {
	EvaluateVersion(ctx context.Context, version uint64, x []T, each Each) (Metrics, error)
}

// Evaluate evaluates the model x, passing its version number if p is Dated.
func Evaluate[T Float](ctx context.Context, p Problem[T], version uint64, x []T, each Each) (Metrics, error) {
	if dated, ok := p.(Dated[T]); ok {
		return dated.EvaluateVersion(ctx, version, x, each)
	}
	return p.Evaluate(ctx, x, each)
}

// Own holds the metrics of a model on one client's held-out data.
type Own struct {
	Client  int
	Samples int // number of samples evaluated; 0 if the client has no held-out data
	Metrics Metrics
	Counts  *classify.Counts `json:",omitzero"` // of a built-in classifier; otherwise nil
}

// Validate evaluates x on the held-out data of the given clients. p must implement ByClient.
func Validate[T Float](ctx context.Context, p Problem[T], clients []Validation, x []T, each Each) ([]Own, error) {
	byClient, ok := p.(ByClient[T])
	if !ok {
		return nil, fmt.Errorf("problem %T does not support evaluation on the clients' held-out data", p)
	}
	personal, _ := p.(Personal[T])
	classifier, _ := p.(countedByClient[T])
	all, errs := make([]Own, len(clients)), make([]error, len(clients))
	each(len(clients), func(i int) {
		v, own := clients[i], &all[i]
		if classifier != nil {
			*own, errs[i] = classifier.EvaluateClientWithCounts(ctx, x)
		} else if personal != nil {
			own.Metrics, own.Samples, errs[i] = personal.Validate(ctx, v, x)
		} else {
			own.Metrics, own.Samples, errs[i] = byClient.EvaluateClient(ctx, v.Client, x)
		}
		own.Client = v.Client
	})
	for _, err := range errs {
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// SumOf returns the sample-weighted sum of the clients' metrics, to which more can be added.
func SumOf(all []Own) (sum Weighted) {
	for i := range all {
		sum.Add(all[i].Metrics, all[i].Samples)
	}
	return sum
}

// EvaluateClients evaluates x on the held-out data of the given clients, or of all if clients is
// nil. It returns the sample-weighted mean metrics and the sample count. p must implement ByClient.
func EvaluateClients[T Float](ctx context.Context, p Problem[T], clients []uint32, x []T, each Each) (Metrics, int, error) {
	var requests []Validation
	for _, client := range clients {
		requests = append(requests, Validation{Client: int(client)})
	}
	for i := 0; clients == nil && i < p.Describe().Clients(); i++ {
		requests = append(requests, Validation{Client: i})
	}
	all, err := Validate(ctx, p, requests, x, each)
	sum := SumOf(all)
	return sum.Mean(), sum.totalSamples, err
}

// Weighted accumulates a weighted mean of each metric, over the clients that reported that metric.
type Weighted struct {
	weightedSums Metrics
	weights      []int // total weight of each metric in sum
	totalSamples int   // total sample count of all clients added
}

// Add adds metrics weighted by their sample count. Metrics with no samples are ignored.
func (w *Weighted) Add(m Metrics, samples int) {
	if samples == 0 {
		return
	}
	w.totalSamples += samples
	for _, v := range m {
		i := slices.IndexFunc(w.weightedSums, func(known Metric) bool { return known.Name == v.Name })
		if i < 0 {
			i = len(w.weightedSums)
			w.weightedSums, w.weights = append(w.weightedSums, Metric{Name: v.Name}), append(w.weights, 0)
		}
		w.weightedSums[i].Value += v.Value * float64(samples)
		w.weights[i] += samples
	}
}

// Mean returns the weighted mean of each metric. It is empty, not nil, if nothing was added.
func (w *Weighted) Mean() Metrics {
	mean := make(Metrics, len(w.weightedSums))
	for i, v := range w.weightedSums {
		mean[i] = Metric{Name: v.Name, Value: v.Value / float64(w.weights[i])}
	}
	return mean
}

// Weights returns the total weight of each metric, in the order of Mean.
func (w *Weighted) Weights() []int { return w.weights }
