package quorum

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"weir/config"
	"weir/keys"
)

// A node whose certificate is not in another's users.json yet says so, and the other one as leader
// says it to the operator.
func TestUnlistedNode(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "keys")
	c := config.Cluster{Nodes: []config.Node{{ID: "node-1", Host: "127.0.0.1"}}}
	if _, err := keys.Make(dir, c, time.Hour); err != nil {
		t.Fatal(err)
	}
	old, err := keys.Load(filepath.Join(dir, "node-1"))
	if err != nil {
		t.Fatal(err)
	}
	c.Nodes = append(c.Nodes, config.Node{ID: "node-2", Host: "127.0.0.1"})
	if _, err := keys.Add(dir, c, time.Hour, nil); err != nil {
		t.Fatal(err)
	}
	unlisted, err := keys.Load(filepath.Join(dir, "node-2"))
	if err != nil {
		t.Fatal(err)
	}
	m := &membership{cfg: &Config{Node: "node-1", Keys: old}}
	if err := m.inviteNode(t.Context(), "node-2"); err == nil ||
		!strings.Contains(err.Error(), "node-2 has no keys in the users.json of node-1") {
		t.Errorf("adding it: %v", err)
	}

	peers, err := ListenTCP("127.0.0.1:0", old.PeerTLS(), zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	defer peers.Close()
	core, logged := observer.New(zap.WarnLevel)
	s := &streamLayer{membership: m, tls: unlisted.PeerTLS(), log: zap.New(core), loggedRefusals: map[string]bool{}}
	to := Member{ID: "node-1", Raft: peers.stream.Addr().String()}
	for range 100 { // the refusal may be lost with the connection
		if _, _, err := s.connect(t.Context(), to, &handshakeRequest{}); err == nil {
			t.Fatal("it is not refused")
		}
	}
	if all := logged.All(); len(all) != 1 || !strings.Contains(fmt.Sprint(all[0].ContextMap()["why"]),
		"node-1 refuses this node's certificate") {
		t.Errorf("logged: %v", all)
	}
}

// A question for a vote gets past every idle connection that the other end has closed, and does not
// continue where nobody listens.
func TestPastClosedConnections(t *testing.T) {
	for name, c := range map[string]struct {
		fails []error // the first calls
		calls int
		err   error
	}{
		"open":             {calls: 1},
		"all idle ones":    {fails: []error{io.EOF, syscall.EPIPE, syscall.ECONNRESET}, calls: 4},
		"ever again":       {fails: []error{io.EOF, io.EOF, io.EOF, io.EOF, io.EOF}, calls: 4, err: io.EOF},
		"nobody is there":  {fails: []error{syscall.ECONNREFUSED}, calls: 1, err: syscall.ECONNREFUSED},
		"one, then nobody": {fails: []error{io.EOF, syscall.ECONNREFUSED}, calls: 2, err: syscall.ECONNREFUSED},
	} {
		t.Run(name, func(t *testing.T) {
			calls := 0
			err := retryOnStaleConn(func() error {
				calls++
				if calls <= len(c.fails) {
					return c.fails[calls-1]
				}
				return nil
			})
			if calls != c.calls || !errors.Is(err, c.err) {
				t.Errorf("%d calls, %v; want %d, %v", calls, err, c.calls, c.err)
			}
		})
	}
}
