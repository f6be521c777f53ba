//go:build !purego

package compress

import "weir/vec"

// simdPrefix returns x as float32, and how many of its values the SIMD kernels process: whole
// groups of 16. The plain Go kernels process the rest, using the same lanes.
func simdPrefix[T vec.Float](x []T) ([]float32, int) {
	x32, _ := any(x).([]float32)
	return x32, len(x32) &^ 15
}
