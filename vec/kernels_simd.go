//go:build (amd64 || arm64) && !purego

package vec

import "unsafe"

// These kernels exist on both amd64 and arm64. They take whole groups of values, as counted by
// simdLen. Byte pointers may be unaligned.

//go:noescape
func axpySIMD(y *float32, x *byte, n int, a float32)

//go:noescape
func stepSIMD(out, x, acc *float32, n int, lr float32)

//go:noescape
func finiteSIMD(x *byte, n int) bool

//go:noescape
func zerosSIMD(x *float32, n int) int

//go:noescape
func dotSIMD(lane *[16]float64, x, y *byte, n int)

func axpy32(y []float32, a float32, x []float32) {
	n := simdLen(len(y))
	if n > 0 {
		axpySIMD(&y[0], bytePointer(x), n, a)
	}
	axpy(y[n:], a, x[n:])
}

func axpyBytes32(y []float32, a float32, b []byte) {
	n := simdLen(len(y))
	if n > 0 {
		axpySIMD(&y[0], &b[0], n, a)
	}
	axpyBytes(y[n:], a, b[4*n:])
}

func sgdStep32(out, x []float32, lr float32, acc []float32) {
	n := simdLen(len(out))
	if n > 0 {
		stepSIMD(&out[0], &x[0], &acc[0], n, lr)
	}
	sgdStep(out[n:], x[n:], lr, acc[n:])
}

func allFinite32(x []float32) bool {
	n := simdLen(len(x))
	return (n == 0 || finiteSIMD(bytePointer(x), n)) && allFinite(x[n:])
}

func countZeros32(x []float32) int {
	n := simdLen(len(x))
	if n == 0 {
		return countZeros(x)
	}
	return zerosSIMD(&x[0], n) + countZeros(x[n:])
}

func allFiniteBytes32(b []byte) bool {
	n := simdLen(len(b) / 4)
	return (n == 0 || finiteSIMD(&b[0], n)) && allFiniteBytes[float32](b[4*n:])
}

func dotInto32(lane *[16]float64, x, y []float32) {
	n := simdLen(len(x))
	if n > 0 {
		dotSIMD(lane, bytePointer(x), bytePointer(y), n)
	}
	dotInto(lane, x[n:], y[n:])
}

func norm2Bytes32(b []byte) float64 {
	var lane [16]float64
	n := simdLen(len(b) / 4)
	if n > 0 {
		dotSIMD(&lane, &b[0], &b[0], n)
	}
	return norm2BytesFrom[float32](&lane, b[4*n:])
}

func bytePointer(x []float32) *byte { return (*byte)(unsafe.Pointer(&x[0])) }
