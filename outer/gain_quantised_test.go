package outer

import (
	"math"
	"math/rand/v2"
	"testing"

	"weir/compress"
	"weir/vec"
)

// measureGain returns the gain of four machines whose updates have the given correlation, after their compression.
func measureGain(t *testing.T, compressor compress.Compressor, correlation float64) float64 {
	t.Helper()
	const dim, machines = 8192, 4
	cfg := compress.DefaultConfig()
	cfg.Compressor, cfg.Feedback = compressor, compress.EC{Beta: 0.5}
	codec, err := compress.NewCodec[float64](cfg, dim, 1)
	if err != nil {
		t.Fatal(err)
	}
	steps, weights := []float64{4, 4, 4, 4}, []float64{0.25, 0.25, 0.25, 0.25}
	random, memory := rand.New(rand.NewPCG(1, 2)), NewMemory[float64](Gain{}, dim)
	errors := [machines]*compress.Memory[float64]{codec.NewMemory(0), codec.NewMemory(0), codec.NewMemory(0), codec.NewMemory(0)}
	for round := range uint64(20) {
		shared, sum, norms := drawNormal(random, dim), make([]float64, dim), []float64{}
		for _, own := range errors {
			update, sent := drawNormal(random, dim), make([]float64, dim)
			vec.Scale(update, math.Sqrt(1-correlation))
			vec.Axpy(update, math.Sqrt(correlation), shared)
			encoded, _, _ := codec.NewEncoder().Encode(nil, compress.ID{Seq: round + 1}, own, update)
			frames, err := codec.Frames(nil, encoded)
			if err != nil {
				t.Fatal(err)
			}
			for _, frame := range frames {
				codec.Add(sent, 1, frame)
			}
			norms = append(norms, math.Sqrt(vec.Norm2(sent)))
			vec.Axpy(sum, 1./machines, sent)
		}
		x, o := make([]float64, dim), Gain{}.ForQuantiser(codec.Contraction()).ForRound(steps, weights, norms, 1)
		Apply(o, Step[float64]{Next: x, X: x, Sum: sum, Scale: 1, Rate: 1, Memory: memory})
	}
	return NewRoundShape(steps, weights).FindGain(Gain{}.ReadAgreement(memory.Scalars))
}

func drawNormal(random *rand.Rand, n int) []float64 {
	x := make([]float64, n)
	for i := range x {
		x[i] = random.NormFloat64()
	}
	return x
}

func TestQuantisationDoesNotPassForNoise(t *testing.T) {
	for _, correlation := range []float64{0, 0.05, 0.2, 0.5, 1} {
		exact, quantised := measureGain(t, compress.Identity{}, correlation), measureGain(t, compress.Lloyd{}, correlation)
		if math.Abs(quantised/exact-1) > 0.05 {
			t.Errorf("correlation %v: the gain is %.3f with lloyd, and %.3f with exact updates", correlation, quantised, exact)
		}
	}
}
