package selection

import (
	"math"

	"weir/vec"
)

// directionEMADecay is the weight of the previous direction in the exponential moving average.
const directionEMADecay = 0.9

// Direction is the exponential moving average of the model's steps, with the same sign as updates:
// g = 0.9 g + 0.1 (x_before - x_after). A worker, or the simulator, keeps one Direction for all its
// clients. A Direction is immutable, so rounds in progress can keep using an older value. Nil means
// that the model has not moved yet.
type Direction[T vec.Float] []T

// Moved returns the direction after the model has moved from before to after.
func (d Direction[T]) Moved(before, after []T) Direction[T] {
	return d.WriteMoved(make([]T, len(before)), before, after)
}

// WriteMoved is like Moved, but overwrites and returns next, which must be a vector of its own.
func (d Direction[T]) WriteMoved(next, before, after []T) Direction[T] {
	const tileLen = 1 << 12 // a tile stays in the CPU cache for all three operations
	for lo := 0; lo < len(next); lo += tileLen {
		tile := next[lo:min(lo+tileLen, len(next))]
		vec.Sub(tile, before[lo:], after[lo:])
		vec.Scale(tile, 1-directionEMADecay)
		if d != nil {
			vec.Axpy(tile, directionEMADecay, d[lo:])
		}
	}
	return next
}

// Cosine returns the cosine similarity of an update and the direction, or NaN if either is zero.
func (d Direction[T]) Cosine(update []T) float64 {
	if d == nil {
		return Unknown()
	}
	size := math.Sqrt(vec.Norm2(update)) * math.Sqrt(vec.Norm2(d))
	if !(size > 0) || math.IsInf(size, 0) {
		return Unknown()
	}
	return clip(vec.Dot(update, d)/size, -1, 1)
}
