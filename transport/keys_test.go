package transport_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"weir/config"
	"weir/internal/suite"
	"weir/keys"
	. "weir/transport"
)

// newClusterWithKeys is a cluster of n nodes and two workers with keys, and what it connects with.
func newClusterWithKeys(t testing.TB, n int) (config.Cluster, func(name string) *keys.Folder) {
	t.Helper()
	c := newLoopbackCluster(t, n)
	for name, clients := range map[string]string{"alice": "0-2", "bob": "3"} {
		w := config.Worker{ID: name}
		if err := w.Clients.UnmarshalText([]byte(clients)); err != nil {
			t.Fatal(err)
		}
		c.Workers = append(c.Workers, w)
	}
	dir := filepath.Join(t.TempDir(), "keys")
	if _, err := keys.Make(dir, c, time.Hour); err != nil {
		t.Fatal(err)
	}
	return c, func(name string) *keys.Folder {
		f, err := keys.Load(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
}

// The whole of who may say what to whom, through two nodes: what somebody may not publish reaches
// nobody.
func TestRights(t *testing.T) {
	c, folder := newClusterWithKeys(t, 2)
	conns := make(map[string]Conn)
	logs := make(map[string]*observer.ObservedLogs)
	servers := make(map[string]*Server)
	for _, n := range c.Nodes {
		servers[n.ID] = start(t, ServerConfig{Cluster: c, Node: n.ID, Keys: folder(n.ID), Log: zap.NewNop()})
	}
	for _, name := range []string{"node-1", "node-2", "alice", "bob", "operator"} {
		core, logged := observer.New(zap.InfoLevel)
		logs[name] = logged
		conns[name] = dial(t, DialConfig{Cluster: c, Name: name, Keys: folder(name), Server: servers[name], Log: zap.New(core)})
	}
	s := NewSubjects(c.Run).WithRun("id")
	alice, bob, operator := s.WithSender("alice"), s.WithSender("bob"), s.WithSender("operator")
	for _, test := range []struct {
		who, subject string
		may          bool
	}{
		{"alice", alice.Update(0, "p"), true},
		{"alice", alice.Update(2, "p"), true},
		{"alice", alice.Update(3, "p"), false}, // bob's
		{"alice", bob.Update(0, "p"), false},
		{"alice", alice.Hello(), true},
		{"alice", bob.Hello(), false},
		{"alice", alice.Fetch(), true},
		{"alice", bob.Fetch(), false},
		{"alice", alice.FetchFrom("node-1"), true},
		{"alice", bob.FetchFrom("node-1"), false},
		{"alice", s.Worker("bob", "p"), false},
		{"alice", s.Beat(), false},
		{"alice", alice.Control(), false},
		{"alice", "weir.other.update.0", false},
		{"bob", bob.Update(3, "p"), true},
		{"bob", bob.Update(0, "p"), false},
		{"operator", operator.Control(), true},
		{"operator", operator.Update(0, "p"), false},
		{"operator", s.Beat(), false},
		{"node-2", s.Beat(), true},
		{"node-2", s.Worker("bob", "p"), true},
		{"node-2", alice.Update(0, "p"), false},
		{"node-2", alice.Hello(), false},
		{"node-2", operator.Control(), false},
		{"node-2", "weir.other.beat", false},
	} {
		t.Run(test.who+" "+test.subject, func(t *testing.T) {
			if strings.Contains(test.subject, "other") { // no node subscribes to it: the log must tell
				publish(t, conns[test.who], test.subject, "")
				awaitWarning(t, logs[test.who], publication, test.subject)
				return
			}
			got := make(chan Message, 100)
			hears := "node-1"
			if test.subject == s.Worker("bob", "p") {
				hears = "bob"
			}
			sub, err := conns[hears].Subscribe(test.subject, "", func(m Message) { got <- m })
			if err != nil {
				t.Fatal(err)
			}
			defer sub.Close()
			if !test.may {
				publish(t, conns[test.who], test.subject, "")
				awaitWarning(t, logs[test.who], publication, test.subject)
				if len(got) > 0 {
					t.Error("it arrived all the same")
				}
				return
			}
			for deadline := time.Now().Add(suite.HangTimeout); len(got) == 0; time.Sleep(time.Millisecond) {
				publish(t, conns[test.who], test.subject, "")
				if time.Now().After(deadline) {
					t.Fatal("it did not arrive")
				}
			}
		})
	}
	for _, test := range []struct {
		who, subject string
		may          bool
	}{
		{"alice", s.Worker("alice", "p"), true},
		{"alice", s.Beat(), true},
		{"alice", s.Worker("bob", "p"), false},
		{"alice", s.Updates(), false},
		{"alice", "weir.test.>", false},
		{"alice", "_INBOX.bob.>", false},
		{"alice", "_INBOX.>", false},
		{"alice", ">", false},
		{"operator", s.Beat(), true},
		{"operator", s.Worker("bob", "p"), false},
		{"operator", s.Control(), false},
	} {
		t.Run(test.who+" listens to "+test.subject, func(t *testing.T) {
			sub, err := conns[test.who].Subscribe(test.subject, "", func(Message) {})
			if err != nil {
				t.Fatal(err)
			}
			defer sub.Close()
			if test.may {
				if n := countWarnings(logs[test.who], subscription, test.subject); n != 0 {
					t.Errorf("it is forbidden")
				}
				return
			}
			awaitWarning(t, logs[test.who], subscription, test.subject)
		})
	}
	// Questions are answered across nodes.
	node := conns["node-1"]
	answer := func(q Message) { node.Publish(q.Reply, []byte("yes")) } //nolint:errcheck // the asker sees it
	for _, subject := range []string{s.Hello(), s.Control(), s.Fetch()} {
		if _, err := node.Subscribe(subject, "", answer); err != nil {
			t.Fatal(err)
		}
	}
	for who, subject := range map[string]string{"alice": alice.Hello(), "bob": bob.Fetch(), "operator": operator.Control()} {
		ctx, cancel := context.WithTimeout(t.Context(), suite.HangTimeout)
		if got, err := retryRequest(ctx, conns[who], subject, ""); err != nil || string(got) != "yes" {
			t.Errorf("%s asks on %s: %q, %v", who, subject, got, err)
		}
		cancel()
	}
}

// What may be forbidden, in the server's words.
const (
	publication  = "publish to "
	subscription = "subscription to "
)

// countWarnings counts what a log says about a subject that is forbidden.
func countWarnings(logged *observer.ObservedLogs, what, subject string) int {
	return logged.Filter(func(e observer.LoggedEntry) bool {
		text, _ := e.ContextMap()["error"].(string)
		return strings.Contains(strings.ToLower(text), what+`"`+strings.ToLower(subject)+`"`)
	}).Len()
}

func awaitWarning(t *testing.T, logged *observer.ObservedLogs, what, subject string) {
	t.Helper()
	for deadline := time.Now().Add(suite.HangTimeout); countWarnings(logged, what, subject) == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("nobody says that %s is forbidden: %v", subject, logged.All())
		}
	}
}

