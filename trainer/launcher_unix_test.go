//go:build unix

package trainer

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestLauncherSocketHandsOverOnce(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), strings.Repeat("long", 30)))
	in, out, err := os.Pipe()
	if err = errors.Join(err, os.Mkdir(os.TempDir(), 0o700)); err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	l := listenForLauncher(out, in)
	l.startAccepting()
	defer l.close()
	if info, err := os.Stat(filepath.Dir(l.path())); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the socket's folder: %v, %v", info, err)
	}
	dial := func(request string) *net.UnixConn {
		conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: l.path(), Net: "unix"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		if _, err := io.WriteString(conn, request); err != nil {
			t.Fatal(err)
		}
		return conn
	}
	watcher, control := dial(""), make([]byte, 64)
	_, n, _, _, err := dial("c").ReadMsgUnix(make([]byte, 1), control)
	messages, _ := syscall.ParseSocketControlMessage(control[:n])
	if err != nil || len(messages) != 1 {
		t.Fatal(messages, err)
	}
	descriptors, err := syscall.ParseUnixRights(&messages[0])
	if err != nil || len(descriptors) != 2 {
		t.Fatal(descriptors, err)
	}
	_, err = syscall.Write(descriptors[0], []byte("hello"))
	err = errors.Join(err, syscall.Close(descriptors[0]), syscall.Close(descriptors[1]))
	if sent, _ := io.ReadAll(in); err != nil || string(sent) != "hello" { // it ends only if weir has closed its copy
		t.Errorf("through the descriptor: %q, %v", sent, err)
	}
	l.closeIfUnused()
	if answer, err := io.ReadAll(dial("c")); err != nil || len(answer) > 0 {
		t.Errorf("a second request got %q, %v", answer, err)
	}
	l.close()
	if _, err := watcher.Read(control); !errors.Is(err, io.EOF) {
		t.Errorf("a watching rank got %v", err)
	}
	if _, err := os.Stat(filepath.Dir(l.path())); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the socket's folder is left: %v", err)
	}
}
