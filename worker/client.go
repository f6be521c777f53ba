package worker

import (
	"context"
	"time"

	"weir/client"
	"weir/problem"
	"weir/protocol"
	"weir/vec"
)

// hostedClient is the worker's state for one client. The event loop owns it.
type hostedClient[T vec.Float] struct {
	client.Client[T] // the pool owns Memory while encoding; a new client has none until the first Sync
	id               uint32

	hasUnsavedState       bool   // the client's state file is out of date
	feedbackMemoryInvalid bool   // the feedback memory is inconsistent after an error, and must not be saved
	hasStartedRound       bool   // see restoreRoundStart
	syncedWithLeader      bool   // a Sync has reported the client's state
	seqAtHeartbeat        uint64 // the value of Seq when the last heartbeat was sent
	hasLeft               bool   // the client has left the run because the worker is draining, or isExhausted
	isExhausted           bool   // the privacy budget pays for no further round, or the script has ended

	group groupRound[T] // used only with secure aggregation

	round                  *activeRound[T]
	isEncodingUpdate       bool      // the pool owns the feedback memory
	emulatedTrainingEnd    time.Time // with emulation: when the last round's training ends
	nanosPerEpochOrStep    float64   // last round's nanoseconds per epoch (time budget) or per step (steps by speed); 0 if unknown
	lastBaseVersionPlusOne uint64    // 1 + the base version of the last round, or 0
	lastRoundWithBaseModel uint64    // the newest round whose base version the client has acquired

	uplinkFreeAt     time.Time      // with emulation: when the uplink is free again
	outgoingUpdate   *client.Update // the update that is being sent
	frames           [][]byte       // the frames of that update
	sentFrames       int            // number of its frames that were published
	ackedFrames      int            // number of its frames that the leader has acknowledged
	ackedAt          time.Time
	lastWriteAt      time.Time // when the client's last frame was written; see sender.lastWriteTime
	resendAt         time.Time // when unacknowledged frames are resent
	resendCount      int       // resends since the last acknowledgement
	ackExpectedSince time.Time // since when an acknowledgement is expected; zero if none is
	deliveredSeq     uint64    // sequence number of the newest fully acknowledged update
	inSendQueue      bool      // the client is in sender.queue
	grant            uploadGrant
	phases           roundPhases

	wakeAt       time.Time // when the client next needs attention; zero for never
	inModelQueue bool      // the client is in worker.awaitingModel

	lastFailure *problem.Failure // why the last round failed, or nil
	retrier     roundRetrier

	// Statistics for the next report.
	blockedTime     time.Duration
	blockedSince    time.Time // zero while the client is not blocked
	returnedUpdates int
}

// activeRound is the round in progress, from its assignment until its update is encoded.
type activeRound[T vec.Float] struct {
	minBaseVersion  uint64 // the oldest acceptable base version
	startedAt       time.Time
	base            *modelVersion[T] // nil until acquired
	baseReadyAt     time.Time        // when the base counts as acquired; emulated links delay this
	downloadedBytes int
	queuedAt        time.Time          // when the round last entered the pool
	inPool          bool               // the round is in the pool
	cancel          context.CancelFunc // cancels the training

	retryTime  time.Duration // from the first attempt until the last; 0 unless the phaseTimer is on
	encodingAt time.Time     // when the pool was asked to encode the update
	timing     protocol.Timing
}

// isAwaitingModel reports whether the client's round is waiting for its base version.
func (c *hostedClient[T]) isAwaitingModel() bool { return c.round != nil && c.round.base == nil }

// isBlocked reports whether only the network keeps the client from computing: it waits for its
// base, or its pipeline is full.
func (c *hostedClient[T]) isBlocked(now time.Time) bool {
	switch {
	case c.round != nil:
		return c.round.base == nil || now.Before(c.round.baseReadyAt)
	case now.Before(c.emulatedTrainingEnd):
		return false
	case len(c.Pending) > c.Pipeline:
		u := c.Due()
		return u != nil && u.Seq > c.deliveredSeq
	}
	return false
}

// updateBlockedTime accumulates the time for which the network has blocked the client.
func (c *hostedClient[T]) updateBlockedTime(now time.Time) {
	if !c.blockedSince.IsZero() {
		c.blockedTime += now.Sub(c.blockedSince)
		c.blockedSince = time.Time{}
	}
	if c.isBlocked(now) {
		c.blockedSince = now
	}
}

// addDelays tells a heartbeat what the client's round is waiting for.
func (c *hostedClient[T]) addDelays(d *protocol.Delays, now time.Time) {
	switch r := c.round; {
	case r == nil, c.group.offering != nil: // a round that waits for its group has been trained
	case r.inPool:
		d.TrainingSeconds = max(d.TrainingSeconds, int(now.Sub(r.queuedAt).Seconds()))
	case c.isAwaitingModel():
		d.DownloadSeconds = max(d.DownloadSeconds, int(now.Sub(r.startedAt).Seconds()))
	}
	d.IsRetrying = d.IsRetrying || c.retrier.isRetrying()
}
