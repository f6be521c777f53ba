//go:build !(amd64 || arm64) || purego

package compress

import "weir/vec"

func sumSquares[T vec.Float](x []T) float64 {
	var l lanes[T]
	plainSumSquares(&l, x)
	return l.sum()
}

func markAtLeast[T vec.Float](bits []byte, x []T, threshold T) { plainMarkAtLeast(bits, x, threshold) }
