package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"weir/coordinator/web"
)

// slownessDuration is how long a fault of this file lasts.
const slownessDuration = 8 * time.Second

// requireProgress wraps a fault that may only slow the cluster down: the leader stays, and makes versions
// while the fault lasts. Worker faults pause meanwhile, since they may stop the run by themselves.
func requireProgress(slowDown injectFunc) injectFunc {
	return func(c *cluster, ctx context.Context, name string, r *rand.Rand) {
		c.workerFaultMu.Lock()
		defer c.workerFaultMu.Unlock()
		isHealthy := c.awaitHealthy(ctx)
		before, isKnown := c.status(ctx)
		slow, end := context.WithTimeout(ctx, slownessDuration)
		defer end()
		began := time.Now()
		slowDown(c, slow, name, r)
		after, isStillKnown := c.status(ctx)
		if !isHealthy || !isKnown || ctx.Err() != nil {
			return
		}
		if isStillKnown && findTerm(after) != findTerm(before) {
			c.reportFinding("%s has caused an election", c.lastNodeFault.name)
		}
		if c.measureAvailability(began.Add(time.Second), began.Add(slownessDuration)).PerHour == 0 {
			c.reportFinding("%s has stopped the run", c.lastNodeFault.name)
		}
	}
}

func findTerm(s web.Status) (term uint64) {
	for _, n := range s.Nodes {
		term = max(term, n.Term)
	}
	return term
}

func (c *cluster) varyDelays(ctx context.Context, _ string, r *rand.Rand) {
	for ctx.Err() == nil {
		c.runLabCommand(append([]string{"delay", fmt.Sprint(r.IntN(150), "ms")}, c.nodes...)...) // a round trip passes four links
		sleep(ctx, slownessDuration/4)
	}
	c.runLabCommand(append([]string{"delay", "0"}, c.nodes...)...)
}

func (c *cluster) fillQueues(ctx context.Context, _ string, _ *rand.Rand) {
	rate := "2Mbit"
	if c.Run == "dense" {
		rate = "20Mbit"
	}
	c.runLabCommand(append([]string{"rate", rate, rate}, c.nodes...)...)
	<-ctx.Done()
	c.runLabCommand(append([]string{"rate", "0", "0"}, c.nodes...)...)
}

func (c *cluster) slowDownAllDisks(ctx context.Context, _ string, r *rand.Rand) {
	var disks sync.WaitGroup
	for _, node := range c.nodes {
		length := randomDuration(r, 50*time.Millisecond, 300*time.Millisecond)
		disks.Go(func() {
			for sleep(ctx, 10*time.Millisecond) {
				c.freezeDisk(node, length)
			}
		})
	}
	disks.Wait()
}

func (c *cluster) starveProcess(ctx context.Context, name string, r *rand.Rand) {
	for sleep(ctx, 50*time.Millisecond) {
		c.signal(name, syscall.SIGSTOP)
		sleep(ctx, randomDuration(r, 100*time.Millisecond, 500*time.Millisecond))
		c.signal(name, syscall.SIGCONT)
	}
}
