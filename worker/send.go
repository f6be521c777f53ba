package worker

import (
	"context"
	"time"

	"go.uber.org/zap"

	"weir/protocol"
	"weir/transport"
)

// outgoingFrame is a frame to publish.
type outgoingFrame struct {
	client      uint32
	subject     string
	frame       protocol.Frame
	leader      string
	opensWindow bool // no other frame of the client is in flight
}

// publishFrames publishes the event loop's frames until ctx is done. A frame that fails is resent
// like a lost frame.
func (w *worker[T]) publishFrames(ctx context.Context) {
	var b []byte
	link := uplink{bulk: w.Bulk, connByClient: map[uint32]transport.Conn{}}
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-w.outgoing:
			b = protocol.AppendFrame(b[:0], m.frame)
			w.frameCopied <- struct{}{} // the update's buffer may be recycled from now on
			w.writingFrame.Store(true)
			if err := link.chooseConn(&m).Publish(m.subject, b); err != nil {
				w.Log.Debug("cannot publish a frame", zap.Uint32("client", m.client), zap.Error(err))
			}
			w.lastWriteUnixNanos.Store(time.Now().UnixNano())
			w.writingFrame.Store(false)
		}
	}
}

const (
	ackedResendTimeout    = 5 * protocol.ResendAfter // a fully acknowledged update without an outcome is resent after this time
	resendsBeforeFailover = 4                        // unanswered resends after which another server is tried
)

// resendTimeout returns the retransmission timeout for c's frames. It grows with the measured
// acknowledgement delay, and backs off exponentially.
func (w *worker[T]) resendTimeout(c *hostedClient[T]) time.Duration {
	return (protocol.ResendAfter + 2*w.avgAckDelay) << min(c.resendCount, 2)
}

// lastWriteTime returns when c's latest frame was completely written to the connection. On a slow
// link that is long after the event loop passed it on.
func (w *worker[T]) lastWriteTime(c *hostedClient[T]) time.Time {
	switch {
	case c != w.lastSender:
		return c.lastWriteAt
	case w.writingFrame.Load():
		return time.Now()
	}
	return time.Unix(0, w.lastWriteUnixNanos.Load())
}

// recordAck updates the average acknowledgement delay, and resets c's resend counter.
func (w *worker[T]) recordAck(c *hostedClient[T], now time.Time) {
	if !c.ackExpectedSince.IsZero() {
		w.avgAckDelay += (now.Sub(laterTime(c.ackExpectedSince, w.lastWriteTime(c))) - w.avgAckDelay) / 4
	}
	c.ackExpectedSince, c.resendCount = time.Time{}, 0
}

func laterTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// scheduleSend queues c's next update for publishing, as far as the send window allows. After a
// timeout it resends from the first unacknowledged frame (go-back-N).
func (w *worker[T]) scheduleSend(c *hostedClient[T]) {
	now := time.Now()
	if u := c.Due(); u != nil && u.Seq <= c.deliveredSeq {
		if at := c.ackedAt.Add(ackedResendTimeout); now.Before(at) {
			w.wakeups.wakeClientAt(c, at)
		} else {
			c.resetSendState()
		}
	}
	u := c.ToSend(c.deliveredSeq)
	if u != c.outgoingUpdate {
		w.recordAck(c, now)
		c.outgoingUpdate, c.frames, c.sentFrames, c.ackedFrames, c.resendAt = u, nil, 0, 0, time.Time{}
	}
	if u == nil {
		return
	}
	if c.frames == nil {
		c.frames = u.Split()
	}
	if ready := time.Unix(0, u.Ready); now.Before(ready) {
		w.wakeups.wakeClientAt(c, ready)
		return
	}
	if c.sentFrames > c.ackedFrames {
		c.resendAt = laterTime(c.resendAt, w.lastWriteTime(c).Add(w.resendTimeout(c)))
		if !now.Before(c.resendAt) && c == w.lastSender && transport.IsTransmitting(w.leaderConn()) {
			c.resendAt = now.Add(w.resendTimeout(c))
		}
		if now.Before(c.resendAt) {
			w.wakeups.wakeClientAt(c, c.resendAt)
		} else {
			c.sentFrames = c.ackedFrames
			if c.resendCount++; c.resendCount%resendsBeforeFailover == 0 {
				w.leaderConn().SwitchServer()
			}
		}
	}
	if !c.inSendQueue && c.canPublish() {
		c.inSendQueue = true
		w.sendQueue = append(w.sendQueue, c)
	}
}

