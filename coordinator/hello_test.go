package coordinator

import (
	"testing"

	"weir/internal/build"
	"weir/keys"
	"weir/protocol"
	"weir/transport"
)

// Where workers have keys, nobody sends a heartbeat under a name that only looks like its own in a
// subject.
func TestHeartbeatUnderAnotherName(t *testing.T) {
	l := newTestLeader(t, loadConfig(t, fuzzedRun))
	hello := l.heartbeatHandler(t.Context())
	say := func(name string) (refused uint64) {
		before := l.n.counters.rejectionCounts()["malformed hello"]
		h := protocol.Hello{Release: build.Number, Worker: name, Process: "p"}
		hello(transport.Message{Subject: l.subjects.WithSender("bad_1").Hello(), Data: protocol.Encode(h)})
		return l.n.counters.rejectionCounts()["malformed hello"] - before
	}
	if say("bad.1") != 0 {
		t.Error("without keys, a worker with a dot in its name is refused")
	}
	l.n.cfg.Keys = &keys.Folder{}
	if say("bad_1") != 0 {
		t.Error("a worker is refused under its own name")
	}
	if say("bad.1") != 1 {
		t.Error("a worker is let in under another name")
	}
}
