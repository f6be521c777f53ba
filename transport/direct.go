package transport

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/zap"

	"weir/config"
	"weir/protocol"
)

// Router is a Conn that can also reach single nodes without the routes between their servers, so
// that a transfer crosses one node's link instead of two. No method blocks.
type Router interface {
	Conn
	// Nodes returns the names of the nodes that may have a direct connection.
	Nodes() []string
	// DirectConn returns a connection to the node's own server, for Publish and Request only. If
	// there is none yet, DirectConn returns nil and connects in the background. A direct connection
	// that is lost stays lost: its requests fail with ErrNoResponders.
	DirectConn(node string) Conn
	// CloseOtherConns closes the direct connections to all other nodes, and interrupts their writes.
	// The node itself is known to be up, so DirectConn tries it without backoff.
	CloseOtherConns(node string)
}

// Bounds of the exponential backoff between attempts to connect to one node. A firewall may block
// the node for good, so attempts become rare.
const (
	minRedialDelay = 250 * time.Millisecond
	maxRedialDelay = 30 * time.Second
)

// dialSpacing is the mean time between the direct connections of a large run to one node.
const dialSpacing = 10 * time.Millisecond

// drawDialDelay returns a random delay for a direct connection. All workers want theirs at the same moment, at
// the first download or after a failover, and each costs the node a TLS handshake. The routes serve meanwhile.
func drawDialDelay(workers int) time.Duration {
	return rand.N(1 + time.Duration(max(0, workers-protocol.MaxSmallFleet))*dialSpacing)
}

// directConns holds the direct connections of a natsConn. The natsConn itself serves as the direct
// connection to the server that it is connected to, which saves a connection.
type directConns struct {
	cfg   DialConfig
	nodes []string // empty if the nodes have no servers of their own

	ctx        context.Context //nolint:containedctx // ends with close
	cancel     context.CancelFunc
	goroutines sync.WaitGroup

	mu         sync.Mutex
	homeServer string // the server of the natsConn; empty while it is disconnected
	homeSince  time.Time
	byNode     map[string]*directState
}

// directState is the state of the direct connection to one node.
type directState struct {
	node        config.Node
	conn        *directConn // nil unless connected
	isDialing   bool
	redialAt    time.Time
	redialDelay time.Duration
}

func newDirectConns(cfg DialConfig) *directConns {
	d := &directConns{cfg: cfg, byNode: map[string]*directState{}}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	if cfg.Server == nil && cfg.Cluster.NATS.URL == "" && len(cfg.Cluster.Nodes) > 1 {
		for _, n := range cfg.Cluster.Nodes {
			d.nodes, d.byNode[n.ID] = append(d.nodes, n.ID), &directState{node: n}
		}
	}
	return d
}

// setHomeServer records where the natsConn is connected. Asking nats.go instead would wait for a
// write in progress, which takes half a minute on a slow link.
func (d *directConns) setHomeServer(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.homeServer, d.homeSince = name, time.Now()
}

// mayLeaveHomeServer keeps a worker of a large cluster at a new server for a while. That server is probably
// busy with the handshakes of others, and workers that left it would add more, until none gets through.
func (d *directConns) mayLeaveHomeServer() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.homeSince) >= lengthenDuration(d.cfg.Cluster, protocol.Lease)-protocol.Lease
}

func (c *natsConn) Nodes() []string { return slices.Clone(c.direct.nodes) }

func (c *natsConn) DirectConn(node string) Conn {
	d := c.direct
	d.mu.Lock()
	defer d.mu.Unlock()
	switch s := d.byNode[node]; {
	case s == nil || d.ctx.Err() != nil:
	case s.conn != nil: // even if c has since moved to this node: changing over would lose or reorder messages
		return s.conn
	case node == d.homeServer:
		return c
	case !s.isDialing && !time.Now().Before(s.redialAt):
		s.isDialing = true
		d.goroutines.Go(func() { d.maintainConn(s) })
	}
	return nil
}

func (c *natsConn) CloseOtherConns(node string) {
	d := c.direct
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, s := range d.byNode {
		if name == node {
			s.redialAt = time.Time{}
		} else if s.conn != nil {
			s.conn.disconnect()
			s.conn = nil
		}
	}
}

