package coordinator

import (
	"context"
	"fmt"
	"sync"
	"time"

	"weir/ledger"
	"weir/replica"
	"weir/vec"
)

// Nodes that apply the same log must hold bit-identical models. To detect divergence, each node
// hashes every version if frames are recorded, and otherwise one in every
// coordinator.checkpoint_every versions. The leader writes its digest to the log. A node whose own
// digest differs stops with an error, before its corrupt state can spread.
//
// The log of a small run may be its only model, and a later release must compute that model again. So a
// leader that is stopped also logs the digest of its newest version, and a node that restarts skips no
// digest of its stored log.

// digestChecker compares this node's recent model digests with the leader's. It is guarded by
// node.mu.
type digestChecker struct {
	localDigests  []replica.Digest
	leaderDigests []replica.Digest
}

// maxRecentDigests is the number of digests to remember. The leader's digest arrives within a few
// raft entries, each of which may make many versions.
const maxRecentDigests = 1024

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
	return fmt.Errorf("coordinator: version %d has digest %.12s here but %.12s in the log, so this node has computed another model. "+
		"Keep its folder, which may be the run's only copy. After an upgrade, go on with the earlier release, and report this error. "+
		"If the other nodes continue, move the folder aside and restart this node to copy their state", version, own, leader)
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

	isReplaying bool // the entry that is being applied was in the log when this process started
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
// hashes every version synchronously, and so it does with each due version of a stored log. Otherwise it queues
// the version for the background goroutine, or skips it if the queue is full.
func (d *digester[T]) scheduleLocked(version uint64, recordsFrames bool) {
	model := d.stateLocked().Model
	isDue := version%uint64(d.cfg.Run.Coordinator.CheckpointEvery) == 0
	switch {
	case recordsFrames || isDue && d.isReplaying:
		d.recordLocked(replica.Digest{Version: version, Digest: model.Digest()})
	case isDue:
		job := digestJob[T]{model.Hold(model.Newest())}
		select {
		case d.jobs <- job:
			d.vectorReaders.count++
		default:
			model.Release(job.version)
		}
	}
}

// checkLoggedLocked compares a digest in the log with this node's. In a stored log, it hashes the newest version
// if that has no digest here yet, as after a leader's stop.
func (d *digester[T]) checkLoggedLocked(logged replica.Digest) error {
	if err := d.checker.addFromLeader(logged.Version, logged.Digest); err != nil {
		return err
	}
	s := d.stateLocked()
	_, isKnown := d.checker.find(d.checker.localDigests, logged.Version)
	if isKnown || !d.isReplaying || s.Model == nil || s.Ledger.Version() != logged.Version {
		return nil
	}
	return d.checker.addLocal(replica.Digest{Version: logged.Version, Digest: s.Model.Digest()})
}

// hashUnloggedLocked returns the digest of an unfinished run's newest version, unless the log has it.
func (d *digester[T]) hashUnloggedLocked() (x replica.Digest, isUnlogged bool) {
	s := d.stateLocked()
	x.Version = s.Ledger.Version()
	if _, isLogged := d.checker.find(d.checker.leaderDigests, x.Version); isLogged || s.Finished {
		return x, false
	}
	x.Digest = s.Model.Digest()
	return x, true
}

// stopDigestTimeout limits each wait of logDigestAtStop. The other nodes may be stopping too, and the entry
// then stays in this node's log alone.
const stopDigestTimeout = 250 * time.Millisecond

// logDigestAtStop logs the digest of the newest version, if this node leads a run that has made one. The leader
// loop must have been cancelled.
func (n *node[T]) logDigestAtStop() {
	if !n.quorum.IsLeader() || n.statusView.Load().run.Version == 0 {
		return
	}
	awaitApplied := func() {
		applied := make(chan error, 1)
		go func() { applied <- n.quorum.Barrier() }()
		select {
		case <-applied: //nolint:errcheck // the node stops either way, and only a later check lacks the digest
		case <-time.After(stopDigestTimeout):
		}
	}
	awaitApplied() // the proposals in flight may make further versions
	n.mu.Lock()
	x, isUnlogged := n.digester.hashUnloggedLocked()
	isSound := n.fatalErr == nil
	n.mu.Unlock()
	if isUnlogged && isSound {
		proposer := newBatchProposer(n.quorum.Propose)
		proposer.appendEntry(x)
		proposer.submitBatch()
		awaitApplied()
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
