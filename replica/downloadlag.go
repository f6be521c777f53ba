package replica

import (
	"math"
	"math/rand/v2"
	"slices"

	"weir/config"
	"weir/ledger"
	"weir/record"
	"weir/vec"
)

// sketchLength gives distances with a standard error of about 2%, and exact ones for a model that
// is no longer. It is a multiple of the blocks in which versions are rounded.
const sketchLength = 1024

// LagMeter measures how far compress.down keeps the published model behind the exact one.
type LagMeter struct {
	// InitialSketch is a count sketch of version 0, in place of a copy. It is nil if the run measures no lag.
	InitialSketch []float64
}

// startLagMeter returns the meter of a run whose model is at version 0.
func startLagMeter[T vec.Float](m *ledger.Model[T], c *config.Config) LagMeter {
	if c.Compress.ForModel(len(m.Newest().X)).Down.IsLossless() {
		return LagMeter{}
	}
	sketch, _ := scanExactModel(m)
	return LagMeter{sketch}
}

// measureLag returns nil if the run measures no lag, or if the model has not moved or has diverged.
func measureLag[T vec.Float](meter LagMeter, m *ledger.Model[T]) *record.DownloadLag {
	if len(meter.InitialSketch) != sketchLength || !vec.Finite(m.Exact()) {
		return nil
	}
	sketch, lag := scanExactModel(m)
	vec.Sub(sketch, sketch, meter.InitialSketch)
	lag.Travelled = math.Sqrt(vec.Norm2(sketch))
	lag.Fraction = lag.Distance / lag.Travelled
	if !vec.Finite([]float64{lag.Fraction, lag.Travelled, lag.Rounding}) {
		return nil
	}
	return &lag
}

// scanExactModel returns a count sketch of the exact parameters (Charikar et al. 2002), and the
// fields Distance and Rounding of the lag.
func scanExactModel[T vec.Float](m *ledger.Model[T]) (sketch []float64, lag record.DownloadLag) {
	sketch, published, hash := make([]float64, sketchLength), m.Newest().X, rand.NewPCG(1, 1)
	var rounded, difference [sketchLength]T
	for exact := range slices.Chunk(m.Exact()[:m.Trained()], sketchLength) {
		shift := int(hash.Uint64() % sketchLength) // a matrix's column must not fall into one bucket
		for i, v := range exact {
			sign := float64(hash.Uint64()&2) - 1
			sketch[(i+shift)%sketchLength] += float64(sign * float64(v))
		}
		n := copy(rounded[:], exact)
		m.VersionCodec().RoundParameters(rounded[:n])
		vec.Sub(difference[:n], rounded[:n], exact)
		lag.Rounding += vec.Norm2(difference[:n])
		vec.Sub(difference[:n], rounded[:n], published[:n])
		lag.Distance += vec.Norm2(difference[:n])
		published = published[n:]
	}
	return sketch, record.DownloadLag{Distance: math.Sqrt(lag.Distance), Rounding: math.Sqrt(lag.Rounding)}
}
