package coordinator

import (
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"weir/protocol"
)

// Most heartbeats only renew a lease. Such a repeat must take constant time, or the leader's work would
// grow with the square of the number of workers. Whatever visits all workers therefore runs only after a
// change, and at every tick of the lease clock.

// repeatDetector recognises a heartbeat that says what the worker's last one said.
type repeatDetector struct{ last protocol.Hello }

// recordHeartbeat reports whether h is a repeat. Any field that is not cleared here counts as a change.
func (d *repeatDetector) recordHeartbeat(h protocol.Hello) (isRepeat bool) {
	h.Newest, h.Since, h.Clock, h.Joined = protocol.Newest{}, protocol.ExchangeID{}, protocol.Exchange{}, 0
	h.Delays, h.Scripts = protocol.Delays{}, nil // they grow throughout a round, and only a tick reads them
	if reflect.DeepEqual(&h, &d.last) {
		return !h.Leaving && !h.HasOffer()
	}
	h.Clients = slices.Clone(h.Clients)
	d.last = h
	return false
}

// fleetSummary caches what the reply to a heartbeat says about all workers.
type fleetSummary struct {
	at             time.Duration // by the lease clock
	fastestStep    float64
	missingClients int
}

// fleetStretch is the protocol.Stretch of a term. Only the leader loop raises it.
type fleetStretch struct{ maxWorkers atomic.Int64 }

func (s *fleetStretch) raiseForWorkers(workers int) {
	s.maxWorkers.Store(max(s.maxWorkers.Load(), int64(workers)))
}

func (s *fleetStretch) read() protocol.Stretch {
	return protocol.ChooseStretch(int(s.maxWorkers.Load()))
}

func (s *fleetStretch) lengthenDuration(d time.Duration) time.Duration {
	return protocol.LengthenDuration(s.read(), d)
}

const (
	overloadHoldTime = protocol.HelloEvery // one sign of overload counts for this long
	maxLeaseSlowdown = 8                   // so that leases expire even if no worker is left
)

// leaseThrottle slows the lease clock of an overloaded leader, for which a worker's silence means little:
// the heartbeat may be in a queue. It is a token bucket that the handled heartbeats fill, so a lease then
// lasts until the average worker has been heard five times. Only the leader loop uses it, except for hasBacklog.
type leaseThrottle struct {
	hasBacklog atomic.Bool // a heartbeat has had to queue since the last tick

	overloadedUntil time.Time
	credit          time.Duration
	isSlowing       bool // the last step was shortened
}

func (t *leaseThrottle) recordHeartbeat(workers int, interval time.Duration) {
	t.credit = min(t.credit+2*interval/time.Duration(workers), 2*interval)
}

// recordTick looks for signs of overload when the loop handles the tick that was due at the given time.
func (t *leaseThrottle) recordTick(due time.Time, workers int) {
	if (t.hasBacklog.Swap(false) || time.Since(due) > protocol.BeatEvery/2) && workers > protocol.MaxSmallFleet {
		t.overloadedUntil = time.Now().Add(overloadHoldTime)
	}
}

// limitStep returns how far the lease clock advances for a step of real time.
func (t *leaseThrottle) limitStep(step time.Duration) time.Duration {
	if t.isSlowing = t.credit < step && time.Now().Before(t.overloadedUntil); t.isSlowing {
		step = max(t.credit, step/maxLeaseSlowdown)
	}
	t.credit = max(0, t.credit-step)
	return step
}
