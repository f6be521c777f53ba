package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"weir/config"
	"weir/internal/suite"
	"weir/keys"
	"weir/transport"
)

var update = flag.Bool("update", false, "write testdata/security/refused-access.txt anew")

// gates are the ports of a node that runs, and who tries them.
type gates struct {
	*machines
	node config.Node
	rows []refusal
}

// refusal is a row of the table: what someone may not do, for one reason.
type refusal struct {
	who, does, told string
	to              []string
}

func (r refusal) String() string {
	return strings.ReplaceAll(fmt.Sprintf("| %s | %s %s | %s |", r.who, r.does, strings.Join(r.to, ", "), r.told), "|  ", "| ")
}

// tries adds to the table: whoever this is must have been refused, with a reason.
func (g *gates) tries(who, what string, refused error) {
	g.t.Helper()
	if refused == nil {
		g.t.Errorf("%s: %s: nobody refuses it", who, what)
		return
	}
	said := refused.Error()
	for _, before := range []string{"tls: ", "nats: "} {
		if i := strings.LastIndex(said, before); i >= 0 {
			said = said[i+len(before):]
		}
	}
	said, _, _ = strings.Cut(strings.ToLower(said), ":")
	if errors.Is(refused, io.EOF) {
		said = "the connection ends"
	}
	does, to, subject := strings.Cut(what, " `")
	if subject {
		to = "`" + to
	} else {
		does, to = "", what
	}
	i := slices.IndexFunc(g.rows, func(r refusal) bool { return r.who == who && r.does == does && r.told == said })
	if i < 0 {
		i, g.rows = len(g.rows), append(g.rows, refusal{who: who, does: does, told: said})
	}
	g.rows[i].to = append(g.rows[i].to, to)
}

// raw connects by TLS alone. Whether a certificate is taken shows in the first answer.
func raw(addr string, t *tls.Config) error {
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: suite.HangTimeout}, "tcp", addr, t)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(suite.HangTimeout))
	if _, err := conn.Read(make([]byte, 1)); err != nil && strings.Contains(err.Error(), "tls: ") {
		return err
	}
	return nil // it was listened to
}

// web asks for the run's status.
func (g *gates) web(t *tls.Config, token string) error {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: t}, Timeout: suite.HangTimeout}
	defer client.CloseIdleConnections()
	r, err := http.NewRequest(http.MethodGet, "https://"+g.node.HTTPAddr()+"/status.json", nil)
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+token)
	answer, err := client.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return errors.New(answer.Status)
	}
	return nil
}

// wire connects to NATS, with the key whose seed is in a file.
func (g *gates) wire(t *tls.Config, seed string) (*nats.Conn, error) {
	options := []nats.Option{
		nats.Timeout(suite.HangTimeout), nats.Secure(t), nats.IgnoreDiscoveredServers(), nats.NoReconnect(),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
	}
	if seed != "" {
		proof, err := nats.NkeyOptionFromSeed(seed)
		if err != nil {
			return nil, err
		}
		options = append(options, proof)
	}
	return nats.Connect(g.node.NATSURL(), options...)
}

func (g *gates) wired(t *tls.Config, seed string) error {
	conn, err := g.wire(t, seed)
	if err == nil {
		conn.Close()
	}
	return err
}

// plain speaks to NATS without TLS.
func (g *gates) plain() error {
	conn, err := net.DialTimeout("tcp", strings.TrimPrefix(g.node.NATSURL(), "nats://"), suite.HangTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(suite.HangTimeout))
	if _, err := conn.Write([]byte("CONNECT {}\r\nPING\r\n")); err != nil {
		return err
	}
	answer, err := io.ReadAll(conn)
	switch {
	case strings.Contains(string(answer), "PONG\r\n"): // without the line end, it could be part of a random key in the greeting
		return nil
	case err == nil || errors.Is(err, syscall.ECONNRESET):
		return io.EOF
	}
	return err
}

// said is what the server has against what a connection did last.
func said(conn *nats.Conn, did error) error {
	if did != nil {
		return did
	}
	if err := conn.FlushTimeout(suite.HangTimeout); err != nil {
		return err
	}
	return conn.LastError()
}

