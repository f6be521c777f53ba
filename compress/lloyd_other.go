//go:build !amd64 || purego

package compress

import "weir/vec"

func markLarge[T vec.Float](bitmap []byte, x []T, threshold T) (smallSum, largeSum float64) {
	var l [2]lanes[T]
	plainMarkLarge(&l, bitmap, x, threshold)
	return l[0].sum(), l[1].sum()
}

func addLevels[T vec.Float](y []T, small, large T, isNegative, isLarge []byte) {
	plainAddLevels(y, small, large, isNegative, isLarge)
}
