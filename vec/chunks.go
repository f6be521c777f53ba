package vec

import "runtime"

// maxChunkLen is the number of values that a kernel processes at a time. It is a multiple of 16, so
// chunks change no sum. A goroutine cannot be preempted in assembly, so with a model of gigabytes
// one call would prolong a stop-the-world pause enough to lose a leader; see Copy.
const maxChunkLen = 1 << 20

// forEachChunk calls do for consecutive ranges that cover n values, and yields after each.
func forEachChunk(n int, do func(lo, hi int)) {
	for lo := 0; lo < n; lo += maxChunkLen {
		do(lo, min(lo+maxChunkLen, n))
		runtime.Gosched()
	}
}

// Clear sets x to zero. Unlike the built-in clear, it can be preempted.
func Clear[T Float](x []T) {
	if len(x) > maxChunkLen {
		forEachChunk(len(x), func(lo, hi int) { clear(x[lo:hi]) })
		return
	}
	clear(x)
}
