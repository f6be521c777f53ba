package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// fault is a kind of fault. Its inject function applies the fault to a process and then removes
// the cause. The cluster must then recover by itself.
type fault struct {
	name        string
	description string // one line, for --list
	// mayExit says that the process may exit because of the fault, with a reason in its log: its
	// folder can no longer be trusted, or its disk is full. The soak then restarts it, with an
	// empty folder unless the disk was full.
	mayExit bool
	// losesClientState says that the fault may lose a client's latest state, which the worker logs.
	// Only the last worker gets such faults, and the audit skips its balance.
	losesClientState bool
	// changesConfig says that the fault changes keys or the cluster file.
	changesConfig bool
	inject        injectFunc
}

// injectFunc is a method of the cluster that injects a fault into the process of this name.
type injectFunc func(*cluster, context.Context, string, *rand.Rand)

var nodeFaults = []fault{
	{name: "leader-killed", description: "kill -9 of the leader", inject: targetLeader((*cluster).killAndRestart)},
	{name: "node-killed", description: "kill -9 of any node", inject: (*cluster).killAndRestart},
	{name: "node-restarted", description: "a node shuts down cleanly and restarts", inject: (*cluster).restartCleanly},
	{name: "all-killed", description: "kill -9 of every process at once", inject: (*cluster).killAllAndRestart},
	{name: "majority-killed", description: "kill -9 of two nodes, which come back one after the other", inject: (*cluster).killMajority},
	{name: "leader-paused", description: "the leader is paused (SIGSTOP) for up to 12 s", inject: targetLeader((*cluster).pauseProcess)},
	{name: "node-paused", description: "a node is paused (SIGSTOP) for up to 12 s", inject: (*cluster).pauseProcess},
	{name: "leader-cut", description: "the leader's network link is cut", inject: targetLeader((*cluster).cutLink)},
	{name: "node-cut", description: "a node's network link is cut", inject: (*cluster).cutLink},
	{name: "node-slow-link", description: "a node's link carries 2 Mbit/s", inject: (*cluster).throttleLink},
	{name: "disk-lost", description: "a node comes back with an empty folder", inject: (*cluster).wipeDisk},
	{
		name: "disk-lost-and-away", description: "a node loses its disk while another is down; then the leader is killed",
		inject: (*cluster).wipeDiskWhileNodeDown,
	},
	{
		name: "disk-put-back", description: "a node restarts from a folder a few seconds old",
		mayExit: true, inject: (*cluster).restoreOldFolder,
	},
	{name: "disk-damaged", description: "a bit of a node's log flips while it is down", mayExit: true, inject: (*cluster).flipLogBit},
	{
		name: "disk-torn", description: "garbage after the end of a node's log, as after a power cut",
		mayExit: true, inject: (*cluster).appendLogGarbage,
	},
	{name: "disk-full", description: "a node's disk is full for some seconds", mayExit: true, inject: (*cluster).fillDisk},
	{name: "disk-hangs", description: "the leader's disk hangs for some seconds", mayExit: true, inject: targetLeader((*cluster).hangDisk)},
	{name: "disk-slow", description: "every write of a node's disk takes up to 80 ms", inject: (*cluster).slowDownDisk},
	{name: "delays-vary", description: "the nodes' round trip varies up to 600 ms", inject: requireProgress((*cluster).varyDelays)},
	{name: "queues-full", description: "the run's traffic fills the links of all nodes", inject: requireProgress((*cluster).fillQueues)},
	{name: "all-disks-slow", description: "writes take up to 300 ms on all nodes", inject: requireProgress((*cluster).slowDownAllDisks)},
	{
		name: "leader-starved", description: "the leader runs for 50 ms between pauses of up to 500 ms",
		inject: requireProgress(targetLeader((*cluster).starveProcess)),
	},
	{name: "keys-renewed", description: "a node and a worker get new keys", changesConfig: true, inject: (*cluster).renewKeys},
	{name: "node-replaced", description: "a node is removed, and added again with an empty folder", inject: (*cluster).replaceNode},
	{name: "node-moved", description: "a node gets another address", changesConfig: true, inject: (*cluster).changeNodePorts},
	{
		name: "client-moved", description: "a client moves to another worker, and back",
		changesConfig: true, losesClientState: true, inject: (*cluster).moveClient,
	},
}

