package coordinator

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"weir/coordinator/alarms"
	"weir/coordinator/web"
	"weir/protocol"
)

// Each node leads on command, unless it is unknown or down, and the run continues.
func TestOperatorMovesTheLeadership(t *testing.T) {
	cfg := loadConfig(t, uploadingRun, "problem.dim=3", "stop.versions=12")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		l.begin(map[string][]uint32{"worker": {0, 1, 2, 3}})
		for _, id := range append(slices.Clone(l.ids), "node-3") {
			time.Sleep(time.Second)
			if said := l.sendControl(protocol.Control{Lead: id}); said != "" || !l.ends.IsLeader(id) {
				t.Errorf("%s does not lead: %s", id, said)
			}
		}
		l.kill("node-1")
		time.Sleep(2 * time.Second)
		for id, want := range map[string]string{"node-1": "does not answer", "node-9": "is not a voting node"} {
			if said := l.sendControl(protocol.Control{Lead: id}); !strings.Contains(said, want) || !l.ends.IsLeader("node-3") {
				t.Errorf("%s: %q, want %q and the same leader", id, said, want)
			}
		}
		l.startNode("node-1")
		l.end()
		if s := l.summary("node-3"); s.Updates.Committed != 4*12 {
			t.Errorf("updates: %+v", s.Updates)
		}
	})
}

func TestLeaderLinkAlarmNamesItsCommand(t *testing.T) {
	board := alarms.New(new(loadConfig(t, uploadingRun)), zap.NewNop())
	board.SetLeaderLink("node-2", 2e6)
	if all := board.List(); len(all) != 1 || all[0].Kind != web.LeaderLink || !strings.Contains(all[0].Text, "node-2 sends only 2") ||
		!strings.Contains(all[0].Text, "weir nodes lead") {
		t.Errorf("alarms: %v", all)
	}
	if board.SetLeaderLink("node-2", 0); len(board.List()) > 0 {
		t.Errorf("alarms that stay: %v", board.List())
	}
}
