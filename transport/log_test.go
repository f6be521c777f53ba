package transport

import (
	"testing"

	"github.com/nats-io/nats.go"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// A node that is away is one line in the logs of the others, though its route has several
// connections. Nobody can fill the log.
func TestServerLogIsQuiet(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	l := &serverLog{log: zap.New(core).Sugar()}
	for range 4 {
		l.Errorf("Error trying to connect to route (attempt %v): %v", 1, "connection refused")
	}
	l.Errorf("%s - cid:%d - TLS handshake error: %v", "10.0.0.4:58722", 16, "EOF")
	if n := logs.Len(); n != 1 {
		t.Errorf("%d lines: %v", n, logs.All())
	}
	for i := range 2 * maxWarningsPerWindow {
		l.Errorf("cid:%d - TLS handshake error: bad certificate", i)
	}
	if n := logs.Len(); n != maxWarningsPerWindow {
		t.Errorf("%d lines of strangers, want %d", n, maxWarningsPerWindow)
	}
}

func TestOverflowIsAWarning(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	l, c := &serverLog{log: zap.New(core).Sugar()}, &natsConn{log: zap.New(core)}
	for range 2 {
		l.Noticef("Server is ready")
		l.Noticef("pipe - cid:5 - Slow Consumer Detected: MaxPending of %d Exceeded", maxServerPendingBytes)
		c.onError(nil, nil, nats.ErrSlowConsumer)
	}
	if logs.Len() != 2 || logs.FilterMessageSnippet(overflowCause).Len() != 2 {
		t.Errorf("warnings: %v", logs.All())
	}
}
