package coordinator

import (
	"context"

	"weir/replica"
)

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

// newUpdateBuffer returns the buffer for an update with the given number of frames.
func (p *spiller) newUpdateBuffer(frames int) (updateBuffer, error) {
	if frames == 1 || !p.isEnabled.Load() {
		return &memoryBuffer{make([][]byte, 0, frames)}, nil
	}
	s, err := newSpool(p.cfg.Dir)
	return fileBuffer{s, p.fail}, err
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

// proposeEarlyFrames empties an update's buffer, and leaves in u.frames what the admission needs. It
// calls beforeFrame before each frame that it proposes.
func (l *leader[T]) proposeEarlyFrames(ctx context.Context, u *update, beforeFrame func() error) (err error) {
	if u.buffer == nil {
		return nil
	}
	u.frames, err = u.buffer.takeFrames(func(frame []byte) error {
		if err := beforeFrame(); err != nil {
			return err
		}
		u.proposedFrames++
		return l.proposer.add(ctx, replica.Frame{Client: u.client, Seq: u.seq, Bytes: frame})
	})
	return err
}
