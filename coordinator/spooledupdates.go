package coordinator

import (
	"context"
	"time"

	"weir/protocol"
	"weir/replica"
)

// A node that spills (spill.go) collects each update of several frames in a file, and proposes the
// frames from there at the pace of the log.

// maxSpooledFramesInFlight leaves space in the proposal pipeline for other entries.
const maxSpooledFramesInFlight = maxBatchesInFlight / 2

// frameCount returns the number of frames received so far.
func (u *update) frameCount() int {
	if u.spool != nil {
		return len(u.spool.frameEnds)
	}
	return len(u.frames)
}

// appendFrame adds a verified frame to the update.
func (u *update) appendFrame(frame []byte) error {
	if u.spool != nil {
		return u.spool.appendFrames(frame)
	}
	u.frames = append(u.frames, frame)
	return nil
}

// isWaitingForLog reports whether u is a complete, spooled update that the leader has yet to
// propose or drop. Any goroutine may call it.
func (u *update) isWaitingForLog() bool { return u != nil && u.spool != nil && !u.spool.closed.Load() }

// proposeSpooledFrames proposes all frames of a spooled update but the last, which it leaves in
// u.frames for the admission. It calls beforeFrame before each frame.
func (l *leader[T]) proposeSpooledFrames(ctx context.Context, u *update, beforeFrame func() error) error {
	for i := range u.frameCount() {
		frame, err := u.spool.readFrame(i)
		if err != nil {
			l.n.failOnSpillError(err)
			return err
		}
		if i == u.frameCount()-1 {
			u.frames, u.proposedFrames = [][]byte{frame}, i
			break
		}
		if err := beforeFrame(); err != nil {
			return err
		}
		if err := l.proposer.add(ctx, replica.Frame{Client: u.client, Seq: u.seq, Bytes: frame}); err != nil {
			return err
		}
	}
	return nil
}

// proposeSpooledFramesAndServe is proposeSpooledFrames for an update that has no timestamp yet.
// Writing gigabytes to the log takes longer than a worker waits for its leader, so the loop keeps
// answering workers meanwhile. It proposes no other update, whose frames would discard these.
func (l *leader[T]) proposeSpooledFramesAndServe(ctx context.Context, u *update) error {
	heartbeat := time.NewTicker(protocol.BeatEvery)
	defer heartbeat.Stop()
	return l.proposeSpooledFrames(ctx, u, func() error {
		for l.proposer.batchesInFlight.Load() >= maxSpooledFramesInFlight {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case call := <-l.eventLoopCalls:
				call()
			case <-heartbeat.C:
				l.sendHeartbeatIfDue()
			case <-l.wake:
				l.notifyWorkers()
			}
		}
		return nil
	})
}
