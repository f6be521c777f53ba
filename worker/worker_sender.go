package worker

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/compress"
	"weir/protocol"
	"weir/transport"
	"weir/vec"
)

// outgoingFrame is a frame to publish.
type outgoingFrame struct {
	client      uint32
	subject     string
	frame       protocol.Frame
	leader      string
	opensWindow bool // no other frame of the client is in flight
}

// sender publishes the clients' updates frame by frame, and resends what the leader has not
// acknowledged. The event loop owns it, except for publishFrames, which has its own goroutine.
type sender[T vec.Float] struct {
	cfg     *Config
	codec   *compress.Codec[T]
	folder  *folderInfo
	leader  *leaderView
	wakeups *wakeupQueue[T]
	timer   *phaseTimer

	queue              []*hostedClient[T] // clients with a frame to publish, served in order
	outgoing           chan outgoingFrame
	frameCopied        chan struct{}    // the publisher no longer needs the bytes of the frame from outgoing
	avgAckDelay        time.Duration    // EMA of the time from writing frames to their acknowledgement
	writingFrame       atomic.Bool      // a frame is being written to the connection
	lastWriteUnixNanos atomic.Int64     // when the last write ended
	lastSender         *hostedClient[T] // the client whose frame was passed to the publisher last
	silentServers      uint64           // transport.CountSilentServers at the last check
}

// publishFrames publishes the event loop's frames until ctx is done. A frame that fails is resent
// like a lost frame.
func (s *sender[T]) publishFrames(ctx context.Context) {
	var b []byte
	link := uplink{bulk: s.cfg.Bulk, connByClient: map[uint32]transport.Conn{}}
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-s.outgoing:
			b = protocol.AppendFrame(b[:0], m.frame)
			s.frameCopied <- struct{}{}           // the update's buffer may be recycled from now on
			isFrame := !m.frame.IsUploadRequest() // a request must not postpone another client's timeout
			s.writingFrame.Store(isFrame)
			if err := link.chooseConn(&m).Publish(m.subject, b); err != nil {
				s.cfg.Log.Debug("cannot publish a frame", zap.Uint32("client", m.client), zap.Error(err))
			}
			if isFrame {
				s.lastWriteUnixNanos.Store(time.Now().UnixNano())
			}
			s.writingFrame.Store(false)
		}
	}
}

const (
	ackedResendTimeout    = 5 * protocol.ResendAfter // a fully acknowledged update without an outcome is resent after this time
	resendsBeforeFailover = 4                        // unanswered resends after which another server is tried
)

// resendTimeout returns the retransmission timeout for c's frames. It grows with the measured
// acknowledgement delay, and backs off exponentially.
func (s *sender[T]) resendTimeout(c *hostedClient[T]) time.Duration {
	return (protocol.ResendAfter + 2*s.avgAckDelay) << min(c.resendCount, 2)
}

// lastWriteTime returns when c's latest frame was completely written to the connection. On a slow
// link that is long after the event loop passed it on.
func (s *sender[T]) lastWriteTime(c *hostedClient[T]) time.Time {
	switch {
	case c != s.lastSender:
		return c.lastWriteAt
	case s.writingFrame.Load():
		return time.Now()
	}
	return time.Unix(0, s.lastWriteUnixNanos.Load())
}

