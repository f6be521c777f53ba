package coordinator

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"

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
