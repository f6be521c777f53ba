package compress

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/internal/forkjoin"
	"weir/vec"
)

// lloydReference is the plain meaning of one block.
func lloydReference(x []float64) []float64 {
	nonzero := slices.DeleteFunc(slices.Clone(x), func(v float64) bool { return v == 0 })
	threshold := math.Sqrt(vec.Norm2(nonzero) / float64(len(nonzero)))
	if len(nonzero) < len(x) {
		threshold *= threeLevelThreshold
	} else {
		threshold *= fourLevelThreshold
	}
	sums, counts := map[bool]float64{}, map[bool]float64{}
	for _, v := range x {
		sums[math.Abs(v) > threshold] += math.Abs(v)
		counts[math.Abs(v) > threshold]++
	}
	q := make([]float64, len(x))
	for i, v := range x {
		if isLarge := math.Abs(v) > threshold; isLarge || len(nonzero) == len(x) {
			q[i] = math.Copysign(sums[isLarge]/counts[isLarge], v)
		}
	}
	return q
}

func TestLloydSendsTheMeansOfTwoClasses(t *testing.T) {
	c := codec[float64](t, 3*lloydBlockSize+77, func(f *flatConfig) { f.Kind = "lloyd" })
	x := gaussian[float64](c.Dim(), 1)
	clear(x[lloydBlockSize+100 : 3*lloydBlockSize])
	update, stats, err := c.NewEncoder().Encode(nil, ID{}, c.NewMemory(0), x)
	if err != nil {
		t.Fatal(err)
	}
	frames, err := c.Frames(nil, update)
	if err != nil {
		t.Fatal(err)
	}
	got, want := make([]float64, len(x)), []float64(nil)
	c.Add(got, 1, frames[0])
	for block := range slices.Chunk(x, lloydBlockSize) {
		want = append(want, lloydReference(block)...)
	}
	for i := range want {
		if math.Abs(got[i]-want[i]) > 1e-12 || x[i] == 0 && got[i] != 0 {
			t.Fatalf("value %d is %v, and is sent as %v, want %v", i, x[i], got[i], want[i])
		}
	}
	squares, _ := c.Norm2(nil, frames, nil)
	vec.Sub(x, x, got)
	if math.Abs(squares-vec.Norm2(got)) > 1e-9 || math.Abs(stats.ErrorNorm-math.Sqrt(vec.Norm2(x))) > 1e-9 {
		t.Errorf("squared norm %v and error %v, want %v and %v", squares, stats.ErrorNorm, vec.Norm2(got), math.Sqrt(vec.Norm2(x)))
	}
}

// An embedding's rows that no step has changed stay exact, also beside rows that change in every round.
func TestLloydNeverMovesAnUnchangedWeight(t *testing.T) {
	const rowLen = 100
	c := codec[float32](t, 50*rowLen, func(f *flatConfig) { f.Kind, f.Feedback = "lloyd", "ec" })
	enc, memory, sum := c.NewEncoder(), c.NewMemory(0), make([]float32, c.Dim())
	for round := range uint64(20) {
		g := gaussian[float32](c.Dim(), round)
		for row := 0; row < c.Dim(); row += 3 * rowLen {
			clear(g[row : row+rowLen])
		}
		update, _, err := enc.Encode(nil, ID{Seq: round}, memory, g)
		if err != nil {
			t.Fatal(err)
		}
		c.addUpdate(sum, 1, update)
	}
	for i, v := range sum {
		if isUnchanged := i/rowLen%3 == 0; isUnchanged != (v == 0) {
			t.Fatalf("weight %d has moved by %v", i, v)
		}
	}
}

func TestCoresChangeNoBitOfLloyd(t *testing.T) {
	for _, feedback := range []string{"ec", "econtrol"} {
		c := codec[float32](t, 4_000_003, func(f *flatConfig) { f.Kind, f.Feedback = "lloyd", feedback })
		one, many, own, other := c.NewEncoder(), c.NewEncoder(), c.NewMemory(0), c.NewMemory(0)
		if many.UseCores(3, forkjoin.RunAll); len(many.lanes.helpers) == 0 {
			t.Fatal("one lane")
		}
		g := testVector[float32](c.Dim(), 1)
		for seq := range uint64(2) {
			want, wantStats, _ := one.Encode(nil, ID{Seq: seq}, own, g)
			got, stats, err := many.Encode(nil, ID{Seq: seq}, other, g)
			if err != nil || stats != wantStats || !bytes.Equal(got, want) || !slices.Equal(own.residual, other.residual) {
				t.Fatalf("%s: update %d depends on the cores (%v)", feedback, seq, err)
			}
		}
		if norm := math.Sqrt(vec.Norm2(own.residual)) + math.Sqrt(vec.Norm2(own.estimate)); math.Abs(own.MeasureNorms()/norm-1) > 1e-4 {
			t.Errorf("%s: the memory has the norm %v, want %v", feedback, own.MeasureNorms(), norm)
		}
	}
}

func TestEveryWayToAddLloydGivesTheSameBits(t *testing.T) {
	c := codec[float32](t, 2_000_003, func(f *flatConfig) { f.Kind, f.Feedback = "lloyd", "none" })
	update, _, _ := c.NewEncoder().Encode(nil, ID{}, nil, testVector[float32](c.Dim(), 1))
	frames, err := c.Frames(nil, update)
	if err != nil || len(frames) < 2 || !IsStreamable(frames) {
		t.Fatalf("%d frames (%v)", len(frames), err)
	}
	want, inRanges, inTiles := make([]float32, c.Dim()), make([]float32, c.Dim()), make([]float32, c.Dim())
	for _, f := range frames {
		c.Add(want, 1, f)
		c.AddInRanges(inRanges, f, forkjoin.ForRanges)
	}
	var r Reader[float32]
	r.Reset(frames, 1)
	for lo := 0; lo < c.Dim(); lo += tileSize {
		r.Add(inTiles[lo:min(lo+tileSize, c.Dim())], lo)
	}
	equal(t, inRanges, want)
	equal(t, inTiles, want)
}

func TestLloydKernelsEqualTheirTwins(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for n := range lloydBlockSize + 1 {
		x, y := edgeCaseValues(r, n), edgeCaseValues(r, n)
		isLarge, wantLarge, isNegative := make([]byte, (n+7)/8), make([]byte, (n+7)/8), make([]byte, (n+7)/8)
		var l [2]lanes[float32]
		plainMarkLarge(&l, wantLarge, x, 1)
		if small, large := markLarge(isLarge, x, 1); small != l[0].sum() || large != l[1].sum() || !bytes.Equal(isLarge, wantLarge) {
			t.Fatalf("the classes of %d values are not those of the plain code", n)
		}
		signBits(isNegative, x)
		want, small, large := slices.Clone(y), float32(r.NormFloat64()), float32(r.NormFloat64())
		plainAddLevels(want, small, large, isNegative, isLarge)
		if addLevels(y, small, large, isNegative, isLarge); !sameBits(y, want) {
			t.Fatalf("the levels of %d values are not those of the plain code", n)
		}
	}
}
