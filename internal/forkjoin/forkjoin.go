// Package forkjoin lends goroutines to pure packages, which start none themselves.
package forkjoin

import "sync"

// RunAll calls do(0) to do(parts-1) concurrently, and returns after them. A panic in a part continues
// in the caller, where a node turns it into an error.
func RunAll(parts int, do func(part int)) {
	var wg sync.WaitGroup
	panics := make([]any, parts)
	for part := range parts {
		wg.Go(func() {
			defer func() { panics[part] = recover() }()
			do(part)
		})
	}
	wg.Wait()
	for _, why := range panics {
		if why != nil {
			panic(why)
		}
	}
}
