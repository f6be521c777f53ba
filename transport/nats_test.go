package transport_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"go.uber.org/zap/zaptest/observer"

	"weir/config"
	"weir/internal/suite"
	"weir/protocol"
	. "weir/transport"
)

func init() {
	networks["NATS"] = func(t *testing.T, names ...string) []Conn {
		c := newLoopbackCluster(t, 1)
		start(t, ServerConfig{Cluster: c, Node: "node-1", Log: newWarningLogger(t)})
		var conns []Conn
		for _, name := range names {
			conns = append(conns, dial(t, DialConfig{Cluster: c, Name: name, Log: newWarningLogger(t)}))
		}
		return conns
	}
	networks["NATS in the process"] = func(t *testing.T, names ...string) []Conn {
		c := newLoopbackCluster(t, 1)
		s := start(t, ServerConfig{Cluster: c, Node: "node-1", Log: newWarningLogger(t)})
		var conns []Conn
		for _, name := range names {
			conns = append(conns, dial(t, DialConfig{Cluster: c, Name: name, Server: s, Log: newWarningLogger(t)}))
		}
		return conns
	}
}

// newLoopbackCluster is a cluster of n nodes on ports that are free.
func newLoopbackCluster(t testing.TB, n int) config.Cluster {
	t.Helper()
	c := config.Cluster{Run: "test"}
	for i := range n {
		node := config.Node{ID: fmt.Sprintf("node-%d", i+1), Host: "127.0.0.1"}
		for _, port := range []*int{&node.NATS, &node.Routes, &node.Raft, &node.HTTP} {
			*port = suite.ReservePort(t)
		}
		c.Nodes = append(c.Nodes, node)
	}
	return c
}

func newWarningLogger(t testing.TB) *zap.Logger {
	return zaptest.NewLogger(t, zaptest.Level(zap.WarnLevel))
}

func start(t testing.TB, cfg ServerConfig) *Server {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), suite.HangTimeout)
	defer cancel()
	s, err := StartServer(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func dial(t testing.TB, cfg DialConfig) Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), suite.HangTimeout)
	defer cancel()
	c, err := Dial(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// The leader's server dies: workers go to another, and the messages between those that are left go
// on.
func TestClusterLosesAServer(t *testing.T) {
	c := newLoopbackCluster(t, 3)
	var servers []*Server
	for _, n := range c.Nodes {
		servers = append(servers, start(t, ServerConfig{Cluster: c, Node: n.ID, Log: zap.NewNop()}))
	}
	answerer := dial(t, DialConfig{Cluster: c, Name: "node-2", Server: servers[1], Log: zap.NewNop()})
	//nolint:errcheck // the asker sees it
	_, err := answerer.Subscribe("hello.*", "", func(q Message) { answerer.Publish(q.Reply, []byte("hi")) })
	if err != nil {
		t.Fatal(err)
	}
	var workers []Conn
	var notes []<-chan Message
	for i := range 6 {
		w := dial(t, DialConfig{Cluster: c, Name: fmt.Sprintf("worker-%d", i), Log: zap.NewNop()})
		workers, notes = append(workers, w), append(notes, subscribeTo(t, w, "beat", ""))
	}
	awaitAllAnswers := func() {
		t.Helper()
		var asking sync.WaitGroup
		for i, w := range workers {
			asking.Go(func() {
				if !suite.PollUntil(func() bool { return string(requestOnce(t, w, fmt.Sprintf("hello.%d", i), nil)) == "hi" }) {
					t.Errorf("worker %d gets no answer", i)
				}
			})
		}
		asking.Wait()
	}
	awaitAllAnswers()
	begin := time.Now()
	servers[0].Close()
	awaitAllAnswers()
	t.Logf("all workers have an answer %v after a server began to close", time.Since(begin).Round(time.Millisecond))
	publish(t, answerer, "beat", "after")
	for i := range workers {
		for string(receive(t, notes[i]).Data) != "after" {
		}
	}
	again := start(t, ServerConfig{Cluster: c, Node: "node-1", Log: zap.NewNop()}) // it is welcome
	back := dial(t, DialConfig{Cluster: c, Name: "node-1", Server: again, Log: zap.NewNop()})
	ctx, cancel := context.WithTimeout(t.Context(), suite.HangTimeout)
	defer cancel()
	if answer, err := retryRequest(ctx, back, "hello.x", ""); err != nil || string(answer) != "hi" {
		t.Errorf("through the server that is back: %q, %v", answer, err)
	}
}

func TestConnectionComesBack(t *testing.T) {
	c := newLoopbackCluster(t, 1)
	server := start(t, ServerConfig{Cluster: c, Node: "node-1", Log: zap.NewNop()})
	core, logged := observer.New(zap.InfoLevel)
	conn := dial(t, DialConfig{Cluster: c, Name: "worker-1", Log: zap.New(core)})
	got := subscribeTo(t, conn, "s", "")
	server.Close()
	for range 3000 { // 12 MB, more than is kept for later
		if err := conn.Publish("elsewhere", make([]byte, 4096)); err != nil {
			t.Fatalf("a message may be lost, but says %v", err)
		}
	}
	start(t, ServerConfig{Cluster: c, Node: "node-1", Log: zap.NewNop()})
	suite.WaitFor(t, "a message over the restored connection", func() bool {
		publish(t, conn, "s", "again")
		return len(got) > 0
	})
	for _, event := range []string{"disconnected", "connected again"} {
		suite.WaitFor(t, event, func() bool { return logged.FilterMessage(event).Len() > 0 }) // another goroutine logs it
		if n := logged.FilterMessage(event).Len(); n != 1 {
			t.Errorf("%q was logged %d times, want once", event, n)
		}
	}
}

// To subscribe in the moment in which a connection is lost is no error: it comes back.
func TestSubscribeWhileDisconnected_Long(t *testing.T) {
	suite.Long(t)
	c := newLoopbackCluster(t, 2)
	for _, n := range c.Nodes {
		start(t, ServerConfig{Cluster: c, Node: n.ID, Log: zap.NewNop()})
	}
	conn := dial(t, DialConfig{Cluster: c, Name: "worker-1", Log: zap.NewNop()})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for range 500 {
			conn.SwitchServer()
			time.Sleep(time.Millisecond)
		}
	}()
	for {
		select {
		case <-ended:
			return
		default:
		}
		s, err := conn.Subscribe("news", "", func(Message) {})
		if err != nil {
			t.Error(err)
			<-ended
			return
		}
		s.Close() //nolint:errcheck // the connection may be lost now
	}
}

