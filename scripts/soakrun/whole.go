package main

import (
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"weir/coordinator/web"
)

// recovery is the time limit for the cluster to recover from a fault.
const recovery = time.Minute

// befall injects a fault into a process of its lane. After a fault of nodes it waits until the
// cluster has recovered.
func (c *cluster) befall(ctx context.Context, f fault, r *rand.Rand) {
	among := c.workers
	nodes := slices.ContainsFunc(nodeFaults, func(n fault) bool { return n.name == f.name })
	if nodes {
		among, c.last = c.nodes, f
	}
	name := among[r.IntN(len(among))]
	if f.forgets {
		name = c.forgetful()
	}
	if c.inject(ctx, f, name, !nodes, r); !nodes {
		return
	}
	began := time.Now()
	for !c.whole(ctx) {
		if ctx.Err() != nil {
			return
		}
		c.restore(f, c.nodes)
		if time.Since(began) > recovery {
			c.find("the cluster is not whole %v after %s of %s: %s", recovery, f.name, name, c.describe(ctx))
			for _, n := range c.nodes {
				c.kill(n)
				c.start(n)
			}
			return
		}
	}
}

// inject does a fault, and restarts the workers that have ended of one of theirs.
func (c *cluster) inject(ctx context.Context, f fault, name string, ofWorkers bool, r *rand.Rand) {
	if ofWorkers || f.operates {
		c.working.Lock()
		defer c.working.Unlock()
	}
	c.say(f.name, name)
	if f.do(c, ctx, name, r); ofWorkers {
		c.restore(f, c.workers)
	}
}

// say logs a fault, for people who read the logs of the processes.
func (c *cluster) say(what, name string) {
	f, err := os.OpenFile("logs/faults.log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return
	}
	defer f.Close()
	_, _ = f.WriteString(time.Now().Format("15:04:05.000 ") + what + " " + name + "\n") //nolint:errcheck // for people
}

// restore restarts processes that have ended by themselves. A process that may have ended because
// of the fault, and has logged why, gets an empty folder, as its message tells the operator to do.
func (c *cluster) restore(f fault, names []string) {
	for _, name := range names {
		if c.running(name) || c.process(name).told.Load() { // or the other lane starts it again
			continue
		}
		why := lastWords(logOf(name))
		switch {
		case strings.HasPrefix(why, "weir: the run refuses worker") && strings.Contains(why, "belongs to process"):
			// It came back with an old folder, and cannot prove that it held the name.
		case !f.ends || !strings.HasPrefix(why, "weir: "):
			c.find("%s ended by itself after %s: %s", name, f.name, why)
			if slices.Contains(c.nodes, name) { // else it may end again and again
				c.empty(name)
			}
		case !strings.Contains(why, "make room"): // a full disk has lost nothing
			c.empty(name)
		}
		c.start(name)
	}
}

// lastWords returns the message with which a process ended, which may have several lines, or else
// the last line of its log.
func lastWords(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	first := len(lines) - 1
	for first > 0 && !strings.HasPrefix(lines[first], "weir: ") && !strings.HasPrefix(lines[first-1], "20") { // a year: a log line
		first--
	}
	return strings.Join(lines[first:], "; ")
}

// settled is the time for which every node must have taken part. The nodes' reports about each
// other may be that old.
const settled = 600 * time.Millisecond

// whole waits a few seconds for every node to take part and a version to be committed meanwhile.
func (c *cluster) whole(ctx context.Context) bool {
	var since time.Time
	first := uint64(0)
	for range 50 {
		switch s, ok := c.status(ctx); {
		case !ok || !c.together(s):
			since = time.Time{}
		case since.IsZero():
			since, first = time.Now(), s.Version
		case time.Since(since) > settled && s.Version > first:
			return true
		}
		if !sleep(ctx, 100*time.Millisecond) || slices.ContainsFunc(c.nodes, func(n string) bool { return !c.running(n) }) {
			return false
		}
	}
	return false
}

// together reports whether every node leads or follows, and is not far behind.
func (c *cluster) together(s web.Status) bool {
	there := 0
	for _, n := range s.Nodes {
		if n.Role == "leader" || n.Role == "follower" && n.Version+20 >= s.Version {
			there++
		}
	}
	return there == len(c.nodes) && s.Leader != ""
}

// describe returns the state of the cluster in a line.
func (c *cluster) describe(ctx context.Context) string {
	s, ok := c.status(ctx)
	if !ok {
		return "nobody answers"
	}
	var parts []string
	for _, n := range s.Nodes {
		parts = append(parts, n.ID+" "+n.Role)
	}
	return strings.Join(parts, ", ") + ", led by " + s.Leader
}