// Who is refused, where, and what they are told: by nodes that run, to those who have no keys,
// another run's, too few rights, or keys that were revoked meanwhile. A file in testdata has the
// table; go test ./cli -run Strangers -update writes it.
func TestStrangers_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	g := &gates{machines: newMachines(t)}
	c := g.cluster
	made := func(dir string, c config.Cluster) func(name string) *keys.Folder {
		if _, err := keys.Make(g.path(dir), c, time.Hour); err != nil {
			t.Fatal(err)
		}
		return func(name string) *keys.Folder {
			f, err := keys.Load(g.path(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			return f
		}
	}
	ours, others := made("keys", c), made("others", c)
	g.keys, g.node = ours("operator"), c.Nodes[0]
	g.start("node-1", "node-2", "node-3", "worker-1", "worker-2")
	g.awaitVersions(5)

	g.strangers(ours("worker-1"))
	g.foreigners(others)
	g.insiders(ours)
	g.revoked(ours)
	g.private("node-1", "worker-1")
	g.document()
}

func (g *gates) strangers(worker *keys.Folder) {
	trusting := worker.ClientTLS() // anybody may have the authority's certificate
	g.tries("nobody", "NATS without TLS", g.plain())
	g.tries("nobody", "NATS", g.wired(trusting, ""))
	g.tries("nobody", "raft", raw(g.node.RaftAddr(), trusting))
	g.tries("nobody", "NATS routes", raw(g.node.RoutesAddr(), trusting))
	g.tries("nobody", "HTTP", g.web(trusting, ""))
	old := trusting.Clone()
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	g.tries("a worker with TLS 1.2", "NATS", g.wired(old, worker.Seed))
	for _, port := range []struct{ name, addr string }{
		{"raft", g.node.RaftAddr()},
		{"NATS routes", g.node.RoutesAddr()},
		{"HTTP", g.node.HTTPAddr()},
	} {
		g.tries("anybody with TLS 1.2", port.name, raw(port.addr, old))
	}
}

func (g *gates) foreigners(others func(string) *keys.Folder) {
	node := others("node-1").PeerTLS()
	node.InsecureSkipVerify, node.VerifyConnection = true, nil //nolint:gosec // a stranger does not mind whom it reaches
	g.tries("another run's worker", "NATS", g.wired(node, others("worker-1").Seed))
	g.tries("another run's node", "NATS", g.wired(node, others("node-1").Seed))
	g.tries("another run's node", "raft", raw(g.node.RaftAddr(), node))
	g.tries("another run's node", "NATS routes", raw(g.node.RoutesAddr(), node))
	g.tries("another run's node", "HTTP", raw(g.node.HTTPAddr(), node))
	node.Certificates = nil
	g.tries("another run's operator", "HTTP", g.web(node, others("operator").Token))
}

// insiders have good keys, and want more than these allow.
func (g *gates) insiders(ours func(string) *keys.Folder) {
	worker, operator := ours("worker-1"), ours("operator")
	g.tries("a worker", "raft", raw(g.node.RaftAddr(), worker.ClientTLS()))
	g.tries("a worker", "NATS routes", raw(g.node.RoutesAddr(), worker.ClientTLS()))
	g.tries("a worker", "HTTP", g.web(worker.ClientTLS(), ""))
	run := transport.NewSubjects("run").WithRun("ID")
	for _, who := range []struct {
		name                  string
		folder                *keys.Folder
		subscribes, publishes []string
	}{
		{
			"a worker", worker,
			[]string{
				">", "*", "weir.>", "weir.*.*.update.*.*", "_INBOX.>", "$SYS.>", run.Worker("worker-2", "p"),
				run.Updates(), run.Hello(),
			},
			[]string{
				"$SYS.REQ.SERVER.PING", run.WithSender("worker-1").Update(3, "p"), run.WithSender("worker-2").Hello(),
				run.WithSender("worker-1").Control(),
				run.Beat(), "_INBOX.worker-2.x",
			},
		},
		{
			"the operator", operator,
			[]string{">", "$SYS.>", run.Updates()},
			[]string{"$SYS.REQ.SERVER.PING", run.WithSender("operator").Update(0, "p"), run.Beat()},
		},
	} {
		connect := func() *nats.Conn {
			conn, err := g.wire(who.folder.ClientTLS(), who.folder.Seed)
			if err != nil {
				g.t.Fatal(err)
			}
			return conn
		}
		good := connect()
		if _, err := good.SubscribeSync(run.Beat()); said(good, err) != nil {
			g.t.Errorf("%s may not hear the beat: %v", who.name, good.LastError())
		}
		good.Close()
		for _, subject := range who.subscribes {
			conn := connect()
			_, err := conn.SubscribeSync(subject)
			g.tries(who.name, "subscribes to `"+subject+"`", said(conn, err))
			conn.Close()
		}
		for _, subject := range who.publishes {
			conn := connect()
			g.tries(who.name, "publishes on `"+subject+"`", said(conn, conn.Publish(subject, nil)))
			conn.Close()
		}
	}
}

// revoked were let in before they were taken off the list of users, while the nodes ran.
func (g *gates) revoked(ours func(string) *keys.Folder) {
	worker, node, operator := ours("worker-2"), ours("node-3"), ours("operator")
	conn, err := g.wire(worker.ClientTLS(), worker.Seed)
	if err != nil {
		g.t.Fatal(err)
	}
	defer conn.Close()
	if err := g.web(node.ClientTLS(), ""); err != nil {
		g.t.Errorf("a node that is listed: %v", err)
	}
	c := g.cluster
	c.Nodes, c.Workers = c.Nodes[:2], c.Workers[:1]
	if _, err := keys.Add(g.path("keys"), c, time.Hour, nil); err != nil {
		g.t.Fatal(err)
	}
	g.await("the end of a revoked worker's connection", conn.IsClosed)
	g.keys = ours("operator") // whose old token node-3 may have seen
	g.tries("a revoked worker", "was connected to NATS", io.EOF)
	g.tries("a revoked worker", "NATS", g.wired(worker.ClientTLS(), worker.Seed))
	g.tries("a revoked node", "NATS", g.wired(node.ClientTLS(), node.Seed))
	g.tries("a revoked node", "raft", raw(g.node.RaftAddr(), node.ClientTLS()))
	g.tries("a revoked node", "NATS routes", raw(g.node.RoutesAddr(), node.ClientTLS()))
	g.tries("a revoked node", "HTTP", g.web(node.ClientTLS(), ""))
	g.tries("whoever has the operator's token from before a node left", "HTTP", g.web(worker.ClientTLS(), operator.Token))
	g.cutOff(operator)
}

// cutOff waits until node-3 hears nothing more of the log that it had been sent until then, while
// the others continue.
func (g *gates) cutOff(before *keys.Folder) {
	at := func() uint64 {
		now := g.keys
		g.keys = before // node-3 has the old list
		asker := g.newStatusClient(g.cluster.Nodes[2])
		g.keys = now
		defer asker.Close()
		ctx, cancel := context.WithTimeout(g.t.Context(), suite.HangTimeout)
		defer cancel()
		s, err := asker.Status(ctx)
		if err != nil {
			g.t.Fatal(err)
		}
		return s.Version
	}
	g.await("node-3 to be left behind", func() bool {
		first := at()
		g.awaitVersions(10)
		return at() == first
	})
}

// private wants files and folders that nobody but their owner can open.
func (g *gates) private(folders ...string) {
	g.t.Helper()
	for _, folder := range folders {
		err := filepath.WalkDir(g.path(folder), func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				return nil // it was replaced meanwhile
			}
			if info, err := d.Info(); err == nil && info.Mode().Perm()&0o077 != 0 {
				g.t.Errorf("%s is open to others: %v", path, info.Mode())
			}
			return nil
		})
		if err != nil {
			g.t.Error(err)
		}
	}
}

// document holds the table against the one to which docs/security.md links.
func (g *gates) document() {
	g.t.Helper()
	const head = "| who | tries | is told |\n|---|---|---|\n"
	path := "testdata/security/refused-access.txt"
	text, err := os.ReadFile(path)
	if err != nil {
		g.t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), head)
	if !found {
		g.t.Fatalf("%s has no table that begins with %q", path, head)
	}
	lines := strings.Split(rest, "\n")
	end := slices.IndexFunc(lines, func(line string) bool { return !strings.HasPrefix(line, "|") })
	rows := make([]string, len(g.rows))
	for i, r := range g.rows {
		rows[i] = r.String()
	}
	if slices.Equal(lines[:end], rows) {
		return
	}
	if !*update {
		g.t.Errorf("%s shows another table, which -update would mend. Now it is:\n%s", path, strings.Join(rows, "\n"))
		return
	}
	text = []byte(before + head + strings.Join(append(rows, lines[end:]...), "\n"))
	if err := os.WriteFile(path, text, 0o666); err != nil {
		g.t.Fatal(err)
	}
}
