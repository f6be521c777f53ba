package ledger

import (
	"strings"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/kind"
	"weir/outer"
	"weir/selection"
	"weir/staleness"
)

// medianClip is a robust aggregation function that the ledger does not know. It clips updates to
// the median norm, and ignores them until the median covers a majority of the clients.
type medianClip struct{}

func (medianClip) ScalesWeights() bool { return true }

func (medianClip) WeightFactor(a aggregate.Arrival) float64 {
	switch {
	case a.ClientsInMedian < min(a.Clients/2+1, 2*a.Concurrency):
		return 0
	case a.Norm <= a.MedianNorm:
		return 1
	}
	return a.MedianNorm / a.Norm
}

func init() {
	aggregate.Combiners.Add(kind.Kind[aggregate.Combiner]{Name: "testclip", Doc: "clips to the median norm", Default: medianClip{}})
}

func medianClipConfig() Config {
	return Config{
		Rules: NewestRules, Concurrency: 3, Staleness: staleness.DefaultConfig(), Selection: selection.DefaultConfig(),
		Aggregate: aggregate.Config{
			Policy: aggregate.FedAsync{Alpha: 1}, Memory: aggregate.NoMemory{}, Combine: medianClip{}, Weights: aggregate.Identical{},
		},
	}
}

// An Aggregator scales what reaches the model. Its median is the same with and without a norm
// bound, and survives a snapshot.
func TestAggregatorClipsToTheMedianNorm(t *testing.T) {
	for _, bound := range []aggregate.NormBound{{}, {Value: 1000, Medians: true}} {
		cfg := medianClipConfig()
		cfg.Aggregate.MaxNorm = bound
		newMachine := func() *Machine[float64] {
			m, err := NewMachine(cfg, compress.DefaultConfig(), outer.Default, make([]float64, 1))
			if err != nil {
				t.Fatal(err)
			}
			return m
		}
		m := newMachine()
		for id := range uint32(3) {
			m.Apply(Command{Kind: Register, Client: id, Samples: 1})
		}
		m.Apply(Command{Kind: Start})
		for id, c := range []struct{ delta, weight, model float64 }{
			{1, 0, 0},         // too few clients for a median
			{2, 1, -2},        // the upper median of 1 and 2
			{-64, 1. / 32, 0}, // clipped to norm 2
		} {
			restored := newMachine()
			must(0, restored.Ledger.Restore(m.Ledger.AppendSnapshot(nil)))
			must(0, restored.Model.Restore(m.Model.AppendSnapshot(nil)))
			m = restored
			codec := m.Model.Codec()
			header := compress.ID{Client: uint32(id), Seq: 1}
			update, _ := must2(codec.NewEncoder().Encode(nil, header, codec.NewMemory(0), []float64{c.delta}))
			d := m.Apply(Command{Kind: Admit, Client: uint32(id), Seq: 1}, update)
			if x := m.Model.Newest().X[0]; d.Verdict != Admitted || d.Weight != c.weight || x != c.model {
				t.Errorf("bound %v, client %d: %v with weight %v gives model %v, want %+v", bound, id, d.Verdict, d.Weight, x, c)
			}
		}
	}
}

// The update memory ignores weights, so it would silently disable a robust aggregation function.
func TestScaledWeightsExcludeTheUpdateMemory(t *testing.T) {
	cfg := medianClipConfig()
	cfg.Aggregate.Memory = aggregate.MeanMemory{Fresh: 0.5}
	if _, err := New(cfg); err == nil || !strings.Contains(err.Error(), "aggregate.memory: must be none") {
		t.Errorf("got error %v", err)
	}
}
