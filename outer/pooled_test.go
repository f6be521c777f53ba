package outer

import (
	"math"
	"testing"
)

func TestPooledMomentum(t *testing.T) {
	for name, c := range map[string]struct {
		steps, weights []float64
		rounds, want   float64
	}{
		"one machine":      {[]float64{30}, []float64{1}, 100, 0},
		"one, discounted":  {[]float64{30}, []float64{0.5}, 100, 0},
		"the first round":  {[]float64{30, 30}, []float64{.5, .5}, 0, 0},
		"the ramp":         {[]float64{1, 1, 1, 1}, []float64{.25, .25, .25, .25}, 1, 0.25},
		"four equal":       {[]float64{30, 30, 30, 30}, []float64{.25, .25, .25, .25}, 100, 1 - 1/math.Cbrt(16)},
		"two unequal":      {[]float64{30, 10}, []float64{.75, .25}, 100, 1 - 25./30/math.Cbrt(16./9)},
		"no weight at all": {[]float64{30, 10}, []float64{0, 0}, 100, 0},
		"heavy weights":    {[]float64{30, 30}, []float64{2, 2}, 100, 0},
	} {
		if got := (Pooled{}).ForRound(c.steps, c.weights).findMomentum(c.rounds); math.Abs(got-c.want) > 1e-12 {
			t.Errorf("%s: momentum %v, want %v", name, got, c.want)
		}
	}
}

// Four equal machines with g = 1, 1, 0 have the momenta 0, 1/4 and 2/5: docs/outer-optimisers.md#pooled-momentum.
func TestWorkedPooled(t *testing.T) {
	o := newStatefulOptimiser(Pooled{}.ForRound([]float64{8, 8, 8, 8}, []float64{.25, .25, .25, .25}), 1)
	x := []float64{0}
	for i, c := range []struct{ g, want float64 }{{1, -1}, {1, -2.3125}, {0, -2.5125}} {
		if o.Step(x, x, []float64{c.g}, 1, 1); math.Abs(x[0]-c.want) > 1e-12 {
			t.Errorf("step %d: x = %v, want %v", i, x[0], c.want)
		}
	}
}

// Nodes of every build must compute these bits.
func TestPooledMomentumHasFixedBits(t *testing.T) {
	momentum := Pooled{}.ForRound([]float64{30, 15, 7, 3}, []float64{30. / 55, 15. / 55, 7. / 55, 3. / 55}).findMomentum(100)
	if got, want := math.Float64bits(momentum), uint64(0x3fe0af00e5a2e4f4); got != want {
		t.Errorf("momentum %v has the bits %#x, want %#x", momentum, got, want)
	}
}