var workerFaults = []fault{
	{name: "worker-killed", description: "kill -9 of a worker", inject: (*cluster).killAndRestart},
	{name: "worker-restarted", description: "a worker leaves and comes back", inject: (*cluster).restartCleanly},
	{name: "worker-paused", description: "a worker is paused (SIGSTOP) for up to 12 s", inject: (*cluster).pauseProcess},
	{name: "worker-cut", description: "a worker's network link is cut", inject: (*cluster).cutLink},
	{name: "worker-slow-link", description: "a worker's link carries 2 Mbit/s", inject: (*cluster).throttleLink},
	{name: "worker-thin-link", description: "a worker's link carries 64 kbit/s", inject: (*cluster).throttleLinkSeverely},
	{
		name: "worker-put-back", description: "the last worker restarts from a folder a few seconds old", losesClientState: true,
		inject: (*cluster).restoreOldFolder,
	},
	{
		name: "worker-doubled", description: "a second process has the last worker's name and an empty folder", losesClientState: true,
		inject: (*cluster).startDuplicateWorker,
	},
}

// randomDuration returns a uniformly random duration in [low, high).
func randomDuration(r *rand.Rand, low, high time.Duration) time.Duration {
	return low + rand.N(high-low)
}

// sleep waits, and reports whether the soak continues.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// targetLeader injects a fault into the leader, or into the named process while there is none.
func targetLeader(do injectFunc) injectFunc {
	return func(c *cluster, ctx context.Context, name string, r *rand.Rand) {
		if s, ok := c.status(ctx); ok && s.Leader != "" {
			name = s.Leader
		}
		do(c, ctx, name, r)
	}
}

func (c *cluster) killAndRestart(ctx context.Context, name string, r *rand.Rand) {
	c.kill(name)
	sleep(ctx, randomDuration(r, 0, 2*time.Second))
	c.start(name)
}

func (c *cluster) restartCleanly(ctx context.Context, name string, r *rand.Rand) {
	c.signalAndWait(name, syscall.SIGTERM)
	sleep(ctx, randomDuration(r, 0, time.Second))
	c.start(name)
}

func (c *cluster) killAllAndRestart(ctx context.Context, _ string, r *rand.Rand) {
	for _, name := range append(c.nodes, c.workers...) {
		c.signal(name, syscall.SIGKILL)
	}
	for _, name := range append(c.nodes, c.workers...) {
		c.kill(name)
	}
	sleep(ctx, randomDuration(r, 0, time.Second))
	c.startAll()
}

func (c *cluster) killMajority(ctx context.Context, name string, r *rand.Rand) {
	other := c.randomOtherNode(name, r)
	c.kill(name)
	c.kill(other)
	sleep(ctx, randomDuration(r, 0, 3*time.Second))
	c.start(other)
	sleep(ctx, randomDuration(r, 0, 2*time.Second))
	c.start(name)
}

// randomOtherNode returns a random node other than this one.
func (c *cluster) randomOtherNode(name string, r *rand.Rand) string {
	for {
		if other := c.nodes[r.IntN(len(c.nodes))]; other != name {
			return other
		}
	}
}

func (c *cluster) pauseProcess(ctx context.Context, name string, r *rand.Rand) {
	length := randomDuration(r, 200*time.Millisecond, 3*time.Second)
	if r.IntN(4) == 0 { // longer than a worker's lease
		length = randomDuration(r, 10*time.Second, 12*time.Second)
	}
	c.signal(name, syscall.SIGSTOP)
	sleep(ctx, length)
	c.signal(name, syscall.SIGCONT)
}

