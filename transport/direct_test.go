package transport_test

import (
	"context"
	"errors"
	"net"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/zap"

	"weir/config"
	"weir/internal/suite"
	. "weir/transport"
)

// startAnsweringNodes starts a cluster in which every node answers "ask.NODE" with the request.
func startAnsweringNodes(t *testing.T, c config.Cluster) (servers []*Server) {
	t.Helper()
	for _, n := range c.Nodes {
		servers = append(servers, startAnsweringNode(t, c, n.ID))
	}
	return servers
}

func startAnsweringNode(t *testing.T, c config.Cluster, id string) *Server {
	t.Helper()
	s := start(t, ServerConfig{Cluster: c, Node: id, Log: zap.NewNop()})
	conn := dial(t, DialConfig{Cluster: c, Name: id, Server: s, Log: zap.NewNop()})
	echo := func(m Message) { conn.Publish(m.Reply, m.Data) } //nolint:errcheck // the asker sees it
	if _, err := conn.Subscribe("ask."+id, "", echo); err != nil {
		t.Fatal(err)
	}
	return s
}

// requestOnce returns the answer to a request, or nil if it may have been lost. Its callers retry.
func requestOnce(t *testing.T, conn Conn, subject string, data []byte) []byte {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	answer, _ := conn.Request(ctx, subject, data) //nolint:errcheck // the answer is nil
	return answer
}

// awaitAnswer asks a node over the connection that choose returns until the node answers.
func awaitAnswer(t *testing.T, choose func(node string) Conn, node string, data []byte) (conn Conn) {
	t.Helper()
	suite.WaitFor(t, "an answer of "+node, func() bool {
		conn = choose(node)
		return conn != nil && slices.Equal(requestOnce(t, conn, "ask."+node, data), data)
	})
	return conn
}

func countRelayedBytes(servers []*Server) (bytes int64) {
	for _, s := range servers {
		bytes += s.RelayedBytes()
	}
	return bytes
}

// Direct connections bypass the routes, take one connection at each node, and return after a restart.
func TestDirectConnsBypassTheRoutes(t *testing.T) {
	c := newLoopbackCluster(t, 3)
	servers := startAnsweringNodes(t, c)
	worker, data := dial(t, DialConfig{Cluster: c, Name: "worker-1", Log: zap.NewNop()}).(Router), make([]byte, 100_000)
	for _, node := range worker.Nodes() {
		awaitAnswer(t, worker.DirectConn, node, data)
	}
	if relayed := countRelayedBytes(servers); len(worker.Nodes()) != 3 || relayed >= int64(len(data)) {
		t.Errorf("the routes have carried %d bytes for %v", relayed, worker.Nodes())
	}
	for i, s := range servers {
		open, err := s.NATS().Connz(&server.ConnzOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if n := len(slices.DeleteFunc(open.Conns, func(c *server.ConnInfo) bool { return c.Name != "worker-1" })); n != 1 {
			t.Errorf("the worker has %d connections to node %d", n, i+1)
		}
	}
	other := slices.IndexFunc(c.Nodes, func(n config.Node) bool { return n.ID != NATS(worker).ConnectedServerName() })
	id := c.Nodes[other].ID
	lost := worker.DirectConn(id)
	servers[other].Close()
	if _, err := lost.Request(t.Context(), "ask."+id, data); !errors.Is(err, ErrNoResponders) {
		t.Errorf("a request to a stopped node: %v", err)
	}
	startAnsweringNode(t, c, id)
	if awaitAnswer(t, worker.DirectConn, id, data) == lost {
		t.Error("a lost connection came back")
	}
}

// A worker that reaches one node gets the other nodes' answers over the routes.
func TestRoutesReplaceMissingDirectConns(t *testing.T) {
	c := newLoopbackCluster(t, 3)
	servers := startAnsweringNodes(t, c)
	seen := c
	seen.Nodes = slices.Clone(c.Nodes)
	seen.Nodes[1].NATS, seen.Nodes[2].NATS = c.Nodes[1].HTTP, c.Nodes[0].NATS // a closed port, and one forwarded to node-1
	worker := dial(t, DialConfig{Cluster: seen, Name: "worker-1", Log: zap.NewNop()}).(Router)
	data := make([]byte, 10_000)
	for range 20 {
		for _, node := range worker.Nodes() {
			if awaitAnswer(t, func(node string) Conn { return ConnTo(worker, node) }, node, data) != Conn(worker) {
				t.Fatalf("the worker has a direct connection to %s", node)
			}
		}
		time.Sleep(5 * time.Millisecond)
	}
	if relayed := countRelayedBytes(servers); relayed < 20*2*2*int64(len(data)) {
		t.Errorf("the routes have carried only %d bytes", relayed)
	}
}

func TestOwnNATSHasNoDirectConns(t *testing.T) {
	c := newLoopbackCluster(t, 3)
	startAnsweringNode(t, c, "node-1")
	c.NATS.URL = c.Nodes[0].NATSURL()
	worker := dial(t, DialConfig{Cluster: c, Name: "worker-1", Log: zap.NewNop()}).(Router)
	if len(worker.Nodes()) > 0 || worker.DirectConn("node-1") != nil {
		t.Errorf("direct connections to %v", worker.Nodes())
	}
}

// A write to a leader that has gone silent ends when the worker turns to the next leader.
func TestCloseOtherConnsInterruptsAWrite(t *testing.T) {
	DisableWriteTimeout(t) // only the interruption can end the write
	c := newLoopbackCluster(t, 2)
	startAnsweringNode(t, c, "node-1")
	worker := dial(t, DialConfig{Cluster: c, Name: "worker-1", Log: zap.NewNop()}).(Router)
	listener, err := net.Listen("tcp", c.Nodes[1].NATSURL()[len("nats://"):])
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() { // completes the handshake, and reads no more
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			conn.Write([]byte(`INFO {"server_name":"node-2","max_payload":1048576}` + "\r\nPONG\r\n")) //nolint:errcheck // the dial fails
			<-t.Context().Done()
		}
	}()
	var silent Conn
	suite.WaitFor(t, "a direct connection", func() bool {
		silent = worker.DirectConn("node-2")
		return silent != nil
	})
	written := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < 100 && err == nil; i++ { // more than the sockets can buffer
			err = silent.Publish("update", make([]byte, 256<<10))
		}
		written <- err
	}()
	suite.WaitFor(t, "a transmission", func() bool { return runtime.GOOS != "linux" || IsTransmitting(silent) })
	select {
	case err := <-written:
		t.Fatal("the writes have not blocked:", err)
	case <-time.After(200 * time.Millisecond): // lets the buffers fill; the test passes at any speed
	}
	worker.CloseOtherConns("node-1")
	suite.WaitFor(t, "the end of the writes", func() bool { return len(written) > 0 })
	if err := <-written; err != nil || IsTransmitting(silent) {
		t.Errorf("after the interruption: %v, transmitting: %v", err, IsTransmitting(silent))
	}
}
