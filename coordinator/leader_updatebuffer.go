package coordinator

import (
	"sync"
	"time"

	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// update is a client's update as the leader receives it. An invalid update has a fault and no
// frames.
type update struct {
	client          uint32
	worker          string // name of the sending worker
	process         string
	seq             uint64
	baseVersion     uint64
	report          protocol.Report
	buffer          updateBuffer // holds the frames until the update is proposed; nil if it is invalid
	frames          [][]byte     // the frames that are proposed with the admission
	proposedFrames  int          // frames that precede them, and are already proposed
	rejectionReason ledger.Reason
	trainerError    string // one-line error message if the trainer failed

	receivedBytes int       // bytes received so far
	reservedBytes int       // bytes reserved from the buffer quota
	lastFrameTime time.Time // arrival time of the newest frame
}

// admissionEntry returns the log entry that asks the ledger to admit the update, without the
// frames.
func (u *update) admissionEntry(now int64, run *config.Config) *replica.Admission {
	c := client.NewAdmission(now, compress.ID{Client: u.client, Seq: u.seq, Base: u.baseVersion}, &u.report, run.CountsSteps())
	c.Fault, c.Why = u.rejectionReason, u.trainerError
	return &replica.Admission{Command: c, Report: u.report}
}

// logEntries returns the update as log entries: its frames, with the admission in the last entry.
func (u *update) logEntries(now int64, run *config.Config) []replica.Entry {
	a := u.admissionEntry(now, run)
	all := make([]replica.Entry, 0, max(1, len(u.frames)))
	if n := len(u.frames) - 1; n >= 0 {
		for _, frame := range u.frames[:n] {
			all = append(all, replica.Frame{Client: u.client, Seq: u.seq, Bytes: frame})
		}
		a.Before, a.Frame = uint32(u.proposedFrames+n), u.frames[n]
	}
	return append(all, a)
}

// clientRound identifies one round of one client.
type clientRound struct {
	client uint32
	seq    uint64
}

// updateBuffer holds the frames of an update from their arrival until they are proposed.
type updateBuffer interface {
	frameCount() int
	// appendFrame adds a verified frame.
	appendFrame(frame []byte) error
	// readFrames returns all frames, and keeps them.
	readFrames() ([][]byte, error)
	// takeFrames ends a complete update. It passes to propose the frames that must enter the log at the
	// log's own pace, and returns the others, which are proposed with the admission.
	takeFrames(propose func(frame []byte) error) ([][]byte, error)
	// isWaitingForLog reports whether the frames may wait for longer than a worker waits for an answer.
	// Any goroutine may call it.
	isWaitingForLog() bool
	// close frees what the buffer holds. It may be called twice.
	close()
}

// memoryBuffer is the updateBuffer of a node that does not spill.
type memoryBuffer struct{ frames [][]byte }

func (b *memoryBuffer) frameCount() int     { return len(b.frames) }
func (*memoryBuffer) isWaitingForLog() bool { return false }
func (*memoryBuffer) close()                {}

func (b *memoryBuffer) appendFrame(frame []byte) error {
	b.frames = append(b.frames, frame)
	return nil
}

func (b *memoryBuffer) readFrames() ([][]byte, error) { return b.frames, nil }

func (b *memoryBuffer) takeFrames(func([]byte) error) ([][]byte, error) {
	frames := b.frames
	b.frames = nil
	return frames, nil
}

// fileBuffer is the updateBuffer of a node that spills (node_spill.go).
type fileBuffer struct {
	*spool
	onReadError func(error)
}

func (b fileBuffer) frameCount() int                { return len(b.frameEnds) }
func (b fileBuffer) appendFrame(frame []byte) error { return b.appendFrames(frame) }
func (b fileBuffer) isWaitingForLog() bool          { return !b.closed.Load() }

func (b fileBuffer) readFrames() (frames [][]byte, err error) {
	frames = make([][]byte, b.frameCount())
	for i := range frames {
		if frames[i], err = b.readFrame(i); err != nil {
			b.onReadError(err)
			return nil, err
		}
	}
	return frames, nil
}

func (b fileBuffer) takeFrames(propose func([]byte) error) ([][]byte, error) {
	for i := 0; ; i++ {
		frame, err := b.readFrame(i)
		if err != nil {
			b.onReadError(err)
			return nil, err
		}
		if i == b.frameCount()-1 {
			return [][]byte{frame}, nil
		}
		if err := propose(frame); err != nil {
			return nil, err
		}
	}
}

// bufferQuota limits the leader's memory or disk space for updates that are not yet in the log. A
// worker may use as much as remains free (Choudhury and Hahne, "Dynamic queue length thresholds for
// shared-memory packet switches", 1998). One worker thus gets at most half, and there is always
// space for another.
type bufferQuota struct {
	capacityBytes int

	mu            sync.Mutex
	reservedBytes int
	bytesByWorker map[string]int
}

// The quota is a fixed base, enough for many small updates, plus space for a few dense updates.
const (
	baseQuotaBytes            = 256 << 20
	bufferQuotaInDenseUpdates = 8
)

func newBufferQuota(modelBytes int) *bufferQuota {
	return &bufferQuota{capacityBytes: baseQuotaBytes + bufferQuotaInDenseUpdates*modelBytes, bytesByWorker: map[string]int{}}
}

// resize resizes the quota for dense updates of the given size in bytes.
func (r *bufferQuota) resize(modelBytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.capacityBytes = baseQuotaBytes + bufferQuotaInDenseUpdates*modelBytes
}

// reserve reserves bytes for a worker, or returns false if that would exceed the worker's share.
func (r *bufferQuota) reserve(worker string, bytes int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bytesByWorker[worker]+bytes > r.capacityBytes-r.reservedBytes {
		return false
	}
	r.reservedBytes += bytes
	r.bytesByWorker[worker] += bytes
	return true
}

// release releases the quota that an update has reserved, and closes its buffer. Calling it again
// has no effect.
func (r *bufferQuota) release(u *update) {
	if u.buffer != nil {
		u.buffer.close()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reservedBytes -= u.reservedBytes
	if r.bytesByWorker[u.worker] -= u.reservedBytes; r.bytesByWorker[u.worker] == 0 {
		delete(r.bytesByWorker, u.worker)
	}
	u.reservedBytes = 0
}