func (c *cluster) cutLink(ctx context.Context, name string, r *rand.Rand) {
	c.runLabCommand("cut", name)
	sleep(ctx, randomDuration(r, 500*time.Millisecond, 5*time.Second))
	c.runLabCommand("heal", name)
}

func (c *cluster) throttleLink(ctx context.Context, name string, r *rand.Rand) {
	c.runLabCommand("rate", "2Mbit", "2Mbit", name)
	sleep(ctx, randomDuration(r, time.Second, 4*time.Second))
	c.runLabCommand("rate", "0", "0", name)
}

func (c *cluster) throttleLinkSeverely(ctx context.Context, name string, r *rand.Rand) {
	c.runLabCommand("rate", "64kbit", "64kbit", name)
	sleep(ctx, randomDuration(r, 4*time.Second, 12*time.Second))
	c.runLabCommand("rate", "0", "0", name)
}

// clearFolder removes everything in a process's folder.
func (c *cluster) clearFolder(name string) {
	inside, err := filepath.Glob(filepath.Join(c.folder(name), "*"))
	for _, path := range inside {
		err = errors.Join(err, os.RemoveAll(path))
	}
	if err != nil {
		c.reportFinding("emptying the folder of %s: %v", name, err)
	}
}

func (c *cluster) wipeDisk(ctx context.Context, name string, r *rand.Rand) {
	c.kill(name)
	c.clearFolder(name)
	sleep(ctx, randomDuration(r, 0, time.Second))
	c.start(name)
}

// wipeDiskWhileNodeDown tests that nodes with empty disks cannot elect the node with the oldest
// log: leader A and B commit while C is down, B loses its disk, C restarts, and A is killed.
func (c *cluster) wipeDiskWhileNodeDown(ctx context.Context, away string, r *rand.Rand) {
	s, ok := c.status(ctx)
	if !ok || s.Leader == "" || s.Leader == away {
		return
	}
	c.kill(away)
	sleep(ctx, randomDuration(r, time.Second, 2*time.Second))
	for _, name := range c.nodes {
		if name != away && name != s.Leader {
			c.kill(name)
			c.clearFolder(name)
			c.start(name)
		}
	}
	sleep(ctx, randomDuration(r, 0, time.Second))
	c.start(away)
	sleep(ctx, randomDuration(r, 0, time.Second))
	c.kill(s.Leader)
	sleep(ctx, randomDuration(r, 0, 2*time.Second))
	c.start(s.Leader)
}

// copyFolderContents copies the contents of a folder into another, existing folder.
func (c *cluster) copyFolderContents(from, to string) {
	if out, err := exec.Command("cp", "-a", "--sparse=always", from+"/.", to).CombinedOutput(); err != nil {
		c.reportFinding("copying %s: %v: %s", from, err, out)
	}
}

// restoreOldFolder lets a process run for a while, and then restarts it with an earlier copy of its
// folder.
func (c *cluster) restoreOldFolder(ctx context.Context, name string, r *rand.Rand) {
	before, err := os.MkdirTemp(".", "before")
	if err != nil {
		c.reportFinding("%v", err)
		return
	}
	defer os.RemoveAll(before)
	c.kill(name)
	c.copyFolderContents(c.folder(name), before)
	c.start(name)
	sleep(ctx, randomDuration(r, 2*time.Second, 4*time.Second))
	c.kill(name)
	c.clearFolder(name)
	c.copyFolderContents(before, c.folder(name))
	c.start(name)
}

// logFiles returns the files of a node's raft log and of its recorded log.
func (c *cluster) logFiles(node string) (files []string) {
	for _, in := range []string{"raft", "ledger"} {
		some, err := filepath.Glob(filepath.Join(c.folder(node), in, "*"))
		if err != nil {
			c.reportFinding("%v", err)
		}
		files = append(files, some...)
	}
	return files
}

