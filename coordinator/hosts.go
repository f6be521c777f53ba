package coordinator

import (
	"sync/atomic"
	"time"

	"weir/protocol"
)

// This file defines the leader's view of workers and their clients. The logic is in sessions.go and
// workers.go.

// workerSession is the leader's state for the process that owns a worker name. The name and process
// fields are immutable; the leader loop owns the others.
type workerSession struct {
	name, process             string
	lastHeartbeat             time.Duration // lease-clock time of the last heartbeat
	windowCountAtHeartbeat    uint64        // the ledger's window count (Ledger.Mark) at the last heartbeat
	wasUnresponsive           bool          // the previous process was unresponsive when this process took over
	isRestored                bool          // the session is from the log, and this leader has had no heartbeat yet
	leftGracefully            bool          // the worker announced a graceful shutdown
	clients                   []uint32
	exhaustedClients          []uint32      // from Hello.Exhausted
	lacksFinalModel           bool          // from Hello.LacksFinalModel
	problemDigest             string        // from Hello.Problem
	fastestStepNanos          float64       // from Hello.Step
	transferTime              time.Duration // network time of the worker's newest round; 0 if unknown
	nanosSinceJoin            atomic.Int64  // from Hello.Joined; read by other goroutines
	heedsRepeatedAcks         bool          // the worker does not resend an update while the leader acknowledges it
	isV3Worker                atomic.Bool   // see ledger.Command.FromV3Worker; read by other goroutines
	lastReplyTime             int64         // Sync.Time of the last reply
	lastRejectedProcess       string        // the last process rejected for claiming this session's name or clients
	unreportedRejectedProcess string        // a rejected process that has not yet been reported to this worker
}

// hasClientData reports whether the worker can evaluate on a client's data. An exhausted client trains
// no more, but still evaluates.
func (w *workerSession) hasClientData() bool { return len(w.clients)+len(w.exhaustedClients) > 0 }

// pendingJoin is a heartbeat whose reply is deferred until the log confirms the process as owner of
// its name. All updates of the previous process precede that entry, so the reply carries their
// final outcomes.
type pendingJoin struct {
	hello        *protocol.Hello
	replySubject string
}

// leaseClock measures the time during which the leader was able to receive heartbeats. Pauses of
// the leader's process are excluded, because heartbeats may be waiting unread.
type leaseClock struct {
	now      time.Duration
	lastTick time.Time
}

// maxLeaseClockStep caps how far the lease clock advances between two readings.
const maxLeaseClockStep = 2 * protocol.BeatEvery

func (c *leaseClock) tick() {
	now := time.Now()
	c.now += min(now.Sub(c.lastTick), maxLeaseClockStep)
	c.lastTick = now
}

// read returns the current lease-clock time, which is comparable only with other readings.
func (c *leaseClock) read() time.Duration {
	return c.now + min(time.Since(c.lastTick), maxLeaseClockStep)
}

// clientLastSeen pairs a client with the ledger's window count (Ledger.Mark) at its last heartbeat.
type clientLastSeen struct {
	client      uint32
	windowCount uint64
	isExhausted bool
}

// clientHosts maps each client id to the worker session that hosts the client.
type clientHosts []atomic.Pointer[workerSession]

// get returns the session that hosts client, or nil.
func (h clientHosts) get(client uint32) *workerSession {
	if int(client) >= len(h) {
		return nil
	}
	return h[client].Load()
}

func (h clientHosts) set(client uint32, w *workerSession) { h[client].Store(w) }

// unresponsiveTimeout is the time without a heartbeat after which a worker counts as unresponsive.
// Its clients keep their rounds until the lease expires, but the windows that pass meanwhile do not
// count for them.
const unresponsiveTimeout = 3 * protocol.HelloEvery
