package worker

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/internal/logline"
	"weir/transport"
	"weir/vec"
)

// Graceful shutdown: a worker that is asked to exit finishes and delivers the rounds in progress.
// Each client leaves the run as soon as it has done so, and is assigned no further round.

// drain is the state of a graceful shutdown.
type drain[T vec.Float] struct {
	cfg               *Config
	wakeLoopAt        func(time.Time)
	expediteHeartbeat func()
	isEvaluating      func() bool

	deadline   time.Time          // when a draining worker exits at the latest; zero unless it is draining
	waitingFor []*hostedClient[T] // the clients whose rounds the drain still waits for
}

// isActive reports whether the shutdown has begun.
func (d *drain[T]) isActive() bool { return !d.deadline.IsZero() }

// start begins a graceful shutdown. It returns false if there is nothing to finish.
func (d *drain[T]) start(clients []*hostedClient[T]) bool {
	if d.cfg.Drain <= 0 {
		return false
	}
	d.deadline, d.waitingFor = time.Now().Add(d.cfg.Drain), slices.Clone(clients)
	if d.advance() {
		return false
	}
	d.cfg.Log.Info("finishing the rounds in progress before shutting down", zap.Duration("at most", d.cfg.Drain))
	d.wakeLoopAt(d.deadline)
	d.expediteHeartbeat() // the leader keeps the rounds of stopped workers open while this one drains
	return true
}

// advance lets the clients that have delivered their rounds leave the run. It reports whether
// all have left or the drain has timed out. A client still waiting for its model leaves at once.
func (d *drain[T]) advance() bool {
	before := len(d.waitingFor)
	// A prepared script hands over its validation after its round, and no later process could repeat it for an older version.
	owesValidation := d.cfg.Run.Problem.IsAsynchronous() && d.isEvaluating()
	d.waitingFor = slices.DeleteFunc(d.waitingFor, func(c *hostedClient[T]) bool {
		if len(d.cfg.Run.Clients.Durations) > 0 { // its update may have to wait for those of stopped workers
			return !c.isComputing()
		}
		c.hasLeft = !c.isComputing() && c.Due() == nil && !owesValidation
		return c.hasLeft
	})
	all := len(d.waitingFor) == 0
	if len(d.waitingFor) < before {
		d.expediteHeartbeat()
	}
	if late := !time.Now().Before(d.deadline); late && !all {
		d.cfg.Log.Warn("drain timed out before all rounds were finished; use a longer --drain to wait for them", logline.DrainTimedOut.Field())
		return true
	}
	return all
}

// leaderlessDrainTimeout outlasts a failover.
const leaderlessDrainTimeout = 5 * time.Second

// isFutile reports whether all rounds are saved, and no leader is there to take them. That is so when
// all processes of a run are stopped together.
func (d *drain[T]) isFutile(lastLeaderContact time.Time) bool {
	if time.Since(lastLeaderContact) < leaderlessDrainTimeout || slices.ContainsFunc(d.waitingFor, (*hostedClient[T]).isComputing) ||
		transport.IsTransmitting(d.cfg.Bulk) {
		return false
	}
	d.cfg.Log.Info("no leader is responding; the pending updates stay in the worker's folder")
	return true
}

// isComputing reports whether the client has a round whose update is not saved yet.
func (c *hostedClient[T]) isComputing() bool {
	return c.round != nil && c.round.inPool || c.isEncodingUpdate
}