// Who has no key, another run's key, or another run's authority does not get in.
func TestStrangers(t *testing.T) {
	c, folder := newClusterWithKeys(t, 1)
	start(t, ServerConfig{Cluster: c, Node: "node-1", Keys: folder("node-1"), Log: zap.NewNop()})
	other, others := newClusterWithKeys(t, 1)

	for _, test := range []struct {
		name string
		as   string
		keys *keys.Folder
		want string
	}{
		{"without keys", "alice", nil, "--keys"},
		{"keys of another run", "alice", others("alice"), "not signed by this run's authority"},
		{"keys of another worker", "alice", folder("bob"), "alice was given the keys of worker bob"},
		{"an unknown nkey", "operator", impostor(t, folder("operator"), others("operator")), "not among the users"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), suite.HangTimeout)
		conn, err := Dial(ctx, DialConfig{Cluster: c, Name: test.as, Keys: test.keys, Log: zap.NewNop()})
		cancel()
		if err == nil {
			conn.Close()
			t.Errorf("%s: connected", test.name)
		} else if errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), test.want) ||
			errors.Is(err, ErrNoKeys) != (test.keys == nil) {
			t.Errorf("%s: got %v, want %s", test.name, err, test.want)
		}
	}
	if _, err := StartServer(t.Context(),
		ServerConfig{Cluster: other, Node: "node-1", Keys: others("alice"), Log: zap.NewNop()}); err == nil ||
		!strings.Contains(err.Error(), "node node-1 was given the keys of worker alice") {
		t.Errorf("a worker's keys for a node: got %v", err)
	}
}

