package selection

import (
	"math"
	"testing"
)

// A worked example of docs/selection.md#hetero-select: losses 2, 1, 1.5, .5; the model moves
// along (1, 0), the last updates were (1, 1), (-1, 0), (0, 2) and client 3's is unknown; chosen 3,
// 1, 0, 0 times; round 5, last chosen in 4, 2, never, never.
func worked() (Situation, []uint32) {
	direction := Direction[float64]{1, 0}
	return Situation{Round: 5, Progress: 0.05, Clients: []Client{
		{Samples: 1, Loss: 2, Chosen: 3, Last: 4, Cosine: direction.Cosine([]float64{1, 1}), Duration: 1},
		{Samples: 1, Loss: 1, Chosen: 1, Last: 2, Cosine: direction.Cosine([]float64{-1, 0}), Duration: 1},
		{Samples: 1, Loss: 1.5, Cosine: direction.Cosine([]float64{0, 2}), Duration: 1},
		{Samples: 1, Loss: 0.5, Cosine: Unknown(), Duration: Unknown()},
	}}, []uint32{0, 1, 2, 3}
}

func published() HeteroSelect {
	return HeteroSelect{
		Weights: Weights{Value: 1, Diversity: 0.3, Fairness: 0.2, Staleness: 0.2}, Combine: "additive", Value: "loss", Temperature: 1,
	}
}

func TestHeteroSelectWorked(t *testing.T) {
	h := heteroSelector{HeteroSelect: published()}
	s, ids := worked()
	h.scorer.computeComponents(s, ids, h.Value)
	h.scorer.combineAdditive(h.Weights.toArray())
	h.computeSoftmax(h.temperatureAt(s.Progress))
	total := 0.0
	for _, c := range h.samplingWeights {
		total += c
	}
	for i := range h.samplingWeights {
		h.samplingWeights[i] /= total
	}
	near(t, "V", h.scorer.scoreComponents[Value], []float64{1, 1.0 / 3, 2.0 / 3, 0})
	near(t, "D", h.scorer.scoreComponents[Diversity], []float64{1 - math.Sqrt(0.5), 1, 1, 0.5})
	near(t, "F", h.scorer.scoreComponents[Fairness], []float64{-1, 0, 1, 1})
	near(t, "S", h.scorer.scoreComponents[Staleness], []float64{0, 0.63093, 1, 1})
	near(t, "score", h.scorer.scores, []float64{0.413716, 0.256554, 1, 0})
	near(t, "temperature", []float64{h.temperatureAt(s.Progress)}, []float64{0.975})
	near(t, "P", h.samplingWeights, []float64{0.230954, 0.196572, 0.421381, 0.151093})
}

// A worked example of docs/selection.md#oort: t = 10, rewards 3, 1, 2, durations 10, 40, 20,
// last chosen in 9, 2, 5. The pacer prefers the fastest 30% of three durations: up to 10.
func TestOortWorked(t *testing.T) {
	o := oortSelector{Oort: Oort{Penalty: 2}}
	s := Situation{Round: 10, Clients: []Client{
		{Samples: 1, RMS: 3, Duration: 10, Last: 9},
		{Samples: 1, RMS: 1, Duration: 40, Last: 2},
		{Samples: 1, RMS: 2, Duration: 20, Last: 5},
	}}
	ids := []uint32{0, 1, 2}
	o.partitionClients(s, ids, 1)
	if got := o.preferredDuration(s.Pace); got != 10 {
		t.Fatalf("prefers up to %v s, want 10", got)
	}
	o.computeUtilities(s)
	near(t, "utility", o.utilities, []float64{1.159951, 0.021238, 0.178712})
}

func near(t *testing.T, what string, got, want []float64) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
	for i := range got {
		if !(math.Abs(got[i]-want[i]) < 1e-6) {
			t.Errorf("%s: %v, want %v", what, got, want)
			return
		}
	}
}
