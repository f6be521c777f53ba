package coordinator

import (
	"context"
	"fmt"
	"sync"

	"weir/ledger"
	"weir/replica"
	"weir/vec"
)

// Nodes that apply the same log must hold bit-identical models. To detect divergence, each node
// hashes every version if frames are recorded, and otherwise one in every
// coordinator.checkpoint_every versions. The leader writes its digest to the log. A node whose own
// digest differs stops with an error, before its corrupt state can spread.

// digestChecker compares this node's recent model digests with the leader's. It is guarded by
// node.mu.
type digestChecker struct {
	localDigests  []replica.Digest
	leaderDigests []replica.Digest
}

// maxRecentDigests is the number of digests to remember. The leader's digest arrives within a few
// versions.
const maxRecentDigests = 64

// digestJob is a version waiting to be hashed in the background.
type digestJob[T vec.Float] struct{ version *ledger.Version[T] }

func (d *digestChecker) find(in []replica.Digest, version uint64) (string, bool) {
	for _, x := range in {
		if x.Version == version {
			return x.Digest, true
		}
	}
	return "", false
}

func appendRecentDigest(in []replica.Digest, x replica.Digest) []replica.Digest {
	if len(in) == maxRecentDigests {
		copy(in, in[1:])
		in = in[:maxRecentDigests-1]
	}
	return append(in, x)
}

// addLocal records this node's digest of a version, and returns an error if the leader's differs.
func (d *digestChecker) addLocal(x replica.Digest) error {
	d.localDigests = appendRecentDigest(d.localDigests, x)
	other, known := d.find(d.leaderDigests, x.Version)
	return checkDigestsMatch(x.Version, x.Digest, other, known)
}

// addFromLeader records the leader's digest of a version, and returns an error if this node's
// differs.
func (d *digestChecker) addFromLeader(version uint64, digest string) error {
	d.leaderDigests = appendRecentDigest(d.leaderDigests, replica.Digest{Version: version, Digest: digest})
	own, known := d.find(d.localDigests, version)
	return checkDigestsMatch(version, own, digest, known)
}

func checkDigestsMatch(version uint64, own, leader string, known bool) error {
	if !known || own == leader {
		return nil
	}
	return fmt.Errorf("coordinator: version %d has digest %.12s here but %.12s on the leader: this node's state is corrupt; remove its folder and restart it to copy the state from the leader", version, own, leader)
}

// newestLocal returns the newest digest that this node has computed.
func (d *digestChecker) newestLocal() replica.Digest {
	if len(d.localDigests) == 0 {
		return replica.Digest{}
	}
	return d.localDigests[len(d.localDigests)-1]
}

// digester hashes versions, and checks the results against the leader's. It is guarded by node.mu.
type digester[T vec.Float] struct {
	cfg           *Config
	mu            *sync.Mutex // node.mu
	stateLocked   func() *replica.State[T]
	vectorReaders *vectorReaders
	listener      digestListener

	checker digestChecker
	jobs    chan digestJob[T]
}

// digestListener receives a digester's results.
type digestListener interface {
	forwardDigestLocked(x replica.Digest)
	failFatallyLocked(err error)
	publishStatusLocked()
}

// maxQueuedDigests is the number of versions that may wait to be hashed.
const maxQueuedDigests = 4

// scheduleLocked hashes the newest version if a digest is due. When frames are recorded, it
// hashes every version synchronously. Otherwise it queues the version for the background goroutine,
// or skips it if the queue is full.
func (d *digester[T]) scheduleLocked(version uint64, recordsFrames bool) {
	model := d.stateLocked().Model
	switch {
	case recordsFrames:
		d.recordLocked(replica.Digest{Version: version, Digest: model.Digest()})
	case version%uint64(d.cfg.Run.Coordinator.CheckpointEvery) == 0:
		job := digestJob[T]{model.Hold(model.Newest())}
		select {
		case d.jobs <- job:
			d.vectorReaders.count++
		default:
			model.Release(job.version)
		}
	}
}

// runLoop hashes queued versions until ctx is done.
func (d *digester[T]) runLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			d.mu.Lock()
			d.vectorReaders.abandoned = true
			d.mu.Unlock()
			return
		case job := <-d.jobs:
			x := replica.Digest{Version: job.version.Number, Digest: ledger.Digest(job.version.X)}
			d.mu.Lock()
			d.vectorReaders.count--
			d.stateLocked().Model.Release(job.version)
			d.recordLocked(x)
			d.listener.publishStatusLocked()
			d.mu.Unlock()
		}
	}
}

// recordLocked checks a locally computed digest against the leader's. It forwards a
// digest that does not differ.
func (d *digester[T]) recordLocked(x replica.Digest) {
	if err := d.checker.addLocal(x); err != nil {
		d.listener.failFatallyLocked(err)
		return
	}
	d.listener.forwardDigestLocked(x)
}