// canPublish reports whether c has an unsent frame that fits into the send window.
func (c *hostedClient[T]) canPublish() bool {
	return c.outgoingUpdate != nil && c.sentFrames < len(c.frames) && c.sentFrames < c.ackedFrames+protocol.MaxInFlight
}

// nextFrame returns the next frame and the channel to send it on, which is nil if there is no
// frame. Updates are not interleaved, so that the first arrives early.
func (w *worker[T]) nextFrame() (outgoingFrame, chan<- outgoingFrame) {
	for len(w.sendQueue) > 0 && w.leader.term == w.leader.heartbeat.Term {
		if c := w.sendQueue[0]; c.canPublish() {
			f := protocol.Frame{Bytes: c.frames[c.sentFrames]}
			if c.sentFrames == 0 {
				if f.Report = &c.outgoingUpdate.Report; w.Run.Privacy.Enabled() {
					f.Report = f.Report.Disclosed()
				}
			}
			return outgoingFrame{
				client: c.id, subject: w.leader.subjects.Update(c.id, w.folder.Processes[0]), frame: f,
				leader: w.leader.heartbeat.Node, opensWindow: c.sentFrames == c.ackedFrames,
			}, w.outgoing
		}
		w.sendQueue[0].inSendQueue = false
		w.sendQueue = w.sendQueue[1:]
	}
	return outgoingFrame{}, nil
}

// recordFrameSent records that the publisher has taken the frame from nextFrame.
func (w *worker[T]) recordFrameSent() error {
	c, now := w.sendQueue[0], time.Now()
	if w.lastSender != nil && w.lastSender != c {
		w.lastSender.lastWriteAt = time.Unix(0, w.lastWriteUnixNanos.Load())
	}
	w.lastSender = c
	c.sentFrames++
	c.resendAt = now.Add(w.resendTimeout(c))
	if c.ackExpectedSince.IsZero() {
		c.ackExpectedSince = now
	}
	if c.outgoingUpdate.Seq > c.Seq {
		c.resendAt, c.ackExpectedSince = now.Add(ackedResendTimeout), time.Time{} // the leader acknowledges only assigned rounds
	}
	w.wakeups.wakeClientAt(c, c.resendAt)
	if w.shouldCrash(afterPublish, c.id) {
		return errSimulatedCrash
	}
	return nil
}

// applyAck records how many frames of the update the leader has. For a heartbeat response,
// requestedAt is when the heartbeat was sent; for a pushed notification it is zero.
func (w *worker[T]) applyAck(c *hostedClient[T], n protocol.Note, requestedAt time.Time) {
	now := time.Now()
	if n.AckSeq == c.Seq && n.AckSeq <= c.deliveredSeq && int(n.Received) >= w.codec.Fragments() {
		c.ackedAt = now // the leader still holds the update
	}
	if c.outgoingUpdate == nil || n.AckSeq != c.outgoingUpdate.Seq {
		return
	}
	received := min(int(n.Received), len(c.frames))
	switch {
	case received > c.ackedFrames:
		w.recordAck(c, now)
		c.ackedFrames, c.ackedAt, c.resendAt = received, now, now.Add(w.resendTimeout(c))
		if c.sentFrames = max(c.sentFrames, received); c.sentFrames > received {
			c.ackExpectedSince = now
		}
		if received == len(c.frames) {
			c.deliveredSeq = c.outgoingUpdate.Seq
		}
	case received < c.ackedFrames && (requestedAt.IsZero() || requestedAt.After(c.ackedAt)): // the leader has lost frames
		c.ackedFrames, c.sentFrames = received, received
	}
}

// resetSendState makes the client resend everything, because a new leader has none of its frames.
func (c *hostedClient[T]) resetSendState() {
	c.sentFrames, c.ackedFrames, c.deliveredSeq, c.resendCount, c.ackExpectedSince = 0, 0, 0, 0, time.Time{}
}
