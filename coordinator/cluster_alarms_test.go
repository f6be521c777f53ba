package coordinator

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/coordinator/web"
)

// The alarms that need several nodes name their cause, and clear when it ends.
func TestClusterAlarms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwarmLab(t, swarmPlan{Sets: append(slices.Clone(swarmBase), "stop.versions=100000"), Nodes: 3})
		defer s.stopAll()
		var stalled atomic.Value
		s.tune = func(c *Config) {
			s.configureNode(c)
			c.diskWriteHook = func() error {
				pollUntil(time.Minute, func() bool { return stalled.Load() != c.Node })
				return nil
			}
		}
		hasAlarm := func(kind, text string) bool {
			return slices.ContainsFunc(s.findStatus(s.findLeader()).alarms.List(), func(a web.Alarm) bool {
				return a.Kind == kind && strings.Contains(a.Text, text)
			})
		}
		require := func(want bool, kind, text string, within time.Duration) {
			t.Helper()
			if !pollUntil(within, func() bool { return hasAlarm(kind, text) == want }) {
				t.Errorf("alarm %q with %q: not %v within %v", kind, text, want, within)
			}
		}
		s.startProcesses(slices.Concat(s.ids, sorted(s.hosted))...)
		for range 3 {
			sleepMs(6000)
			require(false, web.RepeatedElections, "", 0)
			s.partition(s.findLeader())
			sleepMs(3000)
			s.heal()
		}
		require(true, web.RepeatedElections, "check the nodes' links", 10*time.Second)
		require(false, web.LaggingNode, "", 0)
		follower := s.ids[(slices.Index(s.ids, s.findLeader())+1)%3]
		stalled.Store(follower)
		require(true, web.LaggingNode, follower, 40*time.Second)
		stalled.Store("")
		require(false, web.LaggingNode, "", 15*time.Second)
		require(false, web.RepeatedElections, "", 2*time.Minute)
	})
}
