//go:build (amd64 || arm64) && !purego

package compress

import "weir/vec"

// These kernels exist on both amd64 and arm64.

//go:noescape
func sumSquaresSIMD(l *lanes[float32], x *float32, n int)

//go:noescape
func markSIMD(bits *byte, x *float32, n int, threshold float32)

func sumSquares[T vec.Float](x []T) float64 {
	var l lanes[T]
	x32, n := simdPrefix(x)
	if n > 0 {
		sumSquaresSIMD(any(&l).(*lanes[float32]), &x32[0], n)
	}
	plainSumSquares(&l, x[n:])
	return l.sum()
}

func markAtLeast[T vec.Float](bits []byte, x []T, threshold T) {
	x32, n := simdPrefix(x)
	if n > 0 {
		markSIMD(&bits[0], &x32[0], n, float32(threshold))
	}
	plainMarkAtLeast(bits[n/8:], x[n:], threshold)
}
