package transport_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.uber.org/zap"

	"weir/internal/suite"
	"weir/protocol"
	. "weir/transport"
)

// An order waits for a leader that can be heard, but not yet reached.
func TestAnOrderIsRepeatedUntilALeaderTakesIt(t *testing.T) {
	c, folder := newClusterWithKeys(t, 1)
	s := start(t, ServerConfig{Cluster: c, Node: "node-1", Keys: folder("node-1"), Log: zap.NewNop()})
	leader := dial(t, DialConfig{Cluster: c, Name: "node-1", Keys: folder("node-1"), Server: s, Log: zap.NewNop()})
	ctx, cancel := context.WithTimeout(t.Context(), suite.HangTimeout)
	defer cancel()
	done, operator := make(chan error, 1), folder("operator")
	go func() { done <- SendControl(ctx, c, operator, protocol.Control{}) }()
	subjects := NewSubjects(c.Run)
	for beats := 0; ; beats++ {
		if beats == 20 {
			_, err := leader.Subscribe(subjects.WithRun("one").WithSender("operator").Control(), "", func(m Message) {
				_ = leader.Publish(m.Reply, protocol.Encode(protocol.Reply{Error: "taken"}))
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		publish(t, leader, subjects.Beat(), string(protocol.Encode(protocol.Beat{Run: "one", Node: "node-1"})))
		select {
		case err := <-done:
			if err == nil || err.Error() != "taken" {
				t.Fatal(errors.Join(err, ctx.Err()))
			}
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}