// A worker that is started while it is banned logs that, and connects when the ban ends.
func TestABannedWorkerRetries(t *testing.T) {
	c, folder := newClusterWithKeys(t, 1)
	s := start(t, ServerConfig{Cluster: c, Node: "node-1", Keys: folder("node-1"), Log: zap.NewNop()})
	s.Ban("alice", suite.HangTimeout)
	core, logged := observer.New(zap.WarnLevel)
	go func() {
		suite.PollUntil(func() bool { return logged.FilterMessageSnippet("temporarily banned").Len() > 0 })
		s.Ban("alice", 100*time.Millisecond) // replaces the long ban
	}()
	conn, err := Dial(t.Context(), DialConfig{Cluster: c, Name: "alice", Keys: folder("alice"), Log: zap.New(core)})
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	if logged.FilterMessageSnippet("temporarily banned").Len() != 1 {
		t.Errorf("the worker logged %v", logged.All())
	}
}

// impostor trusts the authority of one folder and has the nkey of another.
func impostor(t *testing.T, trusts, has *keys.Folder) *keys.Folder {
	t.Helper()
	f := *trusts
	f.Seed = has.Seed
	return &f
}

// A server with a certificate of another authority, or a plain TCP connection, does not become part
// of the cluster.
func TestStrangeServer(t *testing.T) {
	c, folder := newClusterWithKeys(t, 2)
	core, logged := observer.New(zap.WarnLevel)
	s := start(t, ServerConfig{Cluster: c, Node: "node-1", Keys: folder("node-1"), Log: zap.New(core)})
	_, others := newClusterWithKeys(t, 2)
	stranger := start(t, ServerConfig{Cluster: c, Node: "node-2", Keys: others("node-2"), Log: zap.NewNop()})
	suite.WaitFor(t, "a warning about the certificate", func() bool { return logged.FilterMessageSnippet("TLS").Len() > 0 })
	if n := s.NATS().NumRoutes(); n != 0 {
		t.Errorf("%d routes to the stranger", n)
	}
	stranger.Close()
	start(t, ServerConfig{Cluster: c, Node: "node-2", Keys: folder("node-2"), Log: zap.NewNop()})
	suite.WaitFor(t, "a route to the server with the right keys", func() bool { return s.NATS().NumRoutes() > 0 })
	// A worker has no certificate, so the routes are closed to it.
	conn, err := tls.Dial("tcp", c.Nodes[0].RoutesAddr(), folder("alice").ClientTLS())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "certificate required") {
		t.Errorf("a worker at the routes: got %v, want that it needs a certificate", err)
	}
}

// Who is taken off the list of users is cut off while the server runs, and does not come back; the
// others notice nothing.
func TestRevoked_Long(t *testing.T) {
	suite.Long(t)
	c, folder := newClusterWithKeys(t, 2)
	first := folder("node-1")
	s := start(t, ServerConfig{Cluster: c, Node: "node-1", Keys: first, Log: zap.NewNop()})
	start(t, ServerConfig{Cluster: c, Node: "node-2", Keys: folder("node-2"), Log: zap.NewNop()})
	node := dial(t, DialConfig{Cluster: c, Name: "node-1", Keys: first, Server: s, Log: zap.NewNop()})
	c.Nodes = c.Nodes[:1] // by which nobody connects to the other
	alice := dial(t, DialConfig{Cluster: c, Name: "alice", Keys: folder("alice"), Log: zap.NewNop()})
	dial(t, DialConfig{Cluster: c, Name: "bob", Keys: folder("bob"), Log: zap.NewNop()})
	suite.WaitFor(t, "routes between the nodes", func() bool { return s.NATS().NumRoutes() > 0 })

	beat := NewSubjects(c.Run).Beat()
	heard := subscribeTo(t, alice, beat, "")
	c.Workers = slices.DeleteFunc(c.Workers, func(w config.Worker) bool { return w.ID == "bob" })
	if _, err := keys.Add(filepath.Dir(filepath.Dir(first.Seed)), c, time.Hour, nil); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	admitted := make(chan error, 1)
	go first.Users.Watch(ctx, func(err error) { admitted <- errors.Join(err, s.ReloadUsers()) })
	if err := <-admitted; err != nil {
		t.Fatal(err)
	}
	suite.WaitFor(t, "the end of the routes", func() bool { return s.NATS().NumRoutes() == 0 })
	// he may go to node-2, which is no longer of this run
	suite.WaitFor(t, "the end of bob's connection", func() bool { return s.NATS().NumClients() == 2 })
	if conn, err := Dial(ctx, DialConfig{Cluster: c, Name: "bob", Keys: folder("bob"), Log: zap.NewNop()}); err == nil {
		conn.Close()
		t.Error("bob connects again")
	}
	publish(t, node, beat, "still here")
	receive(t, heard)
	if n := NATS(alice).Reconnects + NATS(node).Reconnects; n > 0 {
		t.Errorf("the others had to connect again %d times", n)
	}
}

