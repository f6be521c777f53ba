package dataset

import "math/rand/v2"

// The synthetic set has ten classes in 64 dimensions. Each class is a Gaussian mixture, so the
// classes are not linearly separable; a sample is a mode's centre plus noise. The spread of the
// centres sets how much the classes overlap: the Bayes-optimal accuracy is about 95%.
const (
	syntheticClasses       = 10
	syntheticModesPerClass = 3
	syntheticFeatures      = 64
	syntheticTrainSamples  = 10_000
	syntheticTestSamples   = 2_000
	syntheticSpread        = 0.55
	syntheticRandomStream  = 0x5e7 // random stream used with the seed
)

func generateSyntheticSet(seed uint64) *Set {
	random := rand.New(rand.NewPCG(seed, syntheticRandomStream))
	centres := drawClusterCentres(random)
	return &Set{
		Name: "synthetic", Unit: "samples", Features: syntheticFeatures, Classes: syntheticClasses,
		Train: drawSamples(centres, syntheticTrainSamples, random), Test: drawSamples(centres, syntheticTestSamples, random),
	}
}

// drawClusterCentres draws the modes of every class, class after class.
func drawClusterCentres(random *rand.Rand) []float32 {
	centres := make([]float32, syntheticClasses*syntheticModesPerClass*syntheticFeatures)
	for i := range centres {
		centres[i] = float32(syntheticSpread * random.NormFloat64())
	}
	return centres
}

func drawSamples(centres []float32, n int, random *rand.Rand) *denseSamples {
	r := &denseSamples{make([]float32, n*syntheticFeatures), syntheticFeatures, make([]uint16, n), nil}
	for i := range n {
		class, mode := i%syntheticClasses, random.IntN(syntheticModesPerClass)
		r.labels[i] = uint16(class)
		centre := centres[(class*syntheticModesPerClass+mode)*syntheticFeatures:][:syntheticFeatures]
		x := r.values[i*syntheticFeatures:][:syntheticFeatures]
		for j, c := range centre {
			x[j] = c + float32(random.NormFloat64())
		}
	}
	return r
}
