package outer

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/vec"
)

// stepWithUpdates makes one version from updates that count by their steps, and returns how far the model has moved.
func stepWithUpdates(m *Memory[float64], steps []float64, updates [][]float64, rateFactor float64) []float64 {
	sum, x := make([]float64, len(updates[0])), make([]float64, len(updates[0]))
	var weights, norms []float64
	total := 0.0
	for _, n := range steps {
		total += n
	}
	for i, update := range updates {
		weights, norms = append(weights, steps[i]/total), append(norms, math.Sqrt(vec.Norm2(update)))
		vec.Axpy(sum, weights[i], update)
	}
	Apply(Gain{}.ForRound(steps, weights, norms, rateFactor), Step[float64]{Next: x, X: x, Sum: sum, Scale: 1, Rate: 1, Memory: m})
	return x
}

func TestGainIsTheLimitForNoiseAndOneForAgreement(t *testing.T) {
	const dim = 4000
	for _, c := range []struct {
		steps        []float64
		shared, want float64 // shared is the standard deviation of the part of a step that all machines have
	}{
		{[]float64{4, 4, 4, 4}, 0, 4},
		{[]float64{4, 4, 4, 4}, 1000, 1},
		{[]float64{4, 4, 4, 4}, 0.5, 1.6}, // half of an update's square is shared
		{[]float64{8, 4, 2, 1}, 0, 85. * 85 / 585 / 8},
		{[]float64{4}, 0, 1},
	} {
		random, m := rand.New(rand.NewPCG(1, 2)), NewMemory[float64](Gain{}, dim)
		for range 30 {
			updates := make([][]float64, len(c.steps))
			for range dim {
				shared := c.shared * random.NormFloat64()
				for i, n := range c.steps {
					updates[i] = append(updates[i], n*shared+math.Sqrt(n)*random.NormFloat64())
				}
			}
			stepWithUpdates(m, c.steps, updates, 1)
		}
		if got := NewRoundShape(c.steps, nil).FindGain(Gain{}.ReadAgreement(m.Scalars)); math.Abs(got-c.want) > 0.05*c.want {
			t.Errorf("%+v: the gain is %v", c, got)
		}
	}
}

// Whatever a round's length, the raised rate and the momentum together move the model r times as far as one machine.
func TestRateAndMomentumMakeTheGainTogether(t *testing.T) {
	const agreement = 1. / 3
	for _, steps := range [][]float64{{4, 4, 4, 4}, {16, 16, 16, 16}, {40, 40, 40, 30}} {
		shape, m := NewRoundShape(steps, nil), NewMemory[float64](Gain{}, 1)
		factor, moved := shape.FindRateFactor(agreement), 0.0
		for range 100 {
			m.Scalars[0] = 1 - agreement
			var updates [][]float64
			for _, n := range steps {
				updates = append(updates, []float64{factor * n})
			}
			moved = -stepWithUpdates(m, steps, updates, factor)[0]
		}
		if want := 3 * slices.Max(steps); math.Abs(moved-want) > 1e-6 || (factor > 2.999) != (steps[0] == 4) {
			t.Errorf("steps %v: at %v times the rate the model moves by %v, want %v", steps, factor, moved, want)
		}
	}
}

// Nodes of every build must compute these bits.
func TestGainHasFixedBits(t *testing.T) {
	steps, m := []float64{30, 15, 7, 3}, NewMemory[float64](Gain{}, 3)
	var x []float64
	for range 5 {
		factor := NewRoundShape(steps, nil).FindRateFactor(Gain{}.ReadAgreement(m.Scalars))
		x = stepWithUpdates(m, steps, [][]float64{{1, 2, -3}, {0.7, -1.1, 0.3}, {-0.9, 0.1, 0.2}, {0.1, 0.3, 0.7}}, factor)
	}
	want := [2]uint64{0x3fdce99ee75e47f3, 0xbff2dce809ca7700}
	if got := [2]uint64{math.Float64bits(m.Scalars[0]), math.Float64bits(x[0])}; got != want {
		t.Errorf("the bits are %#x, want %#x", got, want)
	}
}
