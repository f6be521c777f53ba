package coordinator

import (
	"maps"
	"slices"
	"time"

	"weir/aggregate"
	"weir/ledger"
	"weir/protocol"
)

// attendance decides when a client without a worker leaves the run. Until then the client is held: its
// round stays open, and counts as usual if the worker returns.
//
// A stop of the whole run must not look like the loss of some sites. A client is therefore given up only if
// its absence has a witness: a worker that has kept running meanwhile. A run without a witness is
// unattended. When restarted workers join such a run, it pauses until the others are back. Whether a
// worker has kept running shows in its heartbeats, so a new leader needs no entry in the log.
//
// The sites of an asynchronous run may take turns. Such a run therefore pauses only if its leader is new too.
//
// Only the leader loop uses attendance. Its times are those of the lease clock.
type attendance struct {
	cfg      *Config
	sessions *sessionTable

	held      map[uint32]heldClient
	holdUntil time.Duration // other workers may follow one that has stopped, or one that has reconnected

	isUnattended    bool
	wasAttended     bool            // in this term
	witnessDeadline time.Duration   // a witness has joined by this time
	pauseDeadline   time.Duration   // 0 unless the run pauses after a restart
	returnedWorkers map[string]bool // during that pause
	hasStopped      bool            // the run has stopped in this term, so a pause would serve nobody
}

type heldClient struct {
	clientLastSeen
	since time.Duration
}

func newAttendance(cfg *Config, sessions *sessionTable) *attendance {
	return &attendance{cfg: cfg, sessions: sessions, held: map[uint32]heldClient{}, returnedWorkers: map[string]bool{}}
}

// beginTerm starts without a witness. expectsRestart says that the workers are known to have exited.
func (a *attendance) beginTerm(expectsRestart bool) {
	a.isUnattended, a.wasAttended, a.hasStopped = true, false, false
	if expectsRestart {
		a.pauseDeadline = a.sessions.leaseClock.now + protocol.RestartTimeout
	}
}

func (a *attendance) isPaused() bool { return a.pauseDeadline > 0 }

// hasEnoughClients reports whether an asynchronous run has the clients with which it would also start.
func (a *attendance) hasEnoughClients() bool {
	minimum, connected := a.cfg.Run.Clients.Minimum, 0
	if minimum == 0 || a.cfg.waitsForRounds() {
		return false
	}
	for id := range uint32(len(a.sessions.clientHosts)) {
		if a.sessions.isConnected(id) {
			connected++
		}
	}
	return connected >= minimum
}

// delaysWorker reports whether a worker's rounds must wait for the end of the pause.
func (a *attendance) delaysWorker(w *workerSession) bool {
	return a.isPaused() && w != nil && !w.isDraining
}

// recordHeartbeat notes whether a worker has restarted, is stopping, or is a witness.
func (a *attendance) recordHeartbeat(w *workerSession, h *protocol.Hello, isStarted bool) {
	now := a.sessions.leaseClock.now
	isNew := w.joinedAt == 0 && (h.Config != "" || h.IsNew) && isStarted
	w.isDraining = h.IsDraining || h.Leaving
	if isNew {
		w.joinedAt = now + 1 // after all heartbeats of this tick
		a.checkWitnesses()
	}
	switch {
	case w.isDraining && a.cfg.waitsForRounds():
		a.holdUntil = now + a.sessions.leaseDuration()
	case w.isDraining || !a.isUnattended:
	case w.joinedAt <= a.witnessDeadline || a.hasStopped || a.wasAttended && !a.cfg.waitsForRounds():
		a.endOutage()
		if len(a.held) > 0 {
			a.holdUntil = now + a.sessions.leaseDuration()
		}
	case !a.returnedWorkers[w.name]: // a worker that keeps crashing does not prolong the pause
		a.returnedWorkers[w.name], a.pauseDeadline = true, now+protocol.RestartTimeout
	}
}

// endOutage ends any pause, and makes the connected workers witnesses.
func (a *attendance) endOutage() {
	now := a.sessions.leaseClock.now
	a.isUnattended, a.wasAttended, a.pauseDeadline, a.witnessDeadline = false, true, 0, now+1
	clear(a.returnedWorkers)
	for id, c := range a.held {
		a.held[id] = heldClient{c.clientLastSeen, now}
	}
}

// checkWitnesses finds out whether any worker has kept running since the first missing one was last heard.
func (a *attendance) checkWitnesses() {
	if a.isUnattended {
		return
	}
	t := a.sessions
	missingSince, firstJoin := t.leaseClock.now+1, time.Duration(aggregate.Never)
	for _, c := range a.held {
		missingSince = min(missingSince, c.since)
	}
	for _, w := range t.workers {
		switch {
		case w.isDraining:
			missingSince = min(missingSince, t.leaseClock.now)
		case t.isUnresponsive(w):
			missingSince = min(missingSince, w.lastHeartbeat)
		case w.hasJoined:
			firstJoin = min(firstJoin, w.joinedAt)
		}
	}
	if deadline := max(missingSince, a.witnessDeadline); firstJoin > deadline {
		a.isUnattended, a.witnessDeadline = true, min(deadline, t.leaseClock.now)
	}
}

// selectDepartures takes the clients that have lost their workers, and returns those that leave the run now.
func (a *attendance) selectDepartures(gone []clientLastSeen, run *ledger.Ledger) (leave []clientLastSeen) {
	t := a.sessions
	for _, c := range gone {
		if c.isAbsent() {
			a.held[c.client] = heldClient{c, t.leaseClock.now}
		} else {
			delete(a.held, c.client)
			leave = append(leave, c)
		}
	}
	if a.isPaused() && t.leaseClock.now >= a.pauseDeadline {
		a.endOutage()
	}
	if run.Started() {
		a.checkWitnesses()
	}
	for _, id := range a.listHeld() {
		switch c := a.held[id]; {
		case !run.Standing(id).Present:
		case t.clientHosts.get(id) != nil:
			t.returnedClients = append(t.returnedClients, c.clientLastSeen)
		case a.mustHold(c):
			continue
		case a.isUnattended: // a restart waits for stopped clients
			leave = append(leave, clientLastSeen{id, c.windowCount, ledger.LeftStopped})
		default:
			leave = append(leave, c.clientLastSeen)
		}
		delete(a.held, id)
	}
	return leave
}

func (a *attendance) mustHold(c heldClient) bool {
	isSupervised := a.cfg.AwaitsWorkers && a.cfg.hasFixedDurations() && c.why == ""
	// An asynchronous policy would take a round that spans an outage for the client's speed, unless the clock stands still.
	spansOutage := a.isUnattended && (a.isPaused() || a.cfg.waitsForRounds())
	return spansOutage || isSupervised || aggregate.WaitsForAll(a.cfg.Run.Aggregate.Policy) ||
		a.sessions.leaseClock.now < min(a.holdUntil, c.since+protocol.RestartTimeout)
}

func (a *attendance) listHeld() []uint32 {
	if len(a.held) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(a.held))
}

// isAway reports whether a present client is known to have no worker.
func (a *attendance) isAway(client uint32) bool {
	_, isHeld := a.held[client]
	return (isHeld || a.isPaused() || !a.sessions.isInFirstLease()) && a.sessions.clientHosts.get(client) == nil
}
