// Package forkjoin lends goroutines to pure packages, which start none themselves.
package forkjoin

import (
	"sync"
	"sync/atomic"
)

// RunAll calls do(0) to do(parts-1) concurrently, and returns after them. A panic in a part continues
// in the caller, where a node turns it into an error.
//
// The caller takes parts too, so on a busy machine it never waits for a goroutine to start.
func RunAll(parts int, do func(part int)) {
	var wg sync.WaitGroup
	panics := make([]any, parts)
	var taken atomic.Int64
	runPart := func(part int) {
		defer wg.Done()
		defer func() { panics[part] = recover() }()
		do(part)
	}
	takeParts := func() {
		for part := int(taken.Add(1)) - 1; part < parts; part = int(taken.Add(1)) - 1 {
			runPart(part)
		}
	}
	wg.Add(parts)
	for range parts - 1 {
		go takeParts()
	}
	takeParts()
	wg.Wait()
	for _, why := range panics {
		if why != nil {
			panic(why)
		}
	}
}
