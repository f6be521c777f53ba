//go:build !purego

package compress

import "weir/vec"

// These SIMD kernels serve a high density and few bits. Each processes a prefix of its slice and returns the
// prefix length; the caller processes the rest in Go.

//go:noescape
func gatherAVX2(idx *uint32, values *float32, marks *byte, p *float32, n int, of *[256][8]uint8, base uint32) int

//go:noescape
func twoBitsAVX2(x *float32, codes *byte, n int, decoded *float32)

//go:noescape
func codeSumsAVX2(x *float32, n int, half, top float32) (xc float64, cc, smallest, largest float32)

// gatherGroups stores the marked values of a prefix of p, and their positions plus base. It returns their number,
// and the length of the prefix. It may overwrite as many elements of idx and values as that prefix has.
func gatherGroups[T vec.Float](idx []uint32, values []T, marks []byte, p []T, base int) (found, done int) {
	p32, n := simdPrefix(p)
	if n == 0 {
		return 0, 0
	}
	return gatherAVX2(&idx[:n][0], &asFloat32(values)[:n][0], &marks[:n/8][0], &p32[0], n, &onePositions, uint32(base)), n
}

// readTwoBitGroups sets a prefix of x to the first four values of decoded, as the 2-bit codes select them.
func readTwoBitGroups[T vec.Float](x []T, codes []byte, decoded *[16]T) int {
	x32, n := simdPrefix(x)
	if n > 0 {
		twoBitsAVX2(&x32[0], &codes[:n/4][0], n, &any(decoded).(*[16]float32)[0])
	}
	return n
}

// sumCodesExactly returns the two sums of leastSquaresScale for at most 4 bits, if no order of their terms rounds. A term
// is a multiple of the last place of the smallest value, and a group's sum is below 2^12 times the largest. With a ratio of
// 2^16 between the two, the sum needs at most 24 + 12 + 17 bits.
func sumCodesExactly[T vec.Float](x []T, half, levels T) (xc, cc float64, isExact bool) {
	x32, n := simdPrefix(x)
	if n == 0 || n < len(x) {
		return 0, 0, false
	}
	xc, squares, smallest, largest := codeSumsAVX2(&x32[0], n, float32(half), float32(levels-1)/2)
	return xc, float64(squares), float64(largest) <= float64(smallest)*(1<<16)
}
