package forkjoin

import "runtime"

const (
	minRangeLen    = 1 << 18 // fewer values do not repay waking a core
	rangeAlignment = 1 << 12
)

// CountBackgroundCores returns how many of the available cores may work beside a training script, whose data loader
// continues meanwhile.
func CountBackgroundCores(available int) int { return min(available, max(2, available/4)) }

// ForRanges divides a pass over n values among the background cores. Each range starts at a multiple of 4096.
func ForRanges(n int, do func(lo, hi int)) {
	if n < 2*minRangeLen {
		do(0, n)
		return
	}
	parts, units := min(CountBackgroundCores(runtime.GOMAXPROCS(0)), n/minRangeLen), (n+rangeAlignment-1)/rangeAlignment
	RunAll(parts, func(i int) { do(i*units/parts*rangeAlignment, min(n, (i+1)*units/parts*rangeAlignment)) })
}
