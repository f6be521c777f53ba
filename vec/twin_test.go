package vec

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// edgeCaseValues returns n values among which are zeros of both signs, denormals, the largest
// values and, where asked for, NaN and infinities.
func edgeCaseValues(r *rand.Rand, n int, special bool) []float32 {
	odd := []float32{0, float32(math.Copysign(0, -1)), 1e-45, -1e-40, math.MaxFloat32, 1, -1}
	if special {
		odd = append(odd, float32(math.NaN()), float32(math.Inf(1)), float32(math.Inf(-1)))
	}
	x := make([]float32, n)
	for i := range x {
		if x[i] = float32(r.NormFloat64()); r.IntN(4) == 0 {
			x[i] = odd[r.IntN(len(odd))]
		}
	}
	return x
}

// sameBits compares bit by bit; a NaN equals any NaN.
func sameBits(a, b []float32) bool {
	return slices.EqualFunc(a, b, func(x, y float32) bool {
		return math.Float32bits(x) == math.Float32bits(y) || x != x && y != y
	})
}

// Every kernel computes what its plain twin computes: at every length up to a few groups, at every
// offset from an aligned address.
func TestKernelsEqualTheirTwins(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for n := range 140 {
		for offset := range 8 {
			x, y := edgeCaseValues(r, n+offset, true)[offset:], edgeCaseValues(r, n+offset, true)[offset:]
			a := float32(r.NormFloat64())
			same := func(name string, kernel, twin func(out, x, y []float32)) {
				gotX, gotY, got := slices.Clone(x), slices.Clone(y), make([]float32, n+offset)[offset:]
				wantX, wantY, want := slices.Clone(x), slices.Clone(y), make([]float32, n)
				kernel(got, gotX, gotY)
				twin(want, wantX, wantY)
				if !sameBits(got, want) || !sameBits(gotX, wantX) || !sameBits(gotY, wantY) {
					t.Fatalf("%s of %d values, offset %d: not what the plain code gives", name, n, offset)
				}
			}
			same("axpy", func(_, x, y []float32) { Axpy(y, a, x) }, func(_, x, y []float32) { axpy(y, a, x) })
			same("sub", func(o, x, y []float32) { Sub(o, x, y) }, func(o, x, y []float32) { sub(o, x, y) })
			same("scale", func(_, x, _ []float32) { Scale(x, a) }, func(_, x, _ []float32) { scale(x, a) })
			same("step", func(o, x, y []float32) { Step(o, x, a, y) }, func(o, x, y []float32) { sgdStep(o, x, a, y) })
			same("axpy of bytes", func(_, x, y []float32) { AxpyBytes(y, a, Append([]byte("odd"), x)[3:]) },
				func(_, x, y []float32) { axpy(y, a, x) })

			finiteX, finiteY := edgeCaseValues(r, n+offset, false)[offset:], edgeCaseValues(r, n+offset, false)[offset:]
			var lane [16]float64
			dotInto(&lane, finiteX, finiteY)
			if got, want := Dot(finiteX, finiteY), sumLanes(&lane); got != want {
				t.Fatalf("dot of %d values, offset %d: %v, plain %v", n, offset, got, want)
			}
			var squares Squares[float32]
			cut := r.IntN(n+1) &^ 15
			squares.Add(finiteX[:cut])
			squares.Add(finiteX[cut:])
			if got, want := squares.Sum(), Norm2(finiteX); got != want {
				t.Fatalf("squares of %d values, cut at %d: %v, of all at once %v", n, cut, got, want)
			}
			if got, want := Norm2Bytes[float32](Append([]byte("odd"), finiteX)[3:]), Norm2(finiteX); got != want {
				t.Fatalf("squared norm of the bytes of %d values: %v, of the values %v", n, got, want)
			}
			if Finite(x) != allFinite(x) || !Finite(finiteX) {
				t.Fatalf("finite of %d values, offset %d", n, offset)
			}
			if got, want := Zeros(x), countZeros(x); got != want {
				t.Fatalf("zeros of %d values, offset %d: %d, plain %d", n, offset, got, want)
			}
		}
	}
}

// Long results go around the cache, from the first aligned address.
func TestChange(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, 31, 33, 1<<18 - 1, 1<<18 + 57} {
		for offset := range min(n+1, 9) {
			x, y := edgeCaseValues(r, n, false)[offset:], edgeCaseValues(r, n, false)[offset:]
			for i := range x { // no sum of the largest values
				x[i] /= 2
				y[i] /= 2
			}
			got, want := make([]float32, n)[offset:], make([]float32, len(x))
			sub(want, x, y)
			if !Change(got, x, y) || !sameBits(got, want) {
				t.Fatalf("of %d values, offset %d: not what the plain code gives", n, offset)
			}
			for _, i := range []int{0, len(x) / 2, len(x) - 1} {
				if len(x) > 0 {
					before := y[i]
					if y[i] = float32(math.NaN()); Change(got, x, y) {
						t.Errorf("value %d of %d, offset %d is NaN: not found", i, n, offset)
					}
					y[i] = before
				}
			}
		}
	}
}

func BenchmarkVec(b *testing.B) {
	for _, n := range []int{8_000, 25_000_000} {
		x, y, z := make([]float32, n), make([]float32, n), make([]float32, n)
		run := func(name string, do func()) {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				b.SetBytes(int64(4 * n))
				for b.Loop() {
					do()
				}
			})
		}
		run("copy", func() { copy(z, x) })
		run("change", func() { Change(z, x, y) })
		run("axpy", func() { Axpy(y, 0.5, x) })
		run("sub", func() { Sub(z, x, y) })
		run("step", func() { Step(x, x, 0.5, y) })
		run("finite", func() { Finite(x) })
		run("norm2", func() { Norm2(x) })
	}
}
