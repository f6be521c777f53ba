package waterfill

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// responderPool processes all users in parallel, with one responder per goroutine.
type responderPool struct{ responders []*responder }

// minPowersPerGoroutine is the number of power values that justifies another goroutine.
const minPowersPerGoroutine = 1 << 13

func newResponderPool(g *Game) *responderPool {
	c := &responderPool{}
	for range max(1, min(runtime.GOMAXPROCS(0), g.Users, g.Users*g.Carriers/minPowersPerGoroutine)) {
		c.responders = append(c.responders, newResponder(g))
	}
	return c
}

// forEachUser calls do for every user, and returns when all calls are done.
func (c *responderPool) forEachUser(users int, do func(s *responder, q int)) {
	if len(c.responders) == 1 {
		for q := range users {
			do(c.responders[0], q)
		}
		return
	}
	var next atomic.Int64
	var wg sync.WaitGroup
	for _, s := range c.responders {
		wg.Go(func() {
			for q := int(next.Add(1)) - 1; q < users; q = int(next.Add(1)) - 1 {
				do(s, q)
			}
		})
	}
	wg.Wait()
}
