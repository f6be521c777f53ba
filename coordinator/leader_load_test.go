package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/protocol"
)

// A repeated heartbeat renews its lease, and neither visits the other workers nor asks for an iteration.
func TestRepeatedHeartbeatVisitsNoOtherWorker(t *testing.T) {
	l := newTestLeader(t, loadConfig(t, fuzzedRun))
	l.n.cfg.Run.Local.StepsBySpeed = 1
	w := l.sessions.workers[fuzzedWorker]
	h := protocol.Hello{Worker: w.name, Process: w.process, Step: 9, Clients: []protocol.Member{{Client: 0}, {Client: 1}, {Client: 2}}}
	check := func(when string, wantsIteration bool, wantStep float64) {
		t.Helper()
		var s protocol.Sync
		h.Joined++
		h.Delays.TrainingSeconds++
		needsIteration := l.runCalls(func() { s = l.renewSession(&h, s) })
		if needsIteration != wantsIteration || s.Step != wantStep || w.lastHeartbeat != l.sessions.leaseClock.now {
			t.Errorf("%s: iteration %v, fastest step %v, heard at %v", when, needsIteration, s.Step, w.lastHeartbeat)
		}
	}
	check("at first", true, 9)
	l.sessions.workers["other"] = &workerSession{fastestStepNanos: 5} // only a visit finds this step
	check("a repeat", false, 9)
	l.sessions.leaseClock.now += protocol.BeatEvery
	check("after a tick", false, 5)
	h.Clients[1].Held++
	check("a change", true, 5)
	l.eventLoopCalls <- func() {}
	check("a repeat before another call", true, 5)
	l.sessions.leaseClock.now += l.sessions.stretch.lengthen(unresponsiveTimeout)
	check("after a silence", true, 5)
}

func TestOverloadProlongsLeases(t *testing.T) {
	for name, c := range map[string]struct {
		workers, heardPerTick int
		hasBacklog            bool
		lateness, want        time.Duration
	}{
		"a backlog":                {1000, 25, true, 0, 5 * protocol.Lease},
		"late ticks":               {1000, 25, false, time.Second, 5 * protocol.Lease},
		"nobody is left":           {1000, 0, true, 0, maxLeaseSlowdown * protocol.Lease},
		"busy, but all are heard":  {1000, 250, true, 0, protocol.Lease},
		"silence without overload": {1000, 25, false, 0, protocol.Lease},
		"a small run":              {protocol.MaxSmallFleet, 0, true, time.Second, protocol.Lease},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			for clock := (&leaseClock{lastTick: began}); clock.now < protocol.Lease; clock.tick() {
				time.Sleep(protocol.BeatEvery)
				for range c.heardPerTick {
					clock.throttle.recordHeartbeat(c.workers, protocol.HelloEvery)
				}
				clock.throttle.hasBacklog.Store(c.hasBacklog)
				clock.throttle.recordTick(time.Now().Add(-c.lateness), c.workers)
			}
			if took := time.Since(began); took != c.want {
				t.Errorf("%s: a lease lasts %v, want %v", name, took, c.want)
			}
		})
	}
}
