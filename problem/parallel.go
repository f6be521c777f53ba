package problem

import (
	"sync"
	"sync/atomic"
)

// Parallel returns an Each that runs on at most the given number of goroutines.
func Parallel(cores int) Each {
	return func(parts int, do func(part int)) {
		var next atomic.Int64
		var wg sync.WaitGroup
		for range min(parts, cores) {
			wg.Go(func() {
				for i := int(next.Add(1)) - 1; i < parts; i = int(next.Add(1)) - 1 {
					do(i)
				}
			})
		}
		wg.Wait()
	}
}
