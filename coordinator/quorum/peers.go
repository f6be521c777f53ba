package quorum

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// TCPNetwork is the Network that connects nodes over TCP.
type TCPNetwork struct {
	*raft.NetworkTransport
	stream     *streamLayer
	entryConns entryConnPool
}

// peerTimeout is the timeout of an RPC between nodes.
const peerTimeout = 5 * time.Second

// maxIdleConns is the size of the connection pool for each peer.
const maxIdleConns = 3

// ListenTCP listens for other nodes at bind. A TLS configuration enables mutual TLS
// (keys.Folder.PeerTLS); nil is for loopback only.
func ListenTCP(bind string, t *tls.Config, log *zap.Logger) (*TCPNetwork, error) {
	l, err := net.Listen("tcp", bind)
	if err != nil {
		return nil, err
	}
	if t != nil {
		l = tls.NewListener(l, t)
	}
	s := &streamLayer{
		Listener: l, tls: t, log: log, acceptedConns: make(chan net.Conn), rpcs: make(chan raft.RPC),
		closed: make(chan struct{}), membershipReady: make(chan struct{}), loggedRefusals: map[string]bool{},
	}
	go s.acceptLoop() // until the listener is closed
	p := &TCPNetwork{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: s, MaxPool: maxIdleConns, Timeout: peerTimeout, Logger: newRaftLogger(log),
		}),
		stream: s, entryConns: entryConnPool{stream: s},
	}
	p.TimeoutScale = minBytesPerSecond * int(peerTimeout/time.Second) // bytes of a snapshot for each peerTimeout
	go s.forwardRPCs(p.NetworkTransport.Consumer())                   // until the listener is closed
	return p, nil
}

// Consumer returns the channel of incoming RPCs.
func (p *TCPNetwork) Consumer() <-chan raft.RPC { return p.stream.rpcs }

// AppendEntriesPipeline opens a pipeline that replicates new entries to a follower.
func (p *TCPNetwork) AppendEntriesPipeline(id raft.ServerID, at raft.ServerAddress) (raft.AppendPipeline, error) {
	conn, err := p.entryConns.takeConn(id, at)
	if err != nil {
		return nil, err
	}
	return newPipeline(conn, p.stream.membership.storage.log), nil
}

// AppendEntries sends a heartbeat, or entries to a follower that has no pipeline yet.
func (p *TCPNetwork) AppendEntries(id raft.ServerID, at raft.ServerAddress, c *raft.AppendEntriesRequest,
	r *raft.AppendEntriesResponse,
) error {
	if isHeartbeat(c) {
		return retryOnStaleConn(func() error { return p.NetworkTransport.AppendEntries(id, at, c, r) })
	}
	conn, err := p.entryConns.takeConn(id, at)
	if err != nil {
		return err
	}
	defer p.entryConns.returnConn(at, conn)
	return sendBacklog(conn, p.stream.membership.storage.log, c, r)
}

func (p *TCPNetwork) setMembership(m *membership) {
	p.stream.membership = m
	close(p.stream.membershipReady)
}

func (p *TCPNetwork) interruptRPCs() { p.stream.raftConns.closeConns() }

func (p *TCPNetwork) exchange(ctx context.Context, to Member, c handshakeRequest) (handshakeReply, error) {
	conn, r, err := p.stream.connect(ctx, to, &c)
	if err != nil {
		return r, err
	}
	return r, conn.Close()
}

// RequestVote asks a node for its vote.
func (p *TCPNetwork) RequestVote(id raft.ServerID, at raft.ServerAddress, c *raft.RequestVoteRequest, r *raft.RequestVoteResponse) error {
	return retryOnStaleConn(func() error { return p.NetworkTransport.RequestVote(id, at, c, r) })
}

// RequestPreVote asks a node whether it would vote for this node.
func (p *TCPNetwork) RequestPreVote(id raft.ServerID, at raft.ServerAddress, c *raft.RequestPreVoteRequest,
	r *raft.RequestPreVoteResponse,
) error {
	return retryOnStaleConn(func() error { return p.NetworkTransport.RequestPreVote(id, at, c, r) })
}

// retryOnStaleConn retries an RPC that failed on a pooled connection that the peer had closed. A
// restarted node would otherwise miss the first requests for its vote, and raft asks again only
// after the election timeout.
func retryOnStaleConn(call func() error) (err error) {
	for range maxIdleConns + 1 {
		err = call()
		if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.EPIPE) && !errors.Is(err, syscall.ECONNRESET) {
			return err
		}
	}
	return err
}

// streamLayer implements raft.StreamLayer. It passes a connection to raft only after the handshake.
type streamLayer struct {
	net.Listener
	tls             *tls.Config
	log             *zap.Logger
	acceptedConns   chan net.Conn // incoming connections that have passed the handshake
	rpcs            chan raft.RPC // incoming RPCs from all connections, for raft
	closed          chan struct{}
	closeOnce       sync.Once     // guards the closing of closed
	membershipReady chan struct{} // closed once membership is set
	membership      *membership
	raftConns       connSet

	mu             sync.Mutex
	loggedRefusals map[string]bool // reasons for refusal that have been logged
}

// acceptLoop accepts connections until the listener is closed.
func (s *streamLayer) acceptLoop() {
	for {
		conn, err := s.Listener.Accept()
		switch {
		case err == nil:
			go s.handleConn(conn) // runs for at most peerTimeout, or as long as a leader sends entries
		case errors.Is(err, net.ErrClosed):
			return
		default:
			time.Sleep(10 * time.Millisecond) // a temporary error, such as too many open files
		}
	}
}

