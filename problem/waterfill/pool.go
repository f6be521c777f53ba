package waterfill

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// bestResponsePool processes all users in parallel, with one solver per goroutine.
type bestResponsePool struct{ solvers []*bestResponseSolver }

// minPowersPerGoroutine is the number of power values that justifies another goroutine.
const minPowersPerGoroutine = 1 << 13

func newBestResponsePool(g *Game) *bestResponsePool {
	c := &bestResponsePool{}
	for range max(1, min(runtime.GOMAXPROCS(0), g.Users, g.Users*g.Carriers/minPowersPerGoroutine)) {
		c.solvers = append(c.solvers, newBestResponseSolver(g))
	}
	return c
}

// forEachUser calls do for every user, and returns when all calls are done.
func (c *bestResponsePool) forEachUser(users int, do func(s *bestResponseSolver, q int)) {
	if len(c.solvers) == 1 {
		for q := range users {
			do(c.solvers[0], q)
		}
		return
	}
	var next atomic.Int64
	var wg sync.WaitGroup
	for _, s := range c.solvers {
		wg.Go(func() {
			for q := int(next.Add(1)) - 1; q < users; q = int(next.Add(1)) - 1 {
				do(s, q)
			}
		})
	}
	wg.Wait()
}
