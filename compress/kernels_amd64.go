//go:build !purego

package compress

import (
	"golang.org/x/sys/cpu"

	"weir/vec"
)

// The kernels process float32 values in whole groups of 16; n is the number of values. The plain Go
// kernels process the rest, using the same lanes. AVX-512 is used only where it has an instruction
// that AVX2 lacks.
var (
	useAVX2   = cpu.X86.HasAVX2 && cpu.X86.HasPOPCNT && cpu.X86.HasBMI1
	useAVX512 = cpu.X86.HasAVX512F
)

//go:noescape
func econtrolStepAVX2(l *[3]lanes[float32], bits *byte, p, e, in, h *float32, n int, eta, threshold float32)

//go:noescape
func ecStepAVX2(e, in *float32, n int, beta float32)

//go:noescape
func ef21StepAVX2(l *[2]lanes[float32], p, in, h *float32, n int)

//go:noescape
func ef21mStepAVX2(p, v, in, h *float32, n int, m, rest float32)

//go:noescape
func maxAbsAVX2(x *float32, n int) float32

//go:noescape
func signBitsAVX2(l *[2]lanes[float32], bits *byte, x *float32, n int) int

//go:noescape
func addSignsAVX2(y *float32, signs *byte, n int, a float32)

//go:noescape
func quantiseAVX2(l *[2]lanes[float32], codes *byte, x *float32, n int, inverse, s float32, first, low, high uint32)

//go:noescape
func quantiseAVX512(l *[2]lanes[float32], codes *byte, x *float32, n int, inverse, s float32, first, low, high uint32)

//go:noescape
func addCodesAVX2(y *float32, codes *byte, n int, step float32)

//go:noescape
func oddCodesAVX2(x *float32, codes *byte, n int, a float32)

//go:noescape
func roundOddAVX2(x *float32, codes *byte, n int, a, half, top float32)

// simdPrefix returns x as float32, and how many of its values the SIMD kernels process.
func simdPrefix[T vec.Float](x []T) ([]float32, int) {
	x32, ok := any(x).([]float32)
	if !ok || !useAVX2 {
		return nil, 0
	}
	return x32, len(x) &^ 15
}

func asFloat32[T vec.Float](x []T) []float32 { return any(x).([]float32) }

func econtrolStep[T vec.Float](bits []byte, p, e, g, h []T, eta, threshold T) [3]float64 {
	var l [3]lanes[T]
	g32, n := simdPrefix(g)
	if n > 0 {
		econtrolStepAVX2(any(&l).(*[3]lanes[float32]), &bits[0], &asFloat32(p)[0], &asFloat32(e)[0], &g32[0], &asFloat32(h)[0], n,
			float32(eta), float32(threshold))
	}
	plainEControlStep(&l, bits[n/8:], p[n:], e[n:], g[n:], h[n:], eta, threshold)
	return [3]float64{l[0].sum(), l[1].sum(), l[2].sum()}
}

func ecStep[T vec.Float](e, g []T, beta T) {
	g32, n := simdPrefix(g)
	if n > 0 {
		ecStepAVX2(&asFloat32(e)[0], &g32[0], n, float32(beta))
	}
	plainECStep(e[n:], g[n:], beta)
}

func ef21Step[T vec.Float](p, g, h []T) (gg, pp float64) {
	var l [2]lanes[T]
	g32, n := simdPrefix(g)
	if n > 0 {
		ef21StepAVX2(any(&l).(*[2]lanes[float32]), &asFloat32(p)[0], &g32[0], &asFloat32(h)[0], n)
	}
	plainEF21Step(&l, p[n:], g[n:], h[n:])
	return l[0].sum(), l[1].sum()
}

func ef21mStep[T vec.Float](p, v, g, h []T, m T) {
	g32, n := simdPrefix(g)
	if n > 0 {
		ef21mStepAVX2(&asFloat32(p)[0], &asFloat32(v)[0], &g32[0], &asFloat32(h)[0], n, float32(m), float32(1-m))
	}
	plainEF21MStep(p[n:], v[n:], g[n:], h[n:], m)
}

func maxAbs[T vec.Float](x []T) T {
	var m T
	x32, n := simdPrefix(x)
	if n > 0 {
		m = T(maxAbsAVX2(&x32[0], n))
	}
	return max(m, plainMaxAbs(x[n:]))
}

func signBits[T vec.Float](bits []byte, x []T) (sum, squares float64, zeros int) {
	var l [2]lanes[T]
	x32, n := simdPrefix(x)
	if n > 0 {
		zeros = signBitsAVX2(any(&l).(*[2]lanes[float32]), &bits[0], &x32[0], n)
	}
	zeros += plainSignBits(&l, bits[n/8:], x[n:])
	return l[0].sum(), l[1].sum(), zeros
}

func addSigns[T vec.Float](y []T, a T, signs []byte) {
	y32, n := simdPrefix(y)
	if n > 0 {
		addSignsAVX2(&y32[0], &signs[0], n, float32(a))
	}
	plainAddSigns(y[n:], a, signs[n/8:])
}

func quantise[T vec.Float](codes []byte, x []T, inverse, s T, first uint32, key uint64) (tt, ff float64) {
	var l [2]lanes[T]
	x32, n := simdPrefix(x)
	switch {
	case n > 0 && useAVX512:
		quantiseAVX512(any(&l).(*[2]lanes[float32]), &codes[0], &x32[0], n, float32(inverse), float32(s), first,
			uint32(key), uint32(key>>32))
	case n > 0:
		quantiseAVX2(any(&l).(*[2]lanes[float32]), &codes[0], &x32[0], n, float32(inverse), float32(s), first, uint32(key), uint32(key>>32))
	}
	plainQuantise(&l, codes[n:], x[n:], inverse, s, first+uint32(n), key)
	return l[0].sum(), l[1].sum()
}

func addCodes[T vec.Float](y []T, step T, codes []byte) {
	y32, n := simdPrefix(y)
	if n > 0 {
		addCodesAVX2(&y32[0], &codes[0], n, float32(step))
	}
	plainAddCodes(y[n:], step, codes[n:])
}

func decodeOddCodes[T vec.Float](x []T, a T, codes []byte) {
	x32, n := simdPrefix(x)
	if n > 0 {
		oddCodesAVX2(&x32[0], &codes[0], n, float32(a))
	}
	plainDecodeOddCodes(x[n:], a, codes[n:])
}

// encodeOddCodes rounds a prefix of x to the nearest odd multiples of a, in place, and writes their
// 8-bit codes. It returns the length of the prefix. Half is 1/(2a), and levels the largest multiple.
func encodeOddCodes[T vec.Float](x []T, a, half, levels T, codes []byte) int {
	x32, n := simdPrefix(x)
	if n > 0 {
		roundOddAVX2(&x32[0], &codes[0], n, float32(a), float32(half), float32(levels-1)/2)
	}
	return n
}
