package coordinator

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/coordinator/web"
	"weir/replica"
)

// digestResults is a digestListener that keeps what it receives.
type digestResults struct {
	forwarded []replica.Digest
	err       error
}

func (r *digestResults) forwardDigestLocked(x replica.Digest) { r.forwarded = append(r.forwarded, x) }
func (r *digestResults) failFatallyLocked(err error)          { r.err = err }
func (*digestResults) publishStatusLocked()                   {}

// A version is hashed in the background, and a digest that differs from the leader's stops the node.
func TestDigesterStopsANodeThatDiffersFromTheLeader(t *testing.T) {
	cfg := loadConfig(t, fuzzedRun)
	synctest.Test(t, func(t *testing.T) {
		var results digestResults
		d := &digester[float32]{
			cfg: &Config{Run: cfg}, mu: new(sync.Mutex), stateLocked: newTestState(t, cfg), vectorReaders: new(vectorReaders),
			listener: &results, jobs: make(chan digestJob[float32], 1),
		}
		d.scheduleLocked(0, false)
		d.scheduleLocked(0, false) // finds the queue full
		go d.runLoop(t.Context())
		synctest.Wait()
		want := []replica.Digest{{Digest: d.stateLocked().Model.Digest()}}
		if !slices.Equal(results.forwarded, want) || results.err != nil || d.vectorReaders.count != 0 {
			t.Fatalf("got %+v with %d readers, want %v", results, d.vectorReaders.count, want)
		}
		if err := d.checker.addFromLeader(1, "another"); err != nil {
			t.Fatal(err)
		}
		if d.scheduleLocked(1, true); results.err == nil || len(results.forwarded) != 1 {
			t.Errorf("after a mismatch: %+v", results)
		}
	})
}

// A restarted node applies its log faster than the background goroutine hashes, and a stop logs any version's digest.
func TestEveryDigestOfAStoredLogIsChecked(t *testing.T) {
	for name, sets := range map[string][]string{
		"a due version, with a full queue": {"coordinator.checkpoint_every=1"},
		"the version of a stop":            {"coordinator.checkpoint_every=1000"},
	} {
		n := newTestNode(t, loadConfig(t, fuzzedRun, sets...))
		n.startIndex, n.digester.jobs = math.MaxUint64, nil
		applyEntries(t, n, withRandomIdentity(n.state.Identity()))
		applyRunStart(t, n)
		applyUpdates(t, n)
		version := n.state.Ledger.Version()
		if n.cfg.Run.Coordinator.CheckpointEvery == 1 {
			applyUpdates(t, n)
		}
		err := n.applyBytesLocked(replica.Digest{Version: version, Digest: "another"}.Append(nil))
		if version == 0 || !strings.Contains(fmt.Sprint(err), "Keep its folder") {
			t.Errorf("%s: version %d: %v", name, version, err)
		}
	}
}

// Without the digest of the stop, this run's log would have none.
func TestAStoppedLeaderLogsItsDigest(t *testing.T) {
	cfg := loadConfig(t, small, "stop.versions=100000", "coordinator.checkpoint_every=100000")
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cfg, 1), make(chan web.Node, 1)
		l.tune = func(c *Config) { c.RecordFrames, c.receiveStatus = false, func(n web.Node) { nodes <- n } }
		l.startNode("node-1")
		l.startWorker("worker-1", 0, 1, 2, 3, 4, 5)
		for first := <-nodes; first.Report().Node.Version < 3; {
			time.Sleep(100 * time.Millisecond)
		}
		l.stop("node-1")
		l.kill("worker-1")
		l.startNode("node-1")
		restarted := <-nodes
		time.Sleep(time.Minute)
		if s := restarted.Report().Node; s.Version < 3 || s.DigestAt != s.Version {
			t.Errorf("the node is at version %d, and has checked version %d", s.Version, s.DigestAt)
		}
		l.stop("node-1")
		l.all.Wait()
	})
}
