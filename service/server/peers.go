package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"weir/service"
	"weir/service/member"
)

// peerDetectionTimeout covers several of the attempts that a leader or a candidate makes to reach a
// server: they are at most 100 ms apart, or an election timeout in earlier releases.
const peerDetectionTimeout = 1500 * time.Millisecond

// DetectPeer listens briefly on the raft port of a server that has no identity yet, and returns the
// IP address of a machine that tries to reach it there, or "". Such a machine is a server of a service
// whose member at this address has lost its folder. Servers that are down cannot be detected.
func DetectPeer(ctx context.Context, me service.Member) (ip string, err error) {
	node := member.NodeInSlot(me, 0)
	l, err := net.Listen("tcp", net.JoinHostPort(node.Bind(), strconv.Itoa(node.Raft)))
	if err != nil {
		return "", newPeerPortError(err)
	}
	defer l.Close()
	listening, stop := context.WithTimeout(ctx, peerDetectionTimeout)
	defer stop()
	// A Close in another goroutine could still hold the port when the server opens it again.
	context.AfterFunc(listening, func() { l.(*net.TCPListener).SetDeadline(time.Now()) }) //nolint:errcheck // fails only if closed
	found := make(chan string, 1)
	for {
		conn, err := l.Accept()
		if err != nil {
			break
		}
		go func() { // ends with listening
			defer conn.Close()
			if isPeerHandshake(listening, conn) {
				select {
				case found <- conn.RemoteAddr().(*net.TCPAddr).IP.String():
				default:
				}
				stop()
			}
		}()
	}
	select {
	case ip = <-found:
	default:
	}
	return ip, ctx.Err()
}

// isPeerHandshake reports whether a connection begins as those between servers do, with TLS 1.3 and no
// other version. Health checks, browsers and port scanners do not. The handshake is never completed.
func isPeerHandshake(ctx context.Context, conn net.Conn) (isPeer bool) {
	inspect := func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		isPeer = slices.Equal(hello.SupportedVersions, []uint16{tls.VersionTLS13})
		return nil, errors.New("this server has no key")
	}
	tls.Server(conn, &tls.Config{GetConfigForClient: inspect}).HandshakeContext(ctx) //nolint:errcheck // always fails
	return isPeer
}

func newPeerPortError(err error) error {
	return fmt.Errorf("%w (if another service uses this port, choose other ports with --ports)", err)
}
