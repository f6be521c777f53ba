//go:build unix

package trainer

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// channelRequest is the byte with which a launcher's child asks for the socket and the shared memory.
const channelRequest = 'c'

// launcherSocket is the named socket by which the children of a launcher, such as torchrun, reach
// weir: launchers close inherited descriptors. The first child that asks gets the descriptors. Any
// other connection stays open until the program has exited, so that the children notice when the
// launcher or weir dies. The socket's folder is private, so only this user can connect.
type launcherSocket struct {
	listener   *net.UnixListener
	memory     *os.File
	cancel     context.CancelFunc // closes all connections
	goroutines sync.WaitGroup

	mu          sync.Mutex
	childSocket *os.File // the program's end of the message socket; nil once it is given away or closed
	handedOver  bool     // a child has received the descriptors
}

// listenForLauncher takes ownership of childSocket, unless it returns nil. Without a usable
// temporary folder it returns nil, and only a program that inherits the descriptors can run.
func listenForLauncher(childSocket, memory *os.File) *launcherSocket {
	for _, parent := range []string{os.TempDir(), "/tmp"} { // a socket's path has at most 103 bytes
		folder, err := os.MkdirTemp(parent, "weir-trainer-")
		if err != nil {
			continue
		}
		path, _ := filepath.Abs(filepath.Join(folder, "socket")) // the program has another working directory
		listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
		if err != nil || path == "" {
			_ = os.RemoveAll(folder)
			continue
		}
		return &launcherSocket{listener: listener, memory: memory, cancel: func() {}, childSocket: childSocket}
	}
	return nil
}

func (l *launcherSocket) path() string { return l.listener.Addr().String() }

// startAccepting begins to accept connections. The program must have been started.
func (l *launcherSocket) startAccepting() {
	if l != nil {
		ctx, cancel := context.WithCancel(context.Background())
		l.cancel = cancel
		l.goroutines.Go(func() { l.acceptConnections(ctx) })
	}
}

func (l *launcherSocket) acceptConnections(ctx context.Context) {
	for {
		conn, err := l.listener.AcceptUnix()
		if err != nil {
			return
		}
		l.goroutines.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			var request [1]byte
			if _, err := io.ReadFull(conn, request[:]); err == nil && request[0] == channelRequest {
				l.handOver(conn)
			}
		})
	}
}

// handOver sends the descriptors, unless another process has them.
func (l *launcherSocket) handOver(conn *net.UnixConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.childSocket == nil {
		return
	}
	rights := syscall.UnixRights(int(l.childSocket.Fd()), int(l.memory.Fd()))
	if _, _, err := conn.WriteMsgUnix([]byte{channelRequest}, rights, nil); err == nil {
		l.handedOver = true
		l.closeChildSocketLocked()
	}
}

func (l *launcherSocket) closeChildSocketLocked() {
	if l.childSocket != nil {
		l.childSocket.Close()
		l.childSocket = nil
	}
}

// closeIfUnused closes the socket of a program that has used its inherited descriptors.
func (l *launcherSocket) closeIfUnused() {
	if l == nil {
		return
	}
	l.mu.Lock()
	handedOver := l.handedOver
	l.mu.Unlock()
	if !handedOver {
		l.close()
	}
}

// close ends all connections and removes the socket. It may be called again.
func (l *launcherSocket) close() {
	if l == nil {
		return
	}
	l.listener.Close()
	l.cancel()
	l.goroutines.Wait()
	_ = os.Remove(filepath.Dir(l.path())) // the folder may already be gone
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closeChildSocketLocked()
}
