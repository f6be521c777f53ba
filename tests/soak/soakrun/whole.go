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

// recoveryTimeout is the time limit for the cluster to recover from a fault.
const recoveryTimeout = time.Minute

// injectAndRecover injects a fault into a random node or worker. After a node fault it waits until
// the cluster has recovered.
func (c *cluster) injectAndRecover(ctx context.Context, f fault, r *rand.Rand) {
	among := c.workers
	nodes := slices.ContainsFunc(nodeFaults, func(n fault) bool { return n.name == f.name })
	if nodes {
		among, c.lastNodeFault = c.nodes, f
	}
	name := among[r.IntN(len(among))]
	if f.losesClientState {
		name = c.workerThatLostState()
	}
	c.inject(ctx, f, name, !nodes, r)
	if !nodes {
		return
	}
	began := time.Now()
	for !c.awaitHealthy(ctx) {
		if ctx.Err() != nil {
			return
		}
		c.restartExitedProcesses(f, c.nodes)
		if time.Since(began) > recoveryTimeout {
			c.reportFinding("the cluster has not recovered %v after %s of %s: %s", recoveryTimeout, f.name, name, c.describeState(ctx))
			for _, n := range c.nodes {
				c.kill(n)
				c.start(n)
			}
			return
		}
	}
}

// inject applies a fault. After a worker fault it restarts the workers that have exited.
func (c *cluster) inject(ctx context.Context, f fault, name string, ofWorkers bool, r *rand.Rand) {
	if ofWorkers || f.changesConfig {
		c.workerFaultMu.Lock()
		defer c.workerFaultMu.Unlock()
	}
	c.logFault(f.name, name)
	f.inject(c, ctx, name, r)
	if ofWorkers {
		c.restartExitedProcesses(f, c.workers)
	}
}

// logFault logs a fault, for people who read the logs of the processes.
func (c *cluster) logFault(what, name string) {
	f, err := os.OpenFile("logs/faults.log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return
	}
	defer f.Close()
	_, _ = f.WriteString(time.Now().Format("15:04:05.000 ") + what + " " + name + "\n") //nolint:errcheck // for people
}

// restartExitedProcesses restarts processes that have ended by themselves. A process that may have
// ended because of the fault, and has logged why, gets an empty folder, as its message tells the
// operator to do.
func (c *cluster) restartExitedProcesses(f fault, names []string) {
	for _, name := range names {
		if c.isRunning(name) || c.process(name).exitExpected.Load() { // or the other fault loop restarts it
			continue
		}
		why := exitMessage(logPath(name))
		switch {
		case strings.HasPrefix(why, "weir: the run refuses worker") && strings.Contains(why, "belongs to process"):
			// The worker restarted with an old folder, and cannot prove that it owns its name.
		case !f.mayExit || !strings.HasPrefix(why, "weir: "):
			c.reportFinding("%s exited unexpectedly after %s: %s", name, f.name, why)
			if slices.Contains(c.nodes, name) { // else it may end again and again
				c.clearFolder(name)
			}
		case !strings.Contains(why, "make room"): // a full disk has lost nothing
			c.clearFolder(name)
		}
		c.start(name)
	}
}

// exitMessage returns the message with which a process ended, which may have several lines, or else
// the last line of its log.
func exitMessage(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	first := len(lines) - 1
	for first > 0 && !strings.HasPrefix(lines[first], "weir: ") && !strings.HasPrefix(lines[first-1], "20") { // the year of a log line
		first--
	}
	return strings.Join(lines[first:], "; ")
}

// minHealthyDuration is how long all nodes must stay healthy, since their reports about each other
// may be that old.
const minHealthyDuration = 600 * time.Millisecond

// awaitHealthy waits a few seconds for all nodes to be healthy and commit a version, and reports
// success.
func (c *cluster) awaitHealthy(ctx context.Context) bool {
	var since time.Time
	first := uint64(0)
	for range 50 {
		switch s, ok := c.status(ctx); {
		case !ok || !c.areNodesCaughtUp(s):
			since = time.Time{}
		case since.IsZero():
			since, first = time.Now(), s.Version
		case time.Since(since) > minHealthyDuration && s.Version > first:
			return true
		}
		if !sleep(ctx, 100*time.Millisecond) || slices.ContainsFunc(c.nodes, func(n string) bool { return !c.isRunning(n) }) {
			return false
		}
	}
	return false
}

// areNodesCaughtUp reports whether every node leads or follows, and is not far behind.
func (c *cluster) areNodesCaughtUp(s web.Status) bool {
	there := 0
	for _, n := range s.Nodes {
		if n.Role == "leader" || n.Role == "follower" && n.Version+20 >= s.Version {
			there++
		}
	}
	return there == len(c.nodes) && s.Leader != ""
}

// describeState returns the state of the cluster in a line.
func (c *cluster) describeState(ctx context.Context) string {
	s, ok := c.status(ctx)
	if !ok {
		return "no node responds"
	}
	var parts []string
	for _, n := range s.Nodes {
		parts = append(parts, n.ID+" "+n.Role)
	}
	return strings.Join(parts, ", ") + ", led by " + s.Leader
}