func (d *directConns) close() {
	d.mu.Lock()
	d.cancel()
	d.mu.Unlock()
	d.goroutines.Wait()
}

// maintainConn connects to a node, and returns when the attempt has failed or the connection has ended.
func (d *directConns) maintainConn(s *directState) {
	ctx, disconnect := context.WithCancel(d.ctx)
	defer disconnect()
	select {
	case <-time.After(lengthenDuration(d.cfg.Cluster, drawDialDelay(len(d.cfg.Cluster.Workers)))):
	case <-ctx.Done():
	}
	conn, err := d.dialNode(ctx, s.node, disconnect)
	connectedAt := time.Now()
	if err != nil {
		d.cfg.Log.Debug("no direct connection; other nodes relay the traffic", zap.String("node", s.node.ID), zap.Error(err))
	} else {
		d.mu.Lock()
		s.conn = conn
		d.mu.Unlock()
		<-ctx.Done()
		defer conn.nats.Close()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(connectedAt) > s.redialDelay { // a connection that keeps breaking backs off too
		s.redialDelay = 0
	}
	s.redialDelay = min(max(2*s.redialDelay, minRedialDelay), maxRedialDelay)
	s.conn, s.isDialing, s.redialAt = nil, false, time.Now().Add(s.redialDelay)
}

// dialNode makes one attempt to connect to a node's server. The socket closes with ctx, and the
// connection calls disconnect when it is lost.
func (d *directConns) dialNode(ctx context.Context, node config.Node, disconnect context.CancelFunc) (*directConn, error) {
	netDialer := newDialer(d.cfg.Cluster, d.cfg.detector)
	c := &directConn{natsConn: &natsConn{dialer: netDialer, log: zap.NewNop()}, disconnect: disconnect}
	options, err := d.cfg.options(c.natsConn, netDialer)
	if err != nil {
		return nil, err
	}
	options = append(options, nats.NoReconnect(), nats.SetCustomDialer(cancelableDialer{ctx, netDialer}),
		nats.DisconnectErrHandler(nil), nats.ClosedHandler(func(*nats.Conn) { disconnect() }))
	if c.nats, err = nats.Connect(node.NATSURL(), options...); err != nil {
		return nil, err
	}
	if name := c.nats.ConnectedServerName(); name != node.ID {
		c.nats.Close()
		return nil, fmt.Errorf("the server at %s is %q", node.NATSURL(), name)
	}
	return c, nil
}

// cancelableDialer opens sockets that close with ctx. Unlike closing the nats.Conn, that interrupts a
// write to a machine that has gone silent.
type cancelableDialer struct {
	ctx    context.Context //nolint:containedctx // nats.CustomDialer passes none
	dialer *dialer
}

// Dial implements nats.CustomDialer.
func (d cancelableDialer) Dial(_, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(d.ctx, handshakeTimeout)
	defer cancel()
	conn, err := d.dialer.dial(ctx, address)
	if err == nil {
		context.AfterFunc(d.ctx, func() { conn.Close() })
	}
	return conn, err
}

// directConn is a connection to one node's server. Its end is no reason for its user to end, so it
// never returns ErrClosed.
type directConn struct {
	*natsConn
	disconnect context.CancelFunc
}

func (c *directConn) Publish(subject string, data []byte) error {
	if err := c.natsConn.Publish(subject, data); !errors.Is(err, ErrClosed) {
		return err
	}
	return nil // the message is lost, which the contract of Conn allows
}

func (c *directConn) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	answer, err := c.natsConn.Request(ctx, subject, data)
	if errors.Is(err, ErrClosed) {
		err = ErrNoResponders
	}
	return answer, err
}

// SwitchServer gives the connection up, so that the routes are used for a while.
func (c *directConn) SwitchServer() { c.disconnect() }

func (c *directConn) Close() error {
	c.disconnect()
	return nil
}

// ConnTo returns the direct connection to a node if conn is a Router that has one, and otherwise conn.
func ConnTo(conn Conn, node string) Conn {
	if r, isRouter := conn.(Router); isRouter {
		if direct := r.DirectConn(node); direct != nil {
			return direct
		}
	}
	return conn
}
