//go:build !purego

package compress

import "weir/vec"

//go:noescape
func markLargeAVX2(l *[2]lanes[float32], bitmap *byte, x *float32, n int, threshold float32)

//go:noescape
func addLevelsAVX2(y *float32, isNegative, isLarge *byte, n int, small, large float32)

func markLarge[T vec.Float](bitmap []byte, x []T, threshold T) (smallSum, largeSum float64) {
	var l [2]lanes[T]
	x32, n := simdPrefix(x)
	if n > 0 {
		markLargeAVX2(any(&l).(*[2]lanes[float32]), &bitmap[:n/8][0], &x32[0], n, float32(threshold))
	}
	plainMarkLarge(&l, bitmap[n/8:], x[n:], threshold)
	return l[0].sum(), l[1].sum()
}

func addLevels[T vec.Float](y []T, small, large T, isNegative, isLarge []byte) {
	y32, n := simdPrefix(y)
	if n > 0 {
		addLevelsAVX2(&y32[0], &isNegative[:n/8][0], &isLarge[:n/8][0], n, float32(small), float32(large))
	}
	plainAddLevels(y[n:], small, large, isNegative[n/8:], isLarge[n/8:])
}