// The leader is found though the first server has no route to it.
func TestAwaitElsewhere(t *testing.T) {
	t.Parallel()
	c := newLoopbackCluster(t, 2)
	first, leader := c, c
	first.Nodes, leader.Nodes = c.Nodes[:1], c.Nodes[1:]
	start(t, ServerConfig{Cluster: first, Node: "node-1", Log: zap.NewNop()})
	conn := dial(t, DialConfig{Cluster: c, Name: "operator", Log: zap.NewNop()})
	start(t, ServerConfig{Cluster: leader, Node: "node-2", Log: zap.NewNop()})
	beats, subjects := dial(t, DialConfig{Cluster: leader, Name: "node-2", Log: zap.NewNop()}), NewSubjects("run")
	ctx, cancel := context.WithTimeout(t.Context(), suite.HangTimeout)
	var beating sync.WaitGroup
	beating.Go(func() {
		for ctx.Err() == nil {
			if err := beats.Publish(subjects.Beat(), protocol.Encode(protocol.Beat{Node: "node-2"})); err != nil {
				t.Error(err)
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
	if b, err := subjects.AwaitHeartbeat(ctx, conn); err != nil || b.Node != "node-2" {
		t.Errorf("%+v, %v", b, err)
	}
	cancel()
	beating.Wait()
}

// A server that falls silent, as one behind a cut cable, is left after some seconds for another.
func TestServerFallsSilent_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := newLoopbackCluster(t, 2)
	core, logged := observer.New(zap.InfoLevel)
	start(t, ServerConfig{Cluster: c, Node: "node-1", Log: zap.NewNop()})
	seen := c
	seen.Nodes = slices.Clone(c.Nodes)
	silence := startBlackholeProxy(t, c.Nodes[0].NATS, &seen.Nodes[0].NATS)
	conn := dial(t, DialConfig{Cluster: seen, Name: "worker-1", Log: zap.New(core)})
	got := subscribeTo(t, conn, "s", "")
	start(t, ServerConfig{Cluster: c, Node: "node-2", Log: zap.NewNop()})
	close(silence)
	for deadline := time.Now().Add(suite.HangTimeout); len(got) == 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the connection holds on to a silent server: %v", logged.All())
		}
		publish(t, conn, "s", "heard")
	}
	if n := logged.FilterMessage("connected again").Len(); n == 0 {
		t.Error("the server was not silent")
	}
}

// startBlackholeProxy forwards what comes to a new port of this machine, until silence is closed; then it
// forwards nothing more and hangs nothing up.
func startBlackholeProxy(t *testing.T, to int, port *int) (silence chan struct{}) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	*port = l.Addr().(*net.TCPAddr).Port
	silence = make(chan struct{})
	var copying sync.WaitGroup
	end := make(chan struct{})
	forward := func(from, to net.Conn) {
		copying.Go(func() {
			buf := make([]byte, 32<<10)
			for {
				n, err := from.Read(buf)
				select {
				case <-silence:
					<-end
				default:
				}
				if err != nil {
					break
				}
				to.Write(buf[:n]) //nolint:errcheck // the reader of the other direction sees it
			}
			from.Close()
			to.Close()
		})
	}
	copying.Go(func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", to))
			if err != nil {
				in.Close()
				continue
			}
			forward(in, out)
			forward(out, in)
		}
	})
	t.Cleanup(func() {
		l.Close()
		close(end)
		copying.Wait()
	})
	return silence
}

