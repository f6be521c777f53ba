package quorum

import (
	"testing"
	"time"
)

// A node that answered slowly once was busy; one that always does is far away.
func TestHeartbeatsFollowRoundTrips(t *testing.T) {
	m := &membership{peers: map[string]peerInfo{}}
	far, busy := 600*time.Millisecond, 4000*time.Millisecond
	heard := func(node string, took, longest time.Duration) time.Duration {
		m.recordReply(node, &handshakeReply{rtt: took, Stands: nodeState{Trip: longest}})
		return (&Timeouts{}).heartbeatTimeout(m.maxClusterRTT())
	}
	if h := heard("near", time.Millisecond, 0); h != minHeartbeatTimeout {
		t.Errorf("%v for a node in the same room", h)
	}
	if h := heard("far", busy, 0); h != 5*busy {
		t.Errorf("%v for a first answer after %v", h, busy)
	}
	if h := heard("far", far, 0); h != 5*far {
		t.Errorf("%v for a node %v away", h, far)
	}
	if h := heard("far", busy, 0); h > 2*5*far {
		t.Errorf("%v after one late answer", h)
	}
	if m.lastReplyTime("far").IsZero() || !m.lastReplyTime("silent").IsZero() {
		t.Error("it is not known who answered")
	}
	if h := heard("near", time.Millisecond, 2*far); h != 5*2*far {
		t.Errorf("%v, and two other nodes are %v apart", h, 2*far)
	}
	if h := (&Timeouts{Heartbeat: time.Second}).heartbeatTimeout(m.maxClusterRTT()); h != time.Second {
		t.Errorf("%v, and the cluster file says 1s", h)
	}
}
