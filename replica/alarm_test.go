package replica

import (
	"math"
	"strings"
	"testing"

	"weir/aggregate"
	"weir/config"
	"weir/ledger"
	"weir/problem"
)

// A run has diverged when a figure is no number, or when the loss is a million times its best: no
// run comes back from there.
func TestDiverged(t *testing.T) {
	for name, c := range map[string]struct {
		losses []float64
		want   string
	}{
		"goes down":              {[]float64{2.3, 1, 0.001}, ""},
		"a bad version":          {[]float64{2.3, 0.001, 900}, ""},
		"large from the start":   {[]float64{1e9, 2e9}, ""},
		"runs away, still a sum": {[]float64{2.3, 1e20}, "loss is 1e+20"},
		"no number":              {[]float64{2.3, math.NaN()}, "loss is not a number"},
		"infinite":               {[]float64{2.3, math.Inf(1)}, "loss is not a number"},
	} {
		j := NewJournal(nil, config.Default())
		for i, loss := range c.losses {
			if err := j.recordEvaluation(uint64(i), problem.Metrics{{Name: "loss", Value: loss}}, nil, decidesAll, false); err != nil {
				t.Fatal(err)
			}
		}
		if got := j.Diverged(); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// Unbiased weights whose sum stays far from 1 are told of, once; a single window that is far from
// it is not.
func TestWeightsFarFromOneAreToldOf(t *testing.T) {
	for name, c := range map[string]struct {
		weights aggregate.Weighting
		sums    []float64 // of one version after the other; the last continues
		want    string
	}{
		"as they should be": {aggregate.Unbiased{Cap: 10}, []float64{0.4, 1.9, 1}, ""},
		"one full window":   {aggregate.Unbiased{Cap: 10}, []float64{9, 1}, ""},
		"too long":          {aggregate.Unbiased{Cap: 10}, []float64{9}, "sum to 2.8 on average instead of 1, so server steps are too large"},
		"too short":         {aggregate.Unbiased{Cap: 10}, []float64{0.001}, "too small"},
		"equal by design":   {aggregate.Identical{}, []float64{9}, ""},
	} {
		cfg := config.Default()
		cfg.Aggregate.Weights = c.weights
		j := NewJournal(nil, cfg)
		for v := range 200 {
			sum := c.sums[min(v, len(c.sums)-1)]
			commit := ledger.Commit{
				Version: uint64(v + 1), Scale: 1, Rate: 1,
				Updates: []ledger.Update{{Weight: sum / 4}, {Weight: 3 * sum / 4}},
			}
			if _, err := j.recordVersion(&commit, ledger.Motion{Rate: 1}, 0, false); err != nil {
				t.Fatal(err)
			}
		}
		got := strings.Join(j.Warnings, "\n")
		if (c.want == "") != (got == "") || !strings.Contains(got, c.want) || len(j.Warnings) > 1 {
			t.Errorf("%s: %q, want %q", name, j.Warnings, c.want)
		}
	}
}
