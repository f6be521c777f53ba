package transport_test

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"weir/internal/suite"
	"weir/keys"
	"weir/protocol"
	. "weir/transport"
)

// A user's NATS that comes back with a smaller max_payload is named, does not end the connection
// whatever is published meanwhile, and is used again once it carries large messages.
func TestSmallerPayload(t *testing.T) {
	c := newLoopbackCluster(t, 1)
	c.NATS.URL = fmt.Sprintf("nats://127.0.0.1:%d", c.Nodes[0].NATS)
	begin := func(payload int32) *server.Server {
		s, err := server.NewServer(&server.Options{
			Host: "127.0.0.1", Port: c.Nodes[0].NATS, MaxPayload: payload,
			NoSigs: true, NoLog: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		s.Start()
		t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
		return s
	}
	first := begin(protocol.MaxMessage)
	core, logged := observer.New(zap.ErrorLevel)
	conn := dial(t, DialConfig{Cluster: c, Name: "worker-1", Log: zap.New(core)})
	got := subscribeTo(t, conn, "large", "")
	large := make([]byte, protocol.MaxMessage/2)
	until := func(what string, done func() bool) {
		t.Helper()
		for deadline := time.Now().Add(suite.HangTimeout); !done(); time.Sleep(5 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("%s: never; the log says %v", what, logged.All())
			}
			_ = conn.Publish("large", large) // a server that cannot carry it refuses
		}
	}
	until("it arrives", func() bool { return len(got) > 0 })
	first.Shutdown()
	first.WaitForShutdown()
	second := begin(protocol.MaxMessage / 16)
	until("the small payload is named", func() bool {
		return logged.Len() > 0
	})
	if text := fmt.Sprint(logged.All()[0].ContextMap()["error"]); !strings.Contains(text, "max_payload") {
		t.Errorf("the log says %q", text)
	}
	second.Shutdown()
	second.WaitForShutdown()
	for len(got) > 0 {
		<-got
	}
	begin(protocol.MaxMessage)
	until("it arrives again", func() bool { return len(got) > 0 })
}

// A worker that is told to move is at another server soon, with its subscriptions.
func TestMove(t *testing.T) {
	c := newLoopbackCluster(t, 2)
	for _, n := range c.Nodes {
		start(t, ServerConfig{Cluster: c, Node: n.ID, Log: zap.NewNop()})
	}
	conn := dial(t, DialConfig{Cluster: c, Name: "worker-1", Log: zap.NewNop()})
	got := subscribeTo(t, conn, "beat", "")
	at := func() string { return NATS(conn).ConnectedServerName() }
	before := at()
	conn.SwitchServer()
	for deadline := time.Now().Add(suite.HangTimeout); at() == before || at() == "" || len(got) == 0; time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("it was at %s and is at %q", before, at())
		}
		_ = conn.Publish("beat", nil) // some are lost on the way
	}
}

// The certificate of a user's NATS may be of an authority that the system does not know: nats.ca
// names it, and so does the error without it.
func TestPrivateAuthority(t *testing.T) {
	c := newLoopbackCluster(t, 1)
	dir := filepath.Join(t.TempDir(), "keys")
	if _, err := keys.Make(dir, c, time.Hour); err != nil {
		t.Fatal(err)
	}
	own := filepath.Join(dir, c.Nodes[0].ID)
	pair, err := tls.LoadX509KeyPair(filepath.Join(own, "node.pem"), filepath.Join(own, "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	s, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: c.Nodes[0].NATS, MaxPayload: protocol.MaxMessage, NoSigs: true, NoLog: true,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{pair}}, TLSTimeout: 10,
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	c.NATS.URL = fmt.Sprintf("tls://127.0.0.1:%d", c.Nodes[0].NATS)
	if _, err := Dial(t.Context(), DialConfig{Cluster: c, Name: "worker-1", Log: zap.NewNop()}); err == nil ||
		!strings.Contains(err.Error(), "nats.ca") {
		t.Errorf("without the authority: %v", err)
	}
	c.NATS.CA = filepath.Join(own, "ca.pem")
	dial(t, DialConfig{Cluster: c, Name: "worker-1", Log: zap.NewNop()})
}
