package vec

import (
	"math"
	"slices"
	"testing"
)

// A vector of several chunks gives the bits that the plain kernels give in one call.
func TestChunksChangeNoResult(t *testing.T) {
	const n = 2*maxChunkLen + 37
	x, y, got, want := make([]float32, n), make([]float32, n), make([]float32, n), make([]float32, n)
	for i := range x {
		x[i], y[i] = float32(i%1009)/7-50, float32(i%997)/3
	}
	var lanes [16]float64
	if dotInto(&lanes, x, y); Dot(x, y) != sumLanes(&lanes) {
		t.Errorf("Dot is %v, want %v", Dot(x, y), sumLanes(&lanes))
	}
	Sub(got, x, y)
	Axpy(got, .3, y)
	sub(want, x, y)
	if axpy(want, .3, y); !slices.Equal(got, want) {
		t.Error("Sub or Axpy differs")
	}
	for _, at := range []int{0, maxChunkLen, n - 1} {
		if x[at] = float32(math.NaN()); Finite(x) || Change(got, x, y) {
			t.Errorf("the NaN at %d is not found", at)
		}
		x[at] = 1
	}
	if sub(want, x, y); !Finite(x) || !Change(got, x, y) || !slices.Equal(got, want) {
		t.Error("Finite or Change is wrong for finite values")
	}
	if Clear(got); Zeros(got) != n {
		t.Error("Clear leaves values")
	}
}
