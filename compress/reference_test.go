package compress

import (
	"bytes"
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/vec"
)

func TestRoundingKernelsEqualTheirDefinition(t *testing.T) {
	t.Run("float32", checkRoundedBlocks[float32])
	t.Run("float64", checkRoundedBlocks[float64])
}

func checkRoundedBlocks[T vec.Float](t *testing.T) {
	random, x := rand.New(rand.NewPCG(1, 2)), make([]T, 1<<19+5)
	var want []T
	var wantPayload []byte
	for block := range slices.Chunk(x, roundedBlockSize) {
		top, zeroBits := random.IntN(255), random.IntN(24) // short fractions give ties
		for i := range block {
			block[i] = T(math.Float32frombits(random.Uint32()&0x807fffff>>zeroBits<<zeroBits | uint32(max(0, top-random.IntN(10)))<<23))
		}
		exponent := findStepExponent(block)
		wantPayload = append(wantPayload, byte(exponent))
		for _, v := range block {
			code := roundToCode(v, powerOfTwo(-exponent))
			want, wantPayload = append(want, T(powerOfTwo(exponent))*T(code)), append(wantPayload, byte(code))
		}
	}
	coder := roundedCoder[T]{Int8}
	if payload, _ := coder.appendTile(nil, x, 0, 0); !bytes.Equal(payload, wantPayload) {
		t.Error("the payload differs")
	}
	plain := slices.Clone(x)
	for block := range slices.Chunk(plain, roundedBlockSize) {
		roundBlock(block)
	}
	coder.roundValues(x)
	for name, got := range map[string][]T{"roundValues": x, "roundBlock": plain} {
		if !bytes.Equal(vec.Bytes(got), vec.Bytes(want)) {
			t.Errorf("%s gives other bits", name)
		}
	}
}

// The differences of rounded versions have few distinct values, so most candidates tie.
func TestTopKAmongTiesEqualsAStableSort(t *testing.T) {
	random, g := rand.New(rand.NewPCG(1, 2)), make([]float32, 60_000)
	for _, spread := range []float64{0.3, 0.6, 1, 3} {
		order := make([]int, len(g))
		for i := range g {
			g[i], order[i] = float32(math.Round(spread*random.NormFloat64()))/64, i
			if i > len(g)-100 && g[i] > 0 { // the least that beats an earlier tie
				g[i] = math.Nextafter32(g[i], 1)
			}
		}
		slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(abs(g[b]), abs(g[a])) })
		for _, k := range []int{1, 1800, 6000, 20_000} {
			cfg := DefaultConfig()
			cfg.Compressor, cfg.Feedback = TopK{Share{K: k, Values: FP32}}, None{}
			codec, err := NewCodec[float32](cfg, len(g), 1)
			if err != nil {
				t.Fatal(err)
			}
			var u Update
			if _, err := codec.NewEncoder().Make(&u, ID{}, nil, g); err != nil {
				t.Fatal(err)
			}
			got, want := make([]float32, len(g)), make([]float32, len(g))
			codec.Add(got, 1, u.Frames[0])
			for _, i := range order[:k] {
				want[i] = g[i]
			}
			if !slices.Equal(got, want) {
				t.Errorf("spread %v, k %d: other coordinates were sent", spread, k)
			}
		}
	}
}
