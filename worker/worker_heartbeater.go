package worker

import (
	"context"
	"math/rand/v2"
	"time"

	"go.uber.org/zap"

	"weir/protocol"
	"weir/transport"
)

// Retry delays and heartbeat timeouts.
const (
	minRetryDelay        = 100 * time.Millisecond
	maxRetryDelay        = time.Second
	nodeBehindRetryDelay = 10 * time.Millisecond // a node that lacks a version usually gets it soon

	minHeartbeatTimeout = 2 * time.Second  // grows with the round-trip time
	maxHeartbeatTimeout = 6 * time.Second  // must be shorter than a lease
	stallWarningDelay   = 20 * time.Second // how long the worker waits for a leader or a model before it warns
	failoverTimeout     = 3 * time.Second  // without success for this long, another server is tried; grows with the round-trip time
	leaveTimeout        = time.Second

	maxHeartbeatsPerInterval = 10 // limits the heartbeats per interval of a worker whose clients need several
)

// seededBackoff is exponential backoff from minRetryDelay to maxRetryDelay. Its jitter has a seed, so that
// a fault in virtual time can be repeated.
type seededBackoff struct {
	delay  time.Duration
	random *rand.Rand
}

func (b *seededBackoff) reset() { b.delay = 0 }

func (b *seededBackoff) next() time.Duration {
	b.delay = min(max(minRetryDelay, 2*b.delay), maxRetryDelay)
	return b.delay/2 + time.Duration(b.random.Float64()*float64(b.delay))
}

// heartbeatExchange is one worker heartbeat (protocol.Hello) and the leader's response.
type heartbeatExchange struct {
	sentAt     time.Time
	hello      protocol.Hello // with all its clients
	answeredAt time.Time
	answer     protocol.Sync
	err        error
}

// heartbeater times the worker's heartbeats, and notices when they go unanswered.
type heartbeater struct {
	cfg          *Config
	leader       *leaderView
	countClients func() int
	wakeLoopAt   func(time.Time)

	lists           protocol.ClientLists
	results         chan *heartbeatExchange
	cancelInFlight  context.CancelFunc // cancels the heartbeat in flight; nil if there is none
	nextAt          time.Time
	backoff         seededBackoff
	nextClientID    uint32            // ID of the first client in the next heartbeat
	urgentLeft      int               // heartbeats still to be sent without a pause
	roundTripTime   time.Duration     // exponential moving average (EMA) of a heartbeat's round-trip time
	clockSample     protocol.Exchange // timestamps of the last heartbeat, for clock synchronisation
	unansweredSince time.Time         // when heartbeats began to go unanswered; zero otherwise
	failingSince    time.Time         // when heartbeats began to fail on Conn's current server; or zero
	warnedNoLeader  bool              // the warning about unanswered heartbeats was logged
	hasClientStates bool              // a response has carried the state of a client
	nameTakenSince  time.Time         // when this leader first said that another process has the worker's name; or zero
	nameTakenTerm   uint64            // of that leader
}

// countToCoverClients returns the number of heartbeats needed to list all clients.
func (h *heartbeater) countToCoverClients() int {
	return 1 + (h.countClients()-1)/protocol.MaxClients
}

// drawInterval returns the time until the next heartbeat. It has jitter under a stretch, since a failover
// brings all workers into step.
func (h *heartbeater) drawInterval() time.Duration {
	interval := h.leader.lengthenDuration(protocol.HelloEvery)
	if interval > protocol.HelloEvery {
		interval -= time.Duration(h.backoff.random.Int64N(int64(interval / 4)))
	}
	return interval / time.Duration(min(h.countToCoverClients(), maxHeartbeatsPerInterval))
}

// expedite reports all clients to the leader as soon as no heartbeat is in flight.
func (h *heartbeater) expedite() {
	h.urgentLeft = h.countToCoverClients()
	if h.cancelInFlight != nil {
		h.urgentLeft++
	}
	h.nextAt = time.Now()
	h.wakeLoopAt(h.nextAt)
}

// backOff delays the next heartbeat, unless expedite has asked for it.
func (h *heartbeater) backOff() {
	if now := time.Now(); h.nextAt.After(now) {
		h.nextAt = now.Add(h.leader.lengthenDuration(h.backoff.next()))
	}
}

// handleNameCollision waits while the leader says that another process holds this worker's name.
// That process may be dead: the leader notices only when its lease expires, and every new leader
// restarts the lease.
func (h *heartbeater) handleNameCollision(holder string, term uint64) error {
	switch now := time.Now(); {
	case h.nameTakenSince.IsZero() || term > h.nameTakenTerm: // the refusal may be the first sign of a new leader
		h.nameTakenSince, h.nameTakenTerm = now, term
		h.cfg.Log.Warn("another process holds this worker's name; waiting for its lease to expire", zap.String("why", holder))
	case now.Sub(h.nameTakenSince) > h.leader.lengthenDuration(protocol.Lease+2*minHeartbeatTimeout):
		return &RefusedError{h.cfg.Name, holder + ", which is still running; stop it, or give this worker its own name and clients"}
	}
	return nil
}

// recordMissed records an unanswered heartbeat, and warns once none has been answered for
// stallWarningDelay. The worker keeps retrying until it is stopped.
func (h *heartbeater) recordMissed(err error) {
	h.cfg.Log.Debug("no response to heartbeat", zap.Error(err))
	now := time.Now()
	if h.unansweredSince.IsZero() {
		h.unansweredSince = now
	}
	h.failOverIfStalled(h.cfg.Conn, &h.failingSince)
	if !h.warnedNoLeader && now.Sub(h.unansweredSince) >= stallWarningDelay {
		h.warnedNoLeader = true
		h.cfg.Log.Warn("no leader is responding; retrying. Stop this worker if the run has finished", zap.String("run", h.cfg.Subjects.RunName()),
			zap.Duration("since", now.Sub(h.unansweredSince)), zap.Error(err))
	}
}

// recordLeaderContact ends a period of unanswered heartbeats.
func (h *heartbeater) recordLeaderContact() {
	if h.warnedNoLeader {
		h.cfg.Log.Info("the leader is responding again")
	}
	h.unansweredSince, h.warnedNoLeader, h.failingSince = time.Time{}, false, time.Time{}
}

// failOverIfStalled records a failure, and switches to another server after failoverTimeout.
func (h *heartbeater) failOverIfStalled(c transport.Conn, since *time.Time) {
	switch now := time.Now(); {
	case since.IsZero():
		*since = now
	case now.Sub(*since) >= failoverTimeout+4*h.roundTripTime:
		*since = now
		c.SwitchServer()
	}
}
