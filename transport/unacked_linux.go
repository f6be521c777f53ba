package transport

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// unackedBytesFunc returns a function that reports how many bytes were written to conn and are not
// acknowledged yet.
func unackedBytesFunc(conn net.Conn) func() int {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return func() int { return 0 }
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return func() int { return 0 }
	}
	return func() (n int) {
		raw.Control(func(fd uintptr) { n, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) }) //nolint:errcheck // a closed connection has none
		return n
	}
}