// readNonZeroExtent returns the bytes of a file, and the offset after the last one that is not 0.
func readNonZeroExtent(path string) ([]byte, int) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, 0
	}
	end := len(b)
	for end > 0 && b[end-1] == 0 {
		end--
	}
	return b, end
}

func (c *cluster) flipLogBit(ctx context.Context, name string, r *rand.Rand) {
	c.kill(name)
	files := c.logFiles(name)
	if len(files) > 0 {
		path := files[r.IntN(len(files))]
		if b, end := readNonZeroExtent(path); end > 0 {
			c.overwriteFileAt(path, int64(r.IntN(end)), func(at int64) []byte { return []byte{b[at] ^ 1<<r.IntN(8)} })
		}
	}
	c.start(name)
}

func (c *cluster) appendLogGarbage(ctx context.Context, name string, r *rand.Rand) {
	c.kill(name)
	if files := c.logFiles(name); len(files) > 0 {
		path := files[len(files)-1]
		_, end := readNonZeroExtent(path)
		garbage := make([]byte, 1+r.IntN(5000))
		for i := range garbage {
			garbage[i] = byte(r.Uint32())
		}
		c.overwriteFileAt(path, int64(end), func(int64) []byte { return garbage })
	}
	c.start(name)
}

func (c *cluster) overwriteFileAt(path string, at int64, with func(at int64) []byte) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt(with(at), at)
		err = firstError(err, f.Close())
	}
	if err != nil {
		c.reportFinding("%v", err)
	}
}

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) fillDisk(ctx context.Context, name string, r *rand.Rand) {
	fill := filepath.Join("disks", name, "fill")
	// dd fills the disk, and then fails.
	_ = exec.Command("dd", "if=/dev/zero", "of="+fill, "bs=1M").Run() //nolint:errcheck // the failure is expected
	sleep(ctx, randomDuration(r, time.Second, 4*time.Second))
	if err := os.Remove(fill); err != nil {
		c.reportFinding("%v", err)
	}
}

// freezeDisk makes a node's disk hang for a while, without an error.
func (c *cluster) freezeDisk(name string, length time.Duration) {
	at := filepath.Join("disks", name)
	if out, err := exec.Command("fsfreeze", "-f", at).CombinedOutput(); err != nil {
		c.reportFinding("fsfreeze: %v: %s", err, out)
		return
	}
	time.Sleep(length) // even when the soak ends: a frozen disk blocks other processes too
	if out, err := exec.Command("fsfreeze", "-u", at).CombinedOutput(); err != nil {
		c.reportFinding("fsfreeze: %v: %s", err, out)
	}
}

func (c *cluster) hangDisk(_ context.Context, name string, r *rand.Rand) {
	c.freezeDisk(name, randomDuration(r, 2*time.Second, 8*time.Second))
}

func (c *cluster) slowDownDisk(ctx context.Context, name string, r *rand.Rand) {
	for end := time.Now().Add(randomDuration(r, 2*time.Second, 4*time.Second)); time.Now().Before(end) && ctx.Err() == nil; {
		c.freezeDisk(name, randomDuration(r, 10*time.Millisecond, 80*time.Millisecond))
		sleep(ctx, 5*time.Millisecond)
	}
}

func (c *cluster) startDuplicateWorker(ctx context.Context, name string, r *rand.Rand) {
	host := c.workers[r.IntN(len(c.workers))]
	dir := filepath.Join("workers", name+"-double")
	twin := c.launch(name, host, dir, logPath(name+"-double"))
	sleep(ctx, randomDuration(r, time.Second, 5*time.Second))
	_ = twin.child.Process.Kill() //nolint:errcheck // it may have ended by itself
	<-twin.exited
	if err := os.RemoveAll(dir); err != nil {
		c.reportFinding("%v", err)
	}
}
