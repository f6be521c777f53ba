package worker

import (
	"errors"
	"testing"
	"time"

	"weir/protocol"
	"weir/transport"
)

// A deposed leader is ignored, and a new leader can undo neither the stop nor a version.
func TestLeaderViewNeverGoesBack(t *testing.T) {
	var v leaderView
	first := protocol.Beat{Node: "a", Term: 2, Stopped: "versions", Newest: protocol.Newest{Version: 7, Proof: "p"}}
	if change, isCurrent := v.recordHeartbeat(first); !isCurrent || change != (leaderChange{hasNewLeader: true, hasStopped: true}) {
		t.Errorf("the first heartbeat changes %+v", change)
	}
	if _, isCurrent := v.recordHeartbeat(protocol.Beat{Node: "b", Term: 1}); isCurrent {
		t.Error("a deposed leader is followed")
	}
	change, _ := v.recordHeartbeat(protocol.Beat{Node: "c", Term: 3, Best: 1})
	if b := v.heartbeat; change != (leaderChange{hasNewLeader: true, hasNewBest: true}) || b.Stopped == "" || b.Version != 7 {
		t.Errorf("the next leader changes %+v to %+v", change, b)
	}
}

// Another run with the same name is ignored while the worker's own leader is alive, and an error later.
func TestLeaderViewStaysWithItsRun(t *testing.T) {
	v := leaderView{cfg: &Config{Subjects: transport.NewSubjects("test")}, lastContact: time.Now().Add(time.Hour)}
	isFirstOwn, _ := v.bindToRun(protocol.Beat{Run: "1a"})
	if isOwn, err := v.bindToRun(protocol.Beat{Run: "2b"}); !isFirstOwn || isOwn || err != nil {
		t.Errorf("the first run is its own: %v; the second: %v, %v", isFirstOwn, isOwn, err)
	}
	v.lastContact = time.Now().Add(-protocol.Lease)
	if _, err := v.bindToRun(protocol.Beat{Run: "2b"}); !errors.Is(err, ErrState) {
		t.Errorf("without its leader: %v", err)
	}
}
