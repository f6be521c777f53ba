package member

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"weir/internal/json"
	"weir/service"
)

// startServer returns the link of a server that answers every request with the text of respond.
func startServer(t *testing.T, respond func(*Link) string) *Link {
	t.Helper()
	var l *Link
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, respond(l)) //nolint:errcheck // the request then fails
	}))
	l, err := CreateFirstServer(t.TempDir(), "team", "id",
		service.Member{Name: "srv1", Host: "127.0.0.1", Port: s.Listener.Addr().(*net.TCPAddr).Port})
	if err != nil {
		t.Fatal(err)
	}
	s.TLS = &tls.Config{Certificates: []tls.Certificate{l.Key.Certificate}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return l
}

func TestADownloadMustMatchItsDigest(t *testing.T) {
	sum := sha256.Sum256([]byte("signed"))
	for sent, want := range map[string]error{"signed": nil, "altered": ErrDigestMismatch} {
		path := filepath.Join(t.TempDir(), "bundle")
		err := startServer(t, func(*Link) string { return sent }).DownloadBundle(t.Context(), hex.EncodeToString(sum[:]), path)
		if _, statErr := os.Stat(path); !errors.Is(err, want) || (statErr == nil) != (want == nil) {
			t.Errorf("%s: %v; the file: %v", sent, err, statErr)
		}
	}
}

func TestEachInvitationGetsANewKey(t *testing.T) {
	server := startServer(t, func(l *Link) string {
		text, _ := json.Marshal(service.View{ID: "id", Name: "team", Servers: l.Membership().Servers})
		return string(text)
	}).Membership().Me
	dir, seen := t.TempDir(), map[string]bool{}
	for range 2 {
		l, err := Join(t.Context(), dir, NewInvitation("a", server), service.Member{Role: service.RoleSite})
		if err != nil {
			t.Fatal(err)
		}
		seen[l.Membership().Me.Key] = true
	}
	if len(seen) != 2 {
		t.Error("the folder presented its old key, which may have been revoked")
	}
}

func TestAFullDiskIsNotBlamedOnTheServers(t *testing.T) {
	err := startServer(t, nil).TryServers(t.Context(), func(service.Member, int) error { return syscall.ENOSPC })
	if !errors.Is(err, syscall.ENOSPC) || !strings.HasPrefix(err.Error(), "the disk of this machine is full") {
		t.Error(err)
	}
}
