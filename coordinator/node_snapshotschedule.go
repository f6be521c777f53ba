package coordinator

import (
	"cmp"
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/replica"
	"weir/vec"
)

// A snapshot is due when replaying the log since the last snapshot would take about a second.
// Replay must be short, because a restarting node can win an election before it is ready to lead.
// Replaying 128 MiB of updates takes about a second, as does rebuilding 768 versions of a million
// parameters. See findSnapshotThreshold for large models.
const (
	snapshotThresholdBytes = 128 << 20
	rebuildBytesPerLogByte = 24 // model bytes that can be rebuilt in the time it takes to replay one log byte
	logBytesPerNoiseDraw   = 27 // log bytes that can be replayed in the time it takes to draw one parameter's noise
)

// The bytes miss selection, compressed versions and digests, so the measured time of applying the log makes a
// snapshot due too. Such a snapshot keeps the log, for followers that are behind.
const (
	maxReplayTime            = 2 * time.Second
	applyTimePerSnapshotTime = 10
	snapshotTimePerModelByte = 5 * time.Nanosecond // assumed until a snapshot has been measured
)

// findSnapshotThreshold returns the log bytes between two snapshots. A snapshot costs as much as logging
// several models, so it waits for sixteen, as far as they are replayed in a few seconds, and for at least four.
func findSnapshotThreshold(modelBytes int64) int64 {
	return max(snapshotThresholdBytes, 4*modelBytes, min(16*modelBytes, 1<<30))
}

// snapshotSchedule decides when the node takes a snapshot. It is guarded by node.mu.
type snapshotSchedule[T vec.Float] struct {
	cfg         *Config
	log         *zap.Logger
	mu          *sync.Mutex // node.mu
	stateLocked func() *replica.State[T]

	bytesSinceSnapshot    int64         // bytes applied since the last snapshot
	versionsSinceSnapshot int64         // versions committed since the last snapshot
	keptBytes             int64         // replay bytes of the log that earlier snapshots have kept
	applyTime             time.Duration // spent applying entries since the last snapshot; a restart spends it again
	snapshotTime          time.Duration // what the last snapshot took
	isRequested           bool          // a snapshot has been requested, and raft has not taken it yet
	requests              chan struct{} // wakes runLoop
}

// applyProgress is where the node stands between two raft entries.
type applyProgress struct {
	versions, time int64
	partialFrames  int
	awaitsPlan     bool
}

func (s *snapshotSchedule[T]) readProgressLocked() applyProgress {
	state := s.stateLocked()
	return applyProgress{s.versionsSinceSnapshot, state.Time, state.PartialFrames(), state.AwaitsPlan()}
}

// recordEntryLocked counts a raft entry that was applied after before, and requests a snapshot if
// one is due and the moment suits it.
func (s *snapshotSchedule[T]) recordEntryLocked(bytes int, before applyProgress, spills bool) {
	s.bytesSinceSnapshot += int64(bytes)
	now := s.readProgressLocked()
	// A snapshot stops a node that spills, so it follows a commit or its plan: the workers are then busy
	// with their next round, and the state holds no part of an update. If updates keep being refused, it
	// follows any entry with a timestamp, which frames lack.
	isGoodMoment := now.versions > before.versions || before.awaitsPlan || now.time > before.time && s.isOverdueLocked()
	if !spills { // any other node only waits until an update is complete, since a snapshot would copy its frames
		isGoodMoment = now.partialFrames <= before.partialFrames
	}
	if s.isDueLocked() && isGoodMoment {
		select {
		case s.requests <- struct{}{}:
			s.isRequested = true
		default:
		}
	}
}

// recordSnapshotLocked starts the count for the next snapshot.
func (s *snapshotSchedule[T]) recordSnapshotLocked() {
	s.bytesSinceSnapshot, s.versionsSinceSnapshot, s.keptBytes, s.applyTime, s.isRequested = 0, 0, 0, 0, false
}

// isDueLocked reports whether enough log has accumulated for a new snapshot.
func (s *snapshotSchedule[T]) isDueLocked() bool {
	state := s.stateLocked()
	if state.Waits() {
		return false
	}
	cost := cmp.Or(s.snapshotTime, time.Duration(state.Model.Dense())*snapshotTimePerModelByte)
	return s.isLogFullLocked() || s.applyTime > max(maxReplayTime, applyTimePerSnapshotTime*cost)
}

// isLogFullLocked reports whether the log should be compacted.
func (s *snapshotSchedule[T]) isLogFullLocked() bool {
	if s.cfg.snapshotAfterBytes > 0 {
		return s.bytesSinceSnapshot > s.cfg.snapshotAfterBytes
	}
	return s.countReplayBytesLocked() > findSnapshotThreshold(int64(s.stateLocked().Model.Dense()))
}

// countReplayBytesLocked returns the bytes since the last compaction, with an allowance for each version.
func (s *snapshotSchedule[T]) countReplayBytesLocked() int64 {
	state := s.stateLocked()
	dense := int64(state.Model.Dense())
	replayBytes := s.keptBytes + s.bytesSinceSnapshot + s.versionsSinceSnapshot*dense/rebuildBytesPerLogByte
	if state.Model.Noise() != nil {
		replayBytes += s.versionsSinceSnapshot * int64(state.Dim()) * logBytesPerNoiseDraw
	}
	return replayBytes
}

// isOverdueLocked reports whether the log has outgrown its threshold by more than the
// updates of one version.
func (s *snapshotSchedule[T]) isOverdueLocked() bool {
	dense := int64(s.stateLocked().Model.Dense())
	return s.bytesSinceSnapshot > findSnapshotThreshold(dense)+int64(s.cfg.Run.InFlight()+1)*dense
}

// runLoop takes a snapshot whenever one is requested, until ctx is done.
func (s *snapshotSchedule[T]) runLoop(ctx context.Context, compactLog, keepLog func() error) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.requests:
		}
		s.mu.Lock()
		due, began := s.isDueLocked(), time.Now()
		takeSnapshot, keptBytes := compactLog, int64(0)
		if due && !s.isLogFullLocked() {
			takeSnapshot, keptBytes = keepLog, s.countReplayBytesLocked()
		}
		s.mu.Unlock()
		isTaken := false
		if due { // otherwise the request was made just before the previous snapshot started
			err := takeSnapshot()
			if isTaken = err == nil; !isTaken {
				s.log.Warn("cannot take a snapshot; the log will keep growing", zap.Error(err))
			}
		}
		s.mu.Lock()
		if isTaken {
			s.keptBytes, s.snapshotTime = keptBytes, time.Since(began)
		}
		s.isRequested = len(s.requests) > 0
		s.mu.Unlock()
	}
}
