package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/zap"

	"weir/config"
	"weir/keys"
	"weir/protocol"
)

// ServerConfig describes a node's embedded NATS server.
type ServerConfig struct {
	Cluster config.Cluster
	Node    string       // name of a node in Cluster
	Keys    *keys.Folder // the node's keys; nil for a server without TLS and authentication
	Log     *zap.Logger
}

// Keepalive settings: a peer counts as disconnected after this many unanswered pings.
const (
	pingInterval        = 2 * time.Second
	maxMissedRoutePings = 2

	// Limits for the two ends of a worker's connection. On a slow link a worker's pong waits up to
	// half a minute behind a frame, and the server's pong waits behind other traffic.
	maxMissedWorkerPings = 30
	maxMissedServerPings = 4
)

const (
	// maxServerPendingBytes limits the bytes queued for one connection; above it the server closes
	// the connection. The leader lets workers have half of that in flight.
	maxServerPendingBytes = 64 << 20
	writeDeadline         = 10 * time.Second
	handshakeTimeout      = 5 * time.Second // covers TLS and nkey authentication on busy machines
)

// lengthenDuration returns an interval or a timeout of a worker's connection, under the stretch for a cluster's size.
func lengthenDuration(c config.Cluster, d time.Duration) time.Duration {
	return protocol.LengthenDuration(protocol.ChooseStretch(len(c.Workers)), d)
}

// Server is a node's embedded NATS server.
type Server struct {
	nats *server.Server
	cfg  ServerConfig
	tls  tlsConfigs

	closeOnce   sync.Once
	closed      chan struct{}        // closed when the server is closed
	mu          sync.Mutex           // serialises reloads of the user list
	bannedUntil map[string]time.Time // by worker name
}

// tlsConfigs are reused while the server runs, since NATS treats a new *tls.Config as a changed
// setting.
type tlsConfigs struct{ clients, routes *tls.Config }

// StartServer starts a node's server and returns when it accepts connections. The other nodes'
// servers may start later.
func StartServer(ctx context.Context, cfg ServerConfig) (*Server, error) {
	t := tlsConfigs{cfg.Keys.ServerTLS(), cfg.Keys.PeerTLS()}
	opts, err := cfg.options(t)
	if err != nil {
		return nil, err
	}
	s, err := server.NewServer(opts)
	if err != nil {
		return nil, fmt.Errorf("transport: NATS server of %s: %w", cfg.Node, err)
	}
	log := &serverLog{log: cfg.Log.Sugar(), fatal: make(chan string, 1)}
	s.SetLoggerV2(log, false, false, false)
	s.Start()
	started := &Server{nats: s, cfg: cfg, tls: t, closed: make(chan struct{}), bannedUntil: map[string]time.Time{}}
	for !s.ReadyForConnections(20 * time.Millisecond) {
		select {
		case text := <-log.fatal:
			started.Close() //nolint:errcheck // never fails
			return nil, fmt.Errorf("transport: NATS server of %s: %s", cfg.Node, text)
		case <-ctx.Done():
			started.Close() //nolint:errcheck // never fails
			return nil, fmt.Errorf("transport: NATS server of %s is not ready: %w", cfg.Node, ctx.Err())
		default:
		}
	}
	if cfg.Keys != nil {
		go started.enforceLimits()
	}
	return started, nil
}

// Close ends all connections and the server. It may be called twice.
func (s *Server) Close() error {
	s.closeOnce.Do(func() { close(s.closed) })
	s.nats.Shutdown()
	s.nats.WaitForShutdown()
	return nil
}

// RelayedBytes returns the size of the messages that the server has sent over its current routes.
func (s *Server) RelayedBytes() (bytes int64) {
	routes, err := s.nats.Routez(&server.RoutezOptions{})
	if err != nil {
		return 0
	}
	for _, r := range routes.Routes {
		bytes += r.OutBytes
	}
	return bytes
}

// ReloadUsers applies the current list of users, and closes the connections of removed or banned
// users.
func (s *Server) ReloadUsers() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	opts, err := s.cfg.options(s.tls)
	if err == nil {
		opts.Nkeys = s.filterBannedUsersLocked(opts.Nkeys)
		err = s.nats.ReloadOptions(opts)
	}
	if err != nil {
		return fmt.Errorf("transport: NATS server of %s: %w", s.cfg.Node, err)
	}
	return nil
}