// A worker whose key is renewed while it runs says what to do.
func TestRenewedUnderAWorker(t *testing.T) {
	c, folder := newClusterWithKeys(t, 1)
	node := folder("node-1")
	s := start(t, ServerConfig{Cluster: c, Node: "node-1", Keys: node, Log: zap.NewNop()})
	core, warnings := observer.New(zap.WarnLevel)
	dial(t, DialConfig{Cluster: c, Name: "bob", Keys: folder("bob"), Log: zap.New(core)})
	if _, err := keys.Add(filepath.Dir(filepath.Dir(node.Seed)), c, time.Hour, []string{"bob"}); err != nil {
		t.Fatal(err)
	}
	go node.Users.Watch(t.Context(), func(error) { _ = s.ReloadUsers() })
	suite.WaitFor(t, "a warning", func() bool { return warnings.FilterMessageSnippet("renewed or revoked").Len() > 0 })
}

// Raft's connections are mutual too.
func TestPeers(t *testing.T) {
	_, folder := newClusterWithKeys(t, 2)
	_, others := newClusterWithKeys(t, 1)
	l, err := tls.Listen("tcp", "127.0.0.1:0", folder("node-1").PeerTLS())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	shake := func(as *tls.Config) (client, server error) {
		accepted := make(chan error, 1)
		go func() {
			conn, err := l.Accept()
			if err == nil {
				err = conn.(*tls.Conn).HandshakeContext(t.Context())
				conn.Close()
			}
			accepted <- err
		}()
		raw, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		as = as.Clone()
		as.ServerName = "127.0.0.1"
		client = tls.Client(raw, as).HandshakeContext(t.Context())
		return client, <-accepted
	}
	if client, server := shake(folder("node-2").PeerTLS()); client != nil || server != nil {
		t.Errorf("two nodes: %v, %v", client, server)
	}
	if _, server := shake(folder("alice").ClientTLS()); server == nil {
		t.Error("a worker, which has no certificate, is let in")
	}
	if client, _ := shake(others("node-1").PeerTLS()); client == nil {
		t.Error("a node of another run trusts this one")
	}
	stranger := others("node-1").PeerTLS()
	stranger.InsecureSkipVerify = true
	if _, server := shake(stranger); server == nil {
		t.Error("a node of another run is let in")
	}
}

// An existing NATS, with an nkey in a file.
func TestExistingNATS(t *testing.T) {
	c, folder := newClusterWithKeys(t, 1)
	alice := folder("alice")
	opts := &server.Options{Host: "127.0.0.1", Port: -1, NoSigs: true, NoLog: true, Nkeys: []*server.NkeyUser{{Nkey: alice.Key}}}
	s, err := server.NewServer(opts)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	defer func() {
		s.Shutdown()
		s.WaitForShutdown()
	}()
	if !s.ReadyForConnections(suite.HangTimeout) {
		t.Fatal("not ready")
	}
	c.NATS = config.ExistingNATS{URL: s.ClientURL(), Credentials: alice.Seed}
	conn := dial(t, DialConfig{Cluster: c, Name: "node-1", Log: zap.NewNop()})
	got := subscribeTo(t, conn, "s", "")
	publish(t, conn, "s", "hello")
	receive(t, got)

	c.NATS.Credentials = ""
	if _, err := Dial(t.Context(), DialConfig{Cluster: c, Name: "node-1", Log: zap.NewNop()}); !errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("without credentials: got %v", err)
	}
	c.NATS.Credentials = filepath.Join(t.TempDir(), "none")
	if _, err := Dial(t.Context(), DialConfig{Cluster: c, Name: "node-1", Log: zap.NewNop()}); err == nil ||
		!strings.Contains(err.Error(), c.NATS.Credentials) {
		t.Errorf("without the file: got %v", err)
	}
}
