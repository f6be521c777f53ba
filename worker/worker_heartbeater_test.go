package worker

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"weir/protocol"
	"weir/transport"
)

// switchCountingConn is a connection that only counts its changes of server.
type switchCountingConn struct {
	transport.Conn
	switches int
}

func (c *switchCountingConn) SwitchServer() { c.switches++ }

// Unanswered heartbeats change the server once per timeout, and an answer starts the timeout again.
func TestHeartbeaterFailsOverWhenUnanswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := new(switchCountingConn)
		h := heartbeater{cfg: &Config{Conn: conn, Log: zap.NewNop()}}
		for range 3 {
			h.recordMissed(transport.ErrNoResponders)
			time.Sleep(failoverTimeout / 2)
		}
		h.recordLeaderContact()
		time.Sleep(failoverTimeout)
		if h.recordMissed(transport.ErrNoResponders); conn.switches != 1 {
			t.Errorf("%d changes of server, want 1", conn.switches)
		}
	})
}

// An urgent report takes as many heartbeats as the clients need, and a failure does not delay it.
func TestHeartbeaterExpeditesAllClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var wakeAt time.Time
		h := heartbeater{
			leader: new(leaderView), wakeLoopAt: func(at time.Time) { wakeAt = at },
			countClients: func() int { return protocol.MaxClients + 1 },
		}
		h.expedite()
		if h.backOff(); h.urgentLeft != 2 || !h.nextAt.Equal(time.Now()) || !wakeAt.Equal(time.Now()) {
			t.Errorf("%d heartbeats from %v, with a wakeup at %v", h.urgentLeft, h.nextAt, wakeAt)
		}
	})
}

// The replacement of a dead worker outwaits its lease, which lasts 40 s among a thousand workers.
func TestANameCollisionOutlastsTheLease(t *testing.T) {
	for workers, lease := range map[int]time.Duration{4: 10 * time.Second, 1000: 40 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			h := heartbeater{
				cfg: &Config{Log: zap.NewNop()}, leader: &leaderView{heartbeat: protocol.Beat{Stretch: protocol.ChooseStretch(workers)}},
			}
			began := time.Now()
			for h.handleNameCollision("another process", 1) == nil {
				time.Sleep(time.Second)
			}
			if waited := time.Since(began); waited <= lease || waited > 2*lease {
				t.Errorf("one of %d workers gave up after %v, with a lease of %v", workers, waited, lease)
			}
		})
	}
}