func TestPortInUse(t *testing.T) {
	for _, which := range []string{"nats", "routes"} {
		c := newLoopbackCluster(t, 1)
		port := c.Nodes[0].NATS
		if which == "routes" {
			port = c.Nodes[0].Routes
		}
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			t.Fatal(err)
		}
		_, err = StartServer(t.Context(), ServerConfig{Cluster: c, Node: "node-1", Log: zap.NewNop()})
		l.Close()
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf(":%d: bind: address already in use", port)) {
			t.Errorf("%s: got %v, want an error that says that port %d is in use", which, err, port)
		}
	}
}

// 16 clients send a window each at once, to a subscriber that is slow at first.
func TestBurst(t *testing.T) {
	c := newLoopbackCluster(t, 1)
	s := start(t, ServerConfig{Cluster: c, Node: "node-1", Log: zap.NewNop()})
	leader := dial(t, DialConfig{Cluster: c, Name: "node-1", Server: s, Log: zap.NewNop()})
	const clients, size = 16, 256 << 10
	got := make(chan bool, clients*protocol.MaxInFlight)
	release := make(chan bool)
	_, err := leader.Subscribe("update.*", "", func(m Message) {
		<-release
		got <- len(m.Data) == size
	})
	if err != nil {
		t.Fatal(err)
	}
	var sending sync.WaitGroup
	for i := range clients {
		w := dial(t, DialConfig{Cluster: c, Name: fmt.Sprintf("worker-%d", i), Log: zap.NewNop()})
		sending.Go(func() {
			frame := bytes.Repeat([]byte{byte(i)}, size)
			for range protocol.MaxInFlight {
				if err := w.Publish(fmt.Sprintf("update.%d", i), frame); err != nil {
					t.Error(err)
				}
			}
		})
	}
	sending.Wait()
	close(release)
	for i := range clients * protocol.MaxInFlight {
		select {
		case whole := <-got:
			if !whole {
				t.Fatal("a message was cut")
			}
		case <-time.After(suite.HangTimeout):
			t.Fatalf("%d of %d messages came", i, clients*protocol.MaxInFlight)
		}
	}
}

func TestDialGivesUpWithItsContext(t *testing.T) {
	c := newLoopbackCluster(t, 1)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err := Dial(ctx, DialConfig{Cluster: c, Name: "worker-1", Log: zap.NewNop()})
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), c.NATSURLs()[0]) {
		t.Errorf("got %v, want the context's error and where nobody was", err)
	}
}

// BenchmarkPublish sends messages from a worker to a node, through the node's server.
func BenchmarkPublish(b *testing.B) {
	for _, size := range []int{4 << 10, 256 << 10} {
		for _, secure := range []string{"plain", "TLS"} {
			b.Run(fmt.Sprintf("%dKiB/%s", size>>10, secure), func(b *testing.B) {
				c, folder := newClusterWithKeys(b, 1)
				node, worker := folder("node-1"), folder("alice")
				if secure == "plain" {
					node, worker = nil, nil
				}
				s := start(b, ServerConfig{Cluster: c, Node: "node-1", Keys: node, Log: zap.NewNop()})
				from := dial(b, DialConfig{Cluster: c, Name: "alice", Keys: worker, Log: zap.NewNop()})
				to := dial(b, DialConfig{Cluster: c, Name: "node-1", Keys: node, Server: s, Log: zap.NewNop()})
				benchmarkPublish(b, from, to, NewSubjects(c.Run).WithRun("id").WithSender("w").Update(0, "p"), size)
			})
		}
	}
}

func benchmarkPublish(b *testing.B, from, to Conn, subject string, size int) {
	room := make(chan bool, 32<<20/size) // bytes on their way, far below what a subscriber may fall behind
	if _, err := to.Subscribe(subject, "", func(Message) { <-room }); err != nil {
		b.Fatal(err)
	}
	data := make([]byte, size)
	b.SetBytes(int64(size))
	for b.Loop() {
		room <- true
		if err := from.Publish(subject, data); err != nil {
			b.Fatal(err)
		}
	}
	for len(room) > 0 {
		time.Sleep(50 * time.Microsecond)
	}
}