// forwardRPCs passes on the RPCs that raft's own transport receives.
func (s *streamLayer) forwardRPCs(received <-chan raft.RPC) {
	for {
		select {
		case rpc := <-received:
			select {
			case s.rpcs <- rpc:
			case <-s.closed:
				return
			}
		case <-s.closed:
			return
		}
	}
}

// handleConn performs the handshake, then serves conn as a pipeline or passes it to raft.
func (s *streamLayer) handleConn(conn net.Conn) {
	var c handshakeRequest
	if !s.acceptHandshake(conn, &c) {
		conn.Close()
		return
	}
	conn = withRevocationCheck(conn, s.tls)
	if c.Entries {
		s.servePipeline(conn)
		s.membership.reportHangUp()
		return
	}
	select {
	case s.acceptedConns <- conn:
	case <-s.closed:
		conn.Close()
	}
}

// acceptHandshake answers the handshake on conn, and reports whether raft traffic follows.
func (s *streamLayer) acceptHandshake(conn net.Conn, c *handshakeRequest) bool {
	if conn.SetDeadline(time.Now().Add(peerTimeout)) != nil || readHandshake(conn, c) != nil {
		return false
	}
	select {
	case <-s.membershipReady:
	case <-s.closed:
		return false
	case <-time.After(peerTimeout):
		return false
	}
	r := s.membership.handleHandshake(c)
	if r.Refused != "" && !r.Soon {
		from, _, _ := net.SplitHostPort(conn.RemoteAddr().String()) //nolint:errcheck // TCP addresses have a port
		s.logRefusal(fmt.Sprintf("%s (connection from %s)", r.Refused, from))
	}
	err := writeHandshake(conn, &r)
	return err == nil && r.Refused == "" && !c.Ask && conn.SetDeadline(time.Time{}) == nil
}

// logRefusal logs each reason for a refusal only once, since the refused node keeps retrying.
func (s *streamLayer) logRefusal(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.loggedRefusals[why] && len(s.loggedRefusals) < 100 {
		s.loggedRefusals[why] = true
		s.log.Warn("a connection between nodes was refused", zap.String("why", why))
	}
}

// Accept returns the next connection for raft.
func (s *streamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-s.acceptedConns:
		return s.raftConns.trackConn(conn), nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

// Close closes the listener.
func (s *streamLayer) Close() error {
	s.closeOnce.Do(func() { close(s.closed) })
	return s.Listener.Close()
}

// Dial connects raft to another server.
func (s *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := s.dial(address, timeout, false)
	if err != nil {
		return nil, err
	}
	return s.raftConns.trackConn(conn), nil
}

// dial connects to another server, for a pipeline of entries or for raft's own transport.
func (s *streamLayer) dial(address raft.ServerAddress, timeout time.Duration, forPipeline bool) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	server, _ := splitAddress(address)
	c := s.membership.newHandshake(server)
	c.Entries = forPipeline
	conn, _, err := s.connect(ctx, s.membership.memberAtAddress(address), &c)
	return conn, err
}

// openConn dials an address, and sets the deadline for the handshake. A poll gives up early on a node that is
// down or hangs, but allows a distant node the round trips of TLS and the handshake.
func (s *streamLayer) openConn(ctx context.Context, address string, isPoll bool) (net.Conn, error) {
	var dialer net.Dialer
	if isPoll {
		dialer.Timeout = pollTimeout
	}
	began := time.Now()
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	if isPoll {
		deadline = began.Add(pollTimeout + 4*time.Since(began))
	}
	if err = conn.SetDeadline(deadline); err == nil && s.tls != nil {
		config := s.tls.Clone()
		host, _, _ := net.SplitHostPort(address) //nolint:errcheck // the address has been dialled
		config.ServerName = cmp.Or(config.ServerName, host)
		secure := tls.Client(conn, config)
		conn, err = secure, secure.HandshakeContext(ctx)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// connect dials a node and performs the handshake.
func (s *streamLayer) connect(ctx context.Context, to Member, c *handshakeRequest) (conn net.Conn, r handshakeReply, err error) {
	to.Raft = s.membership.dialAddress(to)
	defer func() {
		if err != nil && !r.Soon {
			s.membership.handleDialFailure(to.ID, to.Raft)
		}
	}()
	if conn, err = s.openConn(ctx, to.Raft, c.Ask && len(c.Request) == 0); err != nil {
		return nil, r, err
	}
	opened := conn
	defer context.AfterFunc(ctx, func() { opened.Close() })()
	sent := time.Now()
	err = writeHandshake(conn, c)
	if err == nil {
		err = readHandshake(conn, &r)
	}
	r.receiveTime = time.Now()
	r.rtt = r.receiveTime.Sub(sent)
	if alert := (*net.OpError)(nil); errors.As(err, &alert) && alert.Op == "remote error" { // a TLS alert from the peer
		s.logRefusal(fmt.Sprintf("%s refuses this node's certificate: check that it has the latest users.json (%v)", to.ID, err))
	}
	if err == nil {
		if err = s.membership.acceptReply(&r); err != nil && !r.Soon {
			s.logRefusal(fmt.Sprintf("%v (connecting to %s at %s)", err, to.ID, to.Raft))
		}
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		return nil, r, errors.Join(err, conn.Close())
	}
	return withRevocationCheck(conn, s.tls), r, nil
}
