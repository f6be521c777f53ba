package worker

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

// One heartbeat announces the drain, and one the idle client, which leaves at once.
// A client that trains is awaited, but only until the deadline.
func TestDrainWaitsForRoundsUntilItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var wakeAt time.Time
		var heartbeats int
		d := drain[float64]{
			cfg: &Config{Drain: time.Minute, Log: zap.NewNop()}, wakeLoopAt: func(at time.Time) { wakeAt = at },
			expediteHeartbeat: func() { heartbeats++ },
		}
		idle, training := &hostedClient[float64]{}, &hostedClient[float64]{round: &activeRound[float64]{inPool: true}}
		if !d.start([]*hostedClient[float64]{idle, training}) || !d.isActive() || d.advance() || !idle.hasLeft || heartbeats != 2 {
			t.Fatalf("the idle client has left: %v, after %d heartbeats", idle.hasLeft, heartbeats)
		}
		if time.Sleep(time.Until(wakeAt)); !d.advance() || training.hasLeft {
			t.Error("the drain outlasts its deadline, or the training client counts as delivered")
		}
	})
}

// Without a leader, a drain ends as soon as its rounds are saved.
func TestDrainDoesNotWaitForNodesThatHaveGone(t *testing.T) {
	c := &hostedClient[float64]{round: &activeRound[float64]{inPool: true}}
	d := drain[float64]{cfg: &Config{Log: zap.NewNop()}, waitingFor: []*hostedClient[float64]{c}}
	longAgo := time.Now().Add(-leaderlessDrainTimeout)
	if d.isFutile(longAgo) {
		t.Error("a round in progress is given up")
	}
	if c.round = nil; !d.isFutile(longAgo) || d.isFutile(time.Now().Add(time.Hour)) {
		t.Error("the leader's last message does not decide")
	}
}

// With clients.durations, a worker that will return saves its rounds, and withdraws no client.
func TestDrainKeepsClientsWithFixedDurations(t *testing.T) {
	cfg := &Config{Drain: time.Hour, Log: zap.NewNop(), WillReturn: true}
	cfg.Run.Clients.Durations = append(cfg.Run.Clients.Durations, 1)
	d := drain[float64]{cfg: cfg, wakeLoopAt: func(time.Time) {}, expediteHeartbeat: func() {}}
	idle, training := &hostedClient[float64]{}, &hostedClient[float64]{round: &activeRound[float64]{inPool: true}}
	if !d.start([]*hostedClient[float64]{idle, training}) {
		t.Fatal("the round in progress is not awaited")
	}
	if training.round = nil; !d.advance() || idle.hasLeft || training.hasLeft {
		t.Error("the drain goes on, or a client has left")
	}
}
