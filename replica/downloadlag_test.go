package replica

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"gonum.org/v1/gonum/floats"

	"weir/config"
	"weir/ledger"
)

func TestLagEqualsThePlainDistances(t *testing.T) {
	for _, format := range []string{"plain", "int8", "bf16"} {
		for dim, tolerance := range map[int]float64{700: 1e-9, 50_001: 0.08} {
			c, err := config.New("compress.down={kind: topk, format: " + format + "}")
			if err != nil {
				t.Fatal(err)
			}
			random, start := rand.New(rand.NewPCG(1, 2)), make([]float64, dim)
			for i := range start {
				start[i] = random.NormFloat64()
			}
			m, err := ledger.NewModel(c.Compress, 1, c.Outer.Optimiser, start)
			if err != nil {
				t.Fatal(err)
			}
			meter := startLagMeter(m, &c)
			if lag := measureLag(meter, m); lag != nil {
				t.Errorf("%s: a model that has not moved lags by %+v", format, lag)
			}
			for i := 0; i < dim; i += 16 { // a few columns of a matrix
				m.Exact()[i] += 0.5
			}
			m.Commit(1, 1, 1)
			exact := slices.Clone(m.Exact())
			m.VersionCodec().RoundVersion(exact)
			got, distance, travelled := measureLag(meter, m), floats.Distance(exact, m.Newest().X, 2), floats.Distance(m.Exact(), start, 2)
			if math.Abs(got.Distance/distance-1) > 1e-9 || math.Abs(got.Travelled/travelled-1) > tolerance {
				t.Errorf("%s, %d parameters: %+v, want %g of %g", format, dim, got, distance, travelled)
			}
			if want := floats.Distance(exact, m.Exact(), 2); math.Abs(got.Rounding-want) > 1e-9 {
				t.Errorf("%s, %d parameters: the rounding error is %g, want %g", format, dim, got.Rounding, want)
			}
		}
	}
}
