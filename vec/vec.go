// Package vec provides deterministic vector arithmetic for replicated state.
//
// Every function is bit-for-bit reproducible on every build: GOAMD64=v1 and v3, assembly and plain
// Go, amd64 and arm64. Three rules ensure this. Products are rounded before they are added: the
// conversion in float32(a*b) + c prevents the fused multiply-add that the compiler emits for v3 and
// arm64. Sums use a fixed order of lanes, documented at each sum. And every assembly kernel has a
// plain Go reference that tests compare it with bit by bit; the build tag purego selects these.
//
// The vectors passed to one call must have the same length; a function panics if the others are
// shorter than the first. They must be either identical or disjoint in memory.
package vec

import "runtime"

// Float is the type of a vector's values.
type Float interface{ float32 | float64 }

// Axpy adds a*x to y.
func Axpy[T Float](y []T, a T, x []T) {
	x = x[:len(y)]
	if len(y) > maxChunkLen {
		forEachChunk(len(y), func(lo, hi int) { Axpy(y[lo:hi], a, x[lo:hi]) })
		return
	}
	if y32, ok := any(y).([]float32); ok {
		axpy32(y32, float32(a), any(x).([]float32))
		return
	}
	axpy(y, a, x)
}

// Add adds x to y.
func Add[T Float](y, x []T) { Axpy(y, 1, x) }

// Sub writes x - y to out.
func Sub[T Float](out, x, y []T) {
	x, y = x[:len(out)], y[:len(out)]
	if len(out) > maxChunkLen {
		forEachChunk(len(out), func(lo, hi int) { Sub(out[lo:hi], x[lo:hi], y[lo:hi]) })
		return
	}
	if o, ok := any(out).([]float32); ok {
		sub32(o, any(x).([]float32), any(y).([]float32))
		return
	}
	sub(out, x, y)
}

// Copy copies x to out in chunks, and yields to the scheduler after each. A goroutine cannot be
// preempted inside a copy, so one large copy prolongs the garbage collector's stop-the-world pause.
// Copying 100 MB into new memory would stall the process for 0.1 to 0.4 s, enough to lose a leader.
func Copy[T any](out, x []T) {
	const chunkLen = 1 << 16
	for out = out[:len(x)]; len(x) > chunkLen; out, x = out[chunkLen:], x[chunkLen:] {
		copy(out, x[:chunkLen])
		runtime.Gosched()
	}
	copy(out, x)
}

// Clone returns a copy of x, made with Copy. It returns nil for nil.
func Clone[T Float](x []T) []T {
	if x == nil {
		return nil
	}
	out := make([]T, len(x))
	Copy(out, x)
	return out
}

// Change writes the difference x - y to out, like Sub, and reports whether all of out is finite.
func Change[T Float](out, x, y []T) bool {
	x, y = x[:len(out)], y[:len(out)]
	if len(out) > maxChunkLen {
		finite := true
		forEachChunk(len(out), func(lo, hi int) { finite = Change(out[lo:hi], x[lo:hi], y[lo:hi]) && finite })
		return finite
	}
	if o, ok := any(out).([]float32); ok {
		return subFinite32(o, any(x).([]float32), any(y).([]float32))
	}
	return subFinite(out, x, y)
}

// Scale multiplies x by a.
func Scale[T Float](x []T, a T) {
	if x32, ok := any(x).([]float32); ok {
		scale32(x32, float32(a))
		return
	}
	scale(x, a)
}

// Step is the server's SGD step in one pass: out = x - lr*acc, then acc = 0. Out may alias x.
func Step[T Float](out, x []T, lr T, acc []T) {
	x, acc = x[:len(out)], acc[:len(out)]
	if o, ok := any(out).([]float32); ok {
		sgdStep32(o, any(x).([]float32), float32(lr), any(acc).([]float32))
		return
	}
	sgdStep(out, x, lr, acc)
}

// Finite reports whether no value is NaN or infinite.
func Finite[T Float](x []T) bool {
	if len(x) > maxChunkLen {
		finite := true
		forEachChunk(len(x), func(lo, hi int) { finite = finite && Finite(x[lo:hi]) })
		return finite
	}
	if x32, ok := any(x).([]float32); ok {
		return allFinite32(x32)
	}
	return allFinite(x)
}

// Zeros returns the number of zeros in x.
func Zeros[T Float](x []T) int {
	if x32, ok := any(x).([]float32); ok {
		return countZeros32(x32)
	}
	return countZeros(x)
}

// Dot returns the dot product of x and y in float64. Product i is accumulated in lane i mod 16, and
// the lanes are then summed pairwise.
func Dot[T Float](x, y []T) float64 {
	y = y[:len(x)]
	var lane [16]float64
	if x32, ok := any(x).([]float32); ok {
		y32 := any(y).([]float32)
		for ; len(x32) > maxChunkLen; x32, y32 = x32[maxChunkLen:], y32[maxChunkLen:] {
			dotInto32(&lane, x32[:maxChunkLen], y32[:maxChunkLen])
			runtime.Gosched()
		}
		dotInto32(&lane, x32, y32)
	} else {
		dotInto(&lane, x, y)
	}
	return sumLanes(&lane)
}

// Norm2 returns the squared Euclidean norm of x in float64, summed in the same order as Dot.
func Norm2[T Float](x []T) float64 { return Dot(x, x) }

// Squares accumulates Norm2 of a vector that arrives in chunks. The length of every chunk except
// the last must be a multiple of 16.
type Squares[T Float] struct{ lanes [16]float64 }

// Add accumulates the squares of the next chunk.
func (s *Squares[T]) Add(x []T) {
	if x32, ok := any(x).([]float32); ok {
		dotInto32(&s.lanes, x32, x32)
		return
	}
	dotInto(&s.lanes, x, x)
}

// Sum returns the sum of squares. It consumes the accumulator, so call it once, at the end.
func (s *Squares[T]) Sum() float64 { return sumLanes(&s.lanes) }
