package ledger

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/compress"
	"weir/outer"
)

// The effective outer rate is the rate of plain steps. Nesterov has lr (1 + mu/(1 - mu rho)) for
// gradients that have the cosine rho^k at a distance of k versions.
func TestEffectiveOuterRate(t *testing.T) {
	const d, mu = 2_000, .9
	for _, c := range []struct {
		outer     outer.Optimiser
		rho, want float64
	}{
		{outer.SGD{LR: .7}, .5, .7},
		{outer.Nesterov{LR: 1, Momentum: mu, Every: 1}, 0, 1 + mu},
		{outer.Nesterov{LR: 1, Momentum: mu, Every: 1}, .5, 1 + mu/(1-mu*.5)},
		{outer.Nesterov{LR: 1, Momentum: mu, Every: 1}, 1, 1 + mu/(1-mu)},
	} {
		m, err := NewModel(compress.DefaultConfig(), 1, c.outer, make([]float64, d))
		if err != nil {
			t.Fatal(err)
		}
		random := rand.New(rand.NewPCG(1, 2))
		g := make([]float64, d)
		for i := range g {
			g[i] = random.NormFloat64()
		}
		mean := 0.0
		const settle, versions = 100, 100
		for v := range settle + versions {
			for i := range g {
				g[i] = c.rho*g[i] + math.Sqrt(1-c.rho*c.rho)*random.NormFloat64()
				m.sum.materialise()[i] = 2 * g[i]
			}
			m.Commit(.5, 1, 0)
			if v >= settle {
				mean += m.Motion().Rate / versions
			}
		}
		if math.Abs(mean/c.want-1) > .03 {
			t.Errorf("%+v, rho %v: rate %v, want %v", c.outer, c.rho, mean, c.want)
		}
	}
}

// A sample has no parameter twice, and lies within the model.
func TestSample(t *testing.T) {
	for _, n := range []int{0, 1, maxSampledParams, maxSampledParams + 1, 5000, 101_770, 25_000_000} {
		all := chooseSampleIndices(n)
		if len(all) != min(n, maxSampledParams) || !slices.IsSorted(all) || len(slices.Compact(slices.Clone(all))) != len(all) || n > 0 &&
			all[len(all)-1] >= n {
			t.Errorf("of %d parameters: %d in the sample, up to %d", n, len(all), all[max(0, len(all)-1)])
		}
	}
}
