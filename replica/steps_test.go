package replica

import (
	"math"
	"testing"

	"weir/aggregate"
	"weir/config"
	"weir/ledger"
)

// Versions record how the model moved. Steps that stay long are reported once.
func TestSteps(t *testing.T) {
	cfg := config.Default()
	cfg.Aggregate.Weights = aggregate.Identical{} // nothing is expected of their sum
	j := NewJournal(nil, cfg)
	at := uint64(0)
	step := func(rate float64, step ...float32) (cosine float64) {
		at++
		row, err := j.recordVersion(&ledger.Commit{Version: at}, ledger.Motion{Step: step, Rate: rate}, 0, false)
		if err != nil {
			t.Fatal(err)
		}
		if math.Abs(row.OuterRate-rate) > .0005 {
			t.Errorf("rate %v is recorded as %v", rate, row.OuterRate)
		}
		return row.StepCosine
	}
	if first := step(1, 1, 0); !math.IsNaN(first) {
		t.Errorf("the first step has the cosine %v", first)
	}
	for _, c := range []struct {
		x, y float32
		want float64
	}{{3, 0, 1}, {-1, 0, -1}, {0, 2, 0}, {1, 1, .707}} {
		if got := step(1, c.x, c.y); got != c.want || math.Signbit(got) != math.Signbit(c.want) {
			t.Errorf("cosine %v of the step %v, want %v", got, c, c.want)
		}
	}
	if still := step(1, 0, 0); !math.IsNaN(still) {
		t.Errorf("a model that stands still has the cosine %v", still)
	}
}
