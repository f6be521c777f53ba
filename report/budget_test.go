package report

import (
	"math"
	"testing"
)

func TestBestWithinBudgetFollowsTheMetricsDirection(t *testing.T) {
	run := scripted(t, "run", 1, 0.1, 0.7, 0.5, 0.6, 0.9) // the loss is 1 - accuracy
	x, err := axisByName("versions", "sim")
	must(t, err)
	for metric, want := range map[string]float64{"test_accuracy": 0.7, "loss": 0.3} {
		if got, ok := resultWithinBudget(run, x, metric, 3); !ok || math.Abs(got.best-want) > 1e-9 {
			t.Errorf("best %s of versions 0 to 3: got %g (%t), want %g", metric, got.best, ok, want)
		}
	}
}
