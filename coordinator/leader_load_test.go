package coordinator

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/coordinator/web"
	"weir/protocol"
	"weir/transport"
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
	l.sessions.leaseClock.now += l.sessions.stretch.lengthenDuration(unresponsiveTimeout)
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

type heartbeatCounter struct {
	transport.Conn
	count *atomic.Int64
}

func (c heartbeatCounter) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if strings.Contains(subject, ".hello.") {
		c.count.Add(1)
	}
	return c.Conn.Request(ctx, subject, data)
}

func TestManyWorkersHaveRarerHeartbeatsAndLongerLeases(t *testing.T) {
	cfg := loadConfig(t, uploadingRun, "problem.dim=10", "clients.count=2", "clients.concurrency=2")
	for workers, want := range map[int]struct {
		minHeartbeats, maxHeartbeats int64
		lease                        time.Duration
	}{256: {23, 25, 10 * time.Second}, 1000: {6, 8, 40 * time.Second}, 2000: {4, 7, 50 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			var count atomic.Int64
			l := newLab(t, cfg, 1)
			nodes := make(chan web.Node, 1)
			l.tune = func(c *Config) {
				c.Workers, c.receiveStatus = make([]config.Worker, workers), func(n web.Node) { nodes <- n }
			}
			l.startNode(l.ids[0])
			l.wire = func(_ string, c transport.Conn) transport.Conn { return heartbeatCounter{c, &count} }
			l.startWorker("first", 0)
			time.Sleep(5 * time.Second)
			count.Store(0)
			time.Sleep(24 * time.Second)
			if n := count.Load(); n < want.minHeartbeats || n > want.maxHeartbeats {
				t.Errorf("%d workers: %d heartbeats in 24 s", workers, n)
			}
			l.partition("first")
			sessions := newNodeProbe((<-nodes).(*statusReporter[float32])).findSessions()
			time.Sleep(want.lease * 8 / 10)
			before := len(sessions.readView().workers)
			time.Sleep(want.lease * 3 / 10)
			if after := len(sessions.readView().workers); before != 1 || after != 0 {
				t.Errorf("%d workers: %d sessions before %v of silence, and %d after", workers, before, want.lease, after)
			}
			l.heal()
			l.startWorker("second", 1)
			l.end()
		})
	}
}

func TestClientThatWasLostAgainIsNotRegistered(t *testing.T) {
	l := newTestLeader(t, loadConfig(t, fuzzedRun, "aggregate={kind: fedbuff, size: 2}"))
	l.sessions.returnedClients = []clientLastSeen{{client: 0}}
	l.sessions.clientHosts.set(0, nil)
	err := l.registerReturnedClients(t.Context(), func() int64 {
		t.Fatal("a client without a worker is registered")
		return 0
	})
	if err != nil {
		t.Fatal(err)
	}
}
