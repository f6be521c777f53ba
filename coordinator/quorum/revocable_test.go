package quorum

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"weir/config"
	"weir/keys"
)

// A connection of raft's carries nothing more, in neither direction, once the other end's
// certificate is not listed.
func TestRevokedPeer(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "keys")
	c := config.Cluster{Nodes: []config.Node{{ID: "node-1", Host: "127.0.0.1"}, {ID: "node-2", Host: "127.0.0.1"}}}
	if _, err := keys.Make(dir, c, time.Hour); err != nil {
		t.Fatal(err)
	}
	folder := func(node string) *keys.Folder {
		f, err := keys.Load(filepath.Join(dir, node))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	near, far := net.Pipe()
	server, client := tls.Server(near, folder("node-1").PeerTLS()), folder("node-2").PeerTLS()
	client.ServerName = "127.0.0.1"
	other := tls.Client(far, client)
	defer other.Close()
	defer server.Close()
	go io.Copy(other, other) //nolint:errcheck // it sends back what comes, until it is closed
	if err := server.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	var revoked error
	conn := withRevocationCheck(server, &tls.Config{VerifyConnection: func(tls.ConnectionState) error { return revoked }})
	echo := func() error {
		if _, err := conn.Write([]byte("x")); err != nil {
			return err
		}
		_, err := conn.Read(make([]byte, 1))
		return err
	}
	if err := echo(); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	revoked = errors.New("revoked")
	if n, err := conn.Read(make([]byte, 1)); n != 0 || !errors.Is(err, revoked) {
		t.Errorf("read %d bytes, %v", n, err)
	}
	if err := echo(); !errors.Is(err, revoked) {
		t.Errorf("written: %v", err)
	}
}