// recordAck updates the average acknowledgement delay, and resets c's resend counter.
func (s *sender[T]) recordAck(c *hostedClient[T], now time.Time) {
	if !c.ackExpectedSince.IsZero() {
		s.avgAckDelay += (now.Sub(laterTime(c.ackExpectedSince, s.lastWriteTime(c))) - s.avgAckDelay) / 4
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
func (s *sender[T]) scheduleSend(c *hostedClient[T]) {
	now := time.Now()
	if u := c.Due(); u != nil && u.Seq <= c.deliveredSeq {
		if at := c.ackedAt.Add(ackedResendTimeout); now.Before(at) {
			s.wakeups.wakeClientAt(c, at)
		} else {
			c.resetSendState()
		}
	}
	u := c.ToSend(c.deliveredSeq)
	if u != c.outgoingUpdate {
		s.recordAck(c, now)
		c.outgoingUpdate, c.frames, c.sentFrames, c.ackedFrames, c.resendAt = u, nil, 0, 0, time.Time{}
		c.grant = uploadGrant{}
	}
	if u == nil {
		return
	}
	if c.frames == nil {
		if c.phases.seq != u.Seq { // an earlier process has made the update
			c.phases = roundPhases{seq: u.Seq}
		}
		c.phases.readyAt = laterTime(now, c.emulatedTrainingEnd)
		c.frames = u.Split()
	}
	if ready := time.Unix(0, u.Ready); now.Before(ready) {
		s.wakeups.wakeClientAt(c, ready)
		return
	}
	if c.sentFrames > c.ackedFrames {
		c.resendAt = laterTime(c.resendAt, s.lastWriteTime(c).Add(s.resendTimeout(c)))
		if !now.Before(c.resendAt) && c == s.lastSender && transport.IsTransmitting(s.leaderConn()) {
			c.resendAt = now.Add(s.resendTimeout(c))
		}
		if now.Before(c.resendAt) {
			s.wakeups.wakeClientAt(c, c.resendAt)
		} else {
			c.sentFrames = c.ackedFrames
			c.grant.revoke()
			c.resendCount++
			if c.resendCount%resendsBeforeFailover == 0 {
				s.leaderConn().SwitchServer()
			}
		}
	}
	if c.awaitsGrant() && now.Before(c.grant.requestAt) {
		s.wakeups.wakeClientAt(c, c.grant.requestAt)
	}
	if !c.inSendQueue && c.canPublish() {
		c.inSendQueue = true
		s.queue = append(s.queue, c)
	}
}

// canPublish reports whether c has an unsent frame that fits into the send window, or must ask for a grant.
func (c *hostedClient[T]) canPublish() bool {
	if c.awaitsGrant() {
		return !time.Now().Before(c.grant.requestAt)
	}
	return c.outgoingUpdate != nil && c.sentFrames < min(len(c.frames), c.ackedFrames+protocol.MaxInFlight) &&
		c.grant.allowsFrame(c.sentFrames)
}

// nextFrame returns the next frame and the channel to send it on, which is nil if there is no
// frame. Updates are not interleaved, so that the first arrives early.
func (s *sender[T]) nextFrame() (outgoingFrame, chan<- outgoingFrame) {
	for len(s.queue) > 0 && s.leader.term == s.leader.heartbeat.Term {
		if c := s.queue[0]; c.canPublish() {
			f := protocol.Frame{Bytes: c.frames[c.sentFrames]}
			u, limit := c.outgoingUpdate, s.leader.maxUngrantedBytes // known only now that this leader has answered
			c.grant.isRequired = limit > 0 && len(u.Frames) > limit
			if c.awaitsGrant() {
				f = protocol.UploadRequest{Seq: u.Seq, Bytes: len(u.Frames), Acked: c.ackedFrames}.AsFrame()
			} else if c.sentFrames == 0 {
				f.Report = s.timer.stampReport(&u.Report, &c.phases)
				if s.cfg.Run.Privacy.Enabled() {
					f.Report = f.Report.Disclosed()
				}
			}
			return outgoingFrame{
				client: c.id, subject: s.leader.subjects.Update(c.id, s.folder.Processes[0]), frame: f,
				leader: s.leader.heartbeat.Node, opensWindow: c.sentFrames == c.ackedFrames,
			}, s.outgoing
		}
		s.queue[0].inSendQueue = false
		s.queue = s.queue[1:]
	}
	return outgoingFrame{}, nil
}

// recordFrameSent records that the publisher has taken the frame from nextFrame.
func (s *sender[T]) recordFrameSent() error {
	c, now := s.queue[0], time.Now()
	if c.awaitsGrant() {
		c.grant.recordRequest()
		if c.grant.unanswered%(resendsBeforeFailover+1) == 0 && !transport.IsTransmitting(s.leaderConn()) {
			s.leaderConn().SwitchServer()
		}
		s.wakeups.wakeClientAt(c, c.grant.requestAt)
		return nil
	}
	if s.lastSender != nil && s.lastSender != c {
		s.lastSender.lastWriteAt = time.Unix(0, s.lastWriteUnixNanos.Load())
	}
	s.lastSender = c
	c.sentFrames++
	c.resendAt = now.Add(s.resendTimeout(c))
	if c.ackExpectedSince.IsZero() {
		c.ackExpectedSince = now
	}
	if c.outgoingUpdate.Seq > c.Seq {
		c.resendAt, c.ackExpectedSince = now.Add(ackedResendTimeout), time.Time{} // the leader acknowledges only assigned rounds
	}
	s.wakeups.wakeClientAt(c, c.resendAt)
	if s.cfg.shouldCrash(afterPublish, c.id) {
		return errSimulatedCrash
	}
	return nil
}

// applyAck records how many frames of the update the leader has. For a heartbeat response,
// requestedAt is when the heartbeat was sent; for a pushed notification it is zero.
func (s *sender[T]) applyAck(c *hostedClient[T], n protocol.Note, requestedAt time.Time) {
	now := time.Now()
	if n.AckSeq == c.Seq && n.AckSeq <= c.deliveredSeq && int(n.Received) >= s.codec.Fragments() {
		c.ackedAt = now // the leader still holds the update
	}
	if c.outgoingUpdate == nil || n.AckSeq != c.outgoingUpdate.Seq {
		return
	}
	received := min(int(n.Received), len(c.frames))
	switch {
	case received > c.ackedFrames:
		s.recordAck(c, now)
		c.grant.recordAnswer(0)
		c.ackedFrames, c.ackedAt, c.resendAt = received, now, now.Add(s.resendTimeout(c))
		c.sentFrames = max(c.sentFrames, received)
		if c.sentFrames > received {
			c.ackExpectedSince = now
		}
		if received == len(c.frames) {
			c.deliveredSeq = c.outgoingUpdate.Seq
		}
	case received < c.ackedFrames && (requestedAt.IsZero() || requestedAt.After(c.ackedAt)): // the leader has lost frames
		c.ackedFrames, c.sentFrames = received, received
		c.grant.revoke()
	}
}

// resetSendState makes the client resend everything, because a new leader has none of its frames.
func (c *hostedClient[T]) resetSendState() {
	c.sentFrames, c.ackedFrames, c.deliveredSeq, c.resendCount, c.ackExpectedSince = 0, 0, 0, 0, time.Time{}
	c.grant = uploadGrant{}
}

// resendAfterSilence resends the unacknowledged frames at once if they may have gone to a server
// that has turned out to be silent.
func (s *sender[T]) resendAfterSilence(clients []*hostedClient[T]) {
	count := transport.CountSilentServers(s.cfg.Bulk)
	if count == s.silentServers {
		return
	}
	s.silentServers = count
	for _, c := range clients {
		if c.sentFrames > c.ackedFrames {
			c.sentFrames = c.ackedFrames
			s.wakeups.wakeClientAt(c, time.Now())
		}
	}
}

// uplink chooses the connection for the frames of updates: the direct connection to the leader, or
// else the one that other nodes relay. Only the publisher uses it.
type uplink struct {
	bulk         transport.Conn
	connByClient map[uint32]transport.Conn
}

// chooseConn returns the connection for a frame. A client changes its connection only while it has no
// frame in flight, since the leader drops a frame that has overtaken another.
func (u *uplink) chooseConn(f *outgoingFrame) transport.Conn {
	if f.opensWindow || u.connByClient[f.client] == nil {
		u.connByClient[f.client] = transport.ConnTo(u.bulk, f.leader)
	}
	return u.connByClient[f.client]
}

// connectToLeader prepares the direct connection for updates to a new leader. It closes the one to
// the last leader, since a write to a dead machine would block the publisher for seconds.
func (s *sender[T]) connectToLeader(node string) {
	if router, isRouter := s.cfg.Bulk.(transport.Router); isRouter {
		router.CloseOtherConns(node)
		router.DirectConn(node)
	}
}

// leaderConn returns the connection that the next update takes.
func (s *sender[T]) leaderConn() transport.Conn {
	return transport.ConnTo(s.cfg.Bulk, s.leader.heartbeat.Node)
}
