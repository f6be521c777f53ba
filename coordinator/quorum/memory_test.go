package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A raft that is shutting down drops a heartbeat without an answer. The leader cannot shut down
// while it waits for one.
func TestUnansweredHeartbeatTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err := sendHeartbeat(func(raft.RPC) {}, &raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
		if waited := time.Since(began); err == nil || waited != peerTimeout {
			t.Errorf("after %v: %v", waited, err)
		}
	})
}
