package compress

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// The selection that holds a bitmap must give the frame that its indices give, also if the sample misleads.
func TestABandSelectsAndCodesLikeTheDefinition(t *testing.T) {
	const n = 30_001
	inputs := shapes(rand.New(rand.NewPCG(5, 6)), n)
	c := codec[float32](t, n, func(c *flatConfig) { c.Kind, c.Density, c.Values = "topk", 0.5, "int2" })
	enc, positions := c.NewEncoder(), inputs["rising"]
	c.beginUpdate(&enc.step, nil, positions)
	for name, scale := range map[string]float32{"large where sampled": 100, "small where sampled": 0.01} {
		inputs[name] = slices.Clone(inputs["gaussian"])
		for _, i := range enc.drawSample(&enc.step, 0, n) {
			inputs[name][int(i)] *= scale
		}
	}
	for name, g := range inputs {
		for _, k := range []int{n / minBandDensity, n / 2, n - 1} {
			c.beginUpdate(&enc.step, nil, g)
			idx, values := enc.selectTopK(&enc.step, 0, n, k)
			isSame := func(i uint32, want int) bool { return int(i) == want }
			isValue := func(i uint32, v float32) bool { return g[i] == v }
			if !slices.EqualFunc(idx, topReference(g, k), isSame) || !slices.EqualFunc(idx, values, isValue) {
				t.Fatalf("top %d, %s: not the largest", k, name)
			}
			payload, _ := enc.appendSparse(nil, &Header{Length: n}, Int2, idx, values)
			if !bytes.Equal(payload[valueBytes[float32](Int2, len(idx)):], appendRice(nil, n, idx)) {
				t.Errorf("top %d, %s: not the Rice code of the indices", k, name)
			}
		}
	}
}

func TestABandRefusesValuesThatAreNotFinite(t *testing.T) {
	c := codec[float32](t, 20_000, func(c *flatConfig) { c.Kind, c.Density, c.Values, c.Feedback = "topk", 0.5, "int2", "ec" })
	for _, bad := range []float64{math.NaN(), math.Inf(1)} {
		for _, count := range []int{1, c.Dim() / 2, c.Dim()} {
			g := gaussian[float32](c.Dim(), 1)
			for i := range count {
				g[i] = float32(bad)
			}
			if _, _, err := c.NewEncoder().Encode(nil, ID{}, c.NewMemory(0), g); err == nil {
				t.Errorf("%d times %v: no error", count, bad)
			}
		}
	}
}

func TestExactCodeSumsEqualTheOrderedSums(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	for trial := range 4000 {
		x, levels := make([]float32, valuesPerGroup), []float32{3, 15}[trial%2]
		for i := range x {
			x[i] = float32(math.Ldexp((1+r.Float64())*float64(1-2*r.IntN(2)), -r.IntN(1+trial%41)))
		}
		half := halfInverse(maxAbs(x) / levels)
		var wantXC, wantCC float64
		for _, v := range x {
			c := float64(nearestOddCode(v, half, levels))
			wantXC, wantCC = wantXC+float64(float64(v)*c), wantCC+c*c
		}
		if xc, cc, isExact := sumCodesExactly(x, half, levels); isExact && (xc != wantXC || cc != wantCC) {
			t.Fatalf("trial %d: got %v and %v, want %v and %v", trial, xc, cc, wantXC, wantCC)
		}
	}
}

func TestTwoBitValuesComeBack(t *testing.T) {
	for n := 1; n <= valuesPerGroup; n++ {
		sent, received := gaussian[float32](n, uint64(n)), make([]float32, n)
		if readValues(received, Int2, appendValues(nil, Int2, sent), 0, 1); !sameBits(sent, received) {
			t.Fatalf("%d values: sent %v, received %v", n, sent, received)
		}
	}
}
