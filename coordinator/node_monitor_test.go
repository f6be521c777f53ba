package coordinator

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"weir/coordinator/quorum"
)

// The monitor counts a jump of the wall clock, but not the clock's ordinary progress.
func TestNodeMonitorCountsClockJumps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead atomic.Int64
		cfg := &Config{wallClock: func(at time.Time) time.Time { return wallTime(at).Add(time.Duration(ahead.Load())) }}
		o := &nodeMonitor{cfg: cfg, log: zap.NewNop(), counters: newCounters()}
		go o.watchClockJumps(t.Context())
		time.Sleep(5*clockCheckInterval + 1)
		ahead.Store(int64(time.Hour))
		time.Sleep(5 * clockCheckInterval)
		if got := o.counters.clockJumps.Load(); got != 1 {
			t.Errorf("counted %d jumps, want 1", got)
		}
	})
}

// Only a node that other machines can reach measures its link.
func TestNodeMonitorKnowsWhetherItHasALink(t *testing.T) {
	members := []quorum.Member{{ID: "local", Raft: "127.0.0.1:1"}, {ID: "remote", Raft: "192.0.2.1:1"}}
	for id, want := range map[string]bool{"local": false, "remote": true, "unlisted": false} {
		if o := (&nodeMonitor{cfg: &Config{Node: id, Members: members}}); o.hasNetworkAddress() != want {
			t.Errorf("%s: want %v", id, want)
		}
	}
}