func (cfg ServerConfig) options(t tlsConfigs) (*server.Options, error) {
	node, found := cfg.Cluster.Node(cfg.Node)
	if !found {
		return nil, fmt.Errorf("transport: %s is not a node of the cluster", cfg.Node)
	}
	if cfg.Keys != nil && (cfg.Keys.Role != keys.Node || cfg.Keys.Name != cfg.Node) {
		return nil, fmt.Errorf("transport: node %s was given the keys of %s %s", cfg.Node, cfg.Keys.Role, cfg.Keys.Name)
	}
	opts := &server.Options{
		ServerName:      cfg.Node,
		Host:            node.Bind(),
		Port:            node.NATS,
		ClientAdvertise: strings.TrimPrefix(node.NATSURL(), "nats://"),
		NoSigs:          true,
		MaxPayload:      protocol.MaxMessage,
		MaxPending:      maxServerPendingBytes,
		MaxSubs:         maxSubscriptions,
		WriteDeadline:   writeDeadline,
		PingInterval:    lengthenDuration(cfg.Cluster, pingInterval),
		MaxPingsOut:     maxMissedWorkerPings,
		AuthTimeout:     2 * lengthenDuration(cfg.Cluster, handshakeTimeout).Seconds(),
		// Routes are retried once a second. Log the first failure, and then one an hour.
		ConnectErrorReports:   3600,
		ReconnectErrorReports: 3600,
		Cluster: server.ClusterOpts{
			Name:           "weir-" + Token(cfg.Cluster.Run),
			Host:           node.Bind(),
			Port:           node.Routes,
			Advertise:      node.RoutesAddr(),
			PingInterval:   pingInterval,
			MaxPingsOut:    maxMissedRoutePings,
			ConnectRetries: -1,
			Compression:    server.CompressionOpts{Mode: server.CompressionOff}, // frames are already compressed
		},
	}
	for _, other := range cfg.Cluster.Nodes {
		if other.ID != cfg.Node {
			opts.Routes = append(opts.Routes, &url.URL{Scheme: "nats", Host: other.RoutesAddr()})
		}
	}
	if cfg.Keys != nil {
		cfg.requireAuth(opts, t)
	}
	return opts, nil
}

// requireAuth requires TLS with a known nkey from clients, and a node certificate from servers.
func (cfg ServerConfig) requireAuth(opts *server.Options, t tlsConfigs) {
	opts.TLS, opts.TLSConfig, opts.TLSTimeout = true, t.clients, lengthenDuration(cfg.Cluster, handshakeTimeout).Seconds()
	opts.Cluster.TLSConfig, opts.Cluster.TLSTimeout = t.routes, handshakeTimeout.Seconds()
	opts.Cluster.TLSPinnedCerts = cfg.Keys.Users.Certificates() // a reload also closes the routes of removed certificates
	subjects := NewSubjects(cfg.Cluster.Run)
	for _, u := range cfg.Keys.Users.All() {
		if u.Role == keys.Node && u.Name == cfg.Node {
			u.Key = cfg.Keys.Key // the list may already have this node's next key
		}
		if u.Key != "" { // in a service's run, other nodes are listed without an nkey
			opts.Nkeys = append(opts.Nkeys, subjects.natsUser(u))
		}
	}
}

// serverLog forwards the NATS server's log to the node's logger. Notices become debug messages,
// since they are only useful for troubleshooting.
type serverLog struct {
	log   *zap.SugaredLogger
	fatal chan string // the first fatal error, which keeps the server from starting

	mu             sync.Mutex
	windowStart    time.Time       // start of the current deduplication window
	loggedWarnings map[string]bool // warnings that were logged in the current window
}

// Each warning is logged once per warningRateLimitWindow, and at most maxWarningsPerWindow distinct
// ones. Any peer that connects can cause warnings, and a route to a node has several connections.
const (
	warningRateLimitWindow = 10 * time.Second
	maxWarningsPerWindow   = 100
)

// earlyClosePattern matches a connection that closed before its handshake, as latency probes do.
var earlyClosePattern = regexp.MustCompile("TLS handshake error: (EOF|.*connection reset by peer)$")

// overflowCause explains a full queue, in the server or in a subscriber.
const overflowCause = "messages arrive faster than their receiver handles them, so some are lost and sent again: check its load and link"

func (l *serverLog) Noticef(format string, v ...any) {
	switch text := fmt.Sprintf(format, v...); {
	case strings.Contains(text, "Slow Consumer Detected: MaxPending"):
		l.Warnf("%s (%s)", overflowCause, text)
	case strings.Contains(text, "Slow Consumer Detected: WriteDeadline"):
		l.Warnf("a receiver has taken no data for too long, so its connection may be closed: check its load and link (%s)", text)
	default:
		l.log.Debug("NATS: " + text)
	}
}

func (l *serverLog) Errorf(format string, v ...any) { l.Warnf(format, v...) }
func (l *serverLog) Warnf(format string, v ...any) {
	text := fmt.Sprintf("NATS: "+format, v...)
	if earlyClosePattern.MatchString(text) {
		l.log.Debug(text)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); l.loggedWarnings == nil || now.Sub(l.windowStart) >= warningRateLimitWindow {
		l.windowStart, l.loggedWarnings = now, map[string]bool{}
	}
	if l.loggedWarnings[text] || len(l.loggedWarnings) == maxWarningsPerWindow {
		return
	}
	l.loggedWarnings[text] = true
	if len(l.loggedWarnings) == maxWarningsPerWindow {
		text += " (suppressing further NATS server warnings for a few seconds)"
	}
	l.log.Warn(text)
}
func (l *serverLog) Debugf(format string, v ...any) { l.log.Debugf("NATS: "+format, v...) }
func (l *serverLog) Tracef(string, ...any)          {}
func (l *serverLog) Fatalf(format string, v ...any) {
	select {
	case l.fatal <- fmt.Sprintf(format, v...):
	default:
	}
}
