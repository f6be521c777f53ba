//go:build !purego

package vec

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

// All kernels here use AVX2: they are memory-bound, and AVX-512 was no faster in measurements.
var useAVX2 = cpu.X86.HasAVX2 && cpu.X86.HasFMA

// The kernels take whole groups of 32 values (16 for the dot product); n is the number of values.
// Byte pointers may be unaligned.

//go:noescape
func subAVX2(out, x, y *float32, n int)

//go:noescape
func changeAVX2(out, x, y *float32, n int) bool

//go:noescape
func scaleAVX2(x *float32, n int, a float32)

// simdLen returns how many of n values the SIMD kernels process. The plain Go kernels process the
// rest.
func simdLen(n int) int {
	if !useAVX2 {
		return 0
	}
	return n &^ 31
}

func sub32(out, x, y []float32) {
	n := simdLen(len(out))
	if n > 0 {
		subAVX2(&out[0], &x[0], &y[0], n)
	}
	sub(out[n:], x[n:], y[n:])
}

// minNonTemporalLen is the length from which subFinite32 uses non-temporal stores, which bypass the
// cache. A shorter result may still be cached when it is next read.
const minNonTemporalLen = 1 << 18

func subFinite32(out, x, y []float32) bool {
	head := int(-uintptr(unsafe.Pointer(unsafe.SliceData(out)))%32) / 4
	n := simdLen(len(out) - head)
	if len(out) < minNonTemporalLen || n == 0 {
		sub32(out, x, y)
		return allFinite32(out)
	}
	end := head + n
	sub(out[:head], x, y)
	sub(out[end:], x[end:], y[end:])
	return changeAVX2(&out[head], &x[head], &y[head], n) && allFinite(out[:head]) && allFinite(out[end:])
}

func scale32(x []float32, a float32) {
	n := simdLen(len(x))
	if n > 0 {
		scaleAVX2(&x[0], n, a)
	}
	scale(x[n:], a)
}
