package coordinator

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"weir/compress"
)

// With a large model a node keeps only the replicated state and the update that it is applying in
// memory, and spills everything else to temporary files:
//
//   - updates while they arrive and wait for the log (leader_updatebuffer.go),
//   - versions that are still downloaded or evaluated after a commit has replaced them,
//   - the deltas of compressed versions (both in node_fileversions.go).
//
// The node also makes no copy for a snapshot or a digest: applying the log waits until they are
// done. Its memory therefore does not grow with the number of workers. Spilling changes no result,
// and each node chooses it for itself (node_memory.go).

// createSpillFile creates a file without a name in dir, so that not even a crash leaves it behind.
// Closing the file frees its space. If nobody closes it, the garbage collector does.
func createSpillFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, ".spill-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// spiller says whether the node keeps large buffers in files. It is safe for concurrent use.
type spiller struct {
	cfg       *Config
	stopNode  context.CancelCauseFunc
	isEnabled atomic.Bool // never reset
}

// fail shuts the node down, because a temporary file cannot be written or read.
func (p *spiller) fail(err error) {
	p.stopNode(fmt.Errorf("node %s: cannot use a temporary file: %w: make room in %s and restart the node; the other nodes continue",
		p.cfg.Node, err, p.cfg.Dir))
}

// newUpdateBuffer returns the buffer for an update with the given number of frames.
func (p *spiller) newUpdateBuffer(frames int) (updateBuffer, error) {
	if frames == 1 || !p.isEnabled.Load() {
		return &memoryBuffer{make([][]byte, 0, frames)}, nil
	}
	s, err := newSpool(p.cfg.Dir)
	return fileBuffer{s, p.fail}, err
}

// spool is a sequence of frames in a temporary file.
type spool struct {
	file      *os.File
	frameEnds []int // offset of the end of each frame
	closed    atomic.Bool
}

func newSpool(dir string) (*spool, error) {
	f, err := createSpillFile(dir)
	if err != nil {
		return nil, err
	}
	return &spool{file: f}, nil
}

// frameStart returns the offset of frame i, given the offsets of the frames' ends.
func frameStart(frameEnds []int, i int) int {
	if i == 0 {
		return 0
	}
	return frameEnds[i-1]
}

// appendFrameEnds appends the end offsets of valid frames that follow those in frameEnds.
func appendFrameEnds(frameEnds []int, frames []byte) []int {
	for size := compress.SizeOf(frames); size > 0; size = compress.SizeOf(frames) {
		frameEnds, frames = append(frameEnds, frameStart(frameEnds, len(frameEnds))+size), frames[size:]
	}
	return frameEnds
}

func (s *spool) size() int { return frameStart(s.frameEnds, len(s.frameEnds)) }

// appendFrames appends one or more valid frames.
func (s *spool) appendFrames(frames []byte) error {
	s.frameEnds = appendFrameEnds(s.frameEnds, frames)
	_, err := s.file.Write(frames)
	return err
}

// readFrame returns frame i in a new buffer.
func (s *spool) readFrame(i int) ([]byte, error) {
	start := frameStart(s.frameEnds, i)
	frame := make([]byte, s.frameEnds[i]-start)
	_, err := s.file.ReadAt(frame, int64(start))
	return frame, err
}

// close frees the file's space. It may be called twice, and on nil.
func (s *spool) close() {
	if s != nil && !s.closed.Swap(true) {
		_ = s.file.Close() // the content is no longer needed
	}
}

// vectorReaders counts the background jobs that read the model's vectors without node.mu: a
// snapshot, digests and an interim result. It is guarded by node.mu.
type vectorReaders struct {
	count int
	// snapshotTakenAt is set from when raft takes a snapshot until it starts to write it.
	snapshotTakenAt time.Time
	abandoned       bool // the node is shutting down, so a queued digest may never be computed
}

const (
	vectorReaderPollInterval = 5 * time.Millisecond
	// snapshotStartTimeout limits the wait for a snapshot that raft has not started to write. Raft
	// needs its main loop for that, which may itself be waiting for Apply.
	snapshotStartTimeout = time.Second
)

// mustWait reports whether applying an entry now might copy vectors that are being read.
func (r *vectorReaders) mustWait() bool {
	return r.count > 0 && !r.abandoned && (r.snapshotTakenAt.IsZero() || time.Since(r.snapshotTakenAt) < snapshotStartTimeout)
}

// awaitVectorReadersLocked makes a node that spills wait until it can change the model in place.
// It releases node.mu meanwhile.
func (n *node[T]) awaitVectorReadersLocked() {
	// Raft takes a snapshot only between two entries. Without a pause, a backlog of frames would be
	// applied first, and the snapshot would have to copy them.
	for pause := n.snapshots.isRequested; n.spiller.isEnabled.Load() && (pause || n.vectorReaders.mustWait()); pause = false {
		n.mu.Unlock()
		time.Sleep(vectorReaderPollInterval)
		n.mu.Lock()
	}
}
