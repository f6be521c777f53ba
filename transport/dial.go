package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/zap"

	"weir/config"
	"weir/keys"
	"weir/protocol"
)

// DialConfig has the servers and the credentials of a connection.
type DialConfig struct {
	Cluster config.Cluster
	Name    string       // a node's or a worker's name, or operator; keys are valid for one name only
	Keys    *keys.Folder // the keys for Name; nil for a cluster without keys
	Server  *Server      // a node's own server, for an in-process connection; nil to connect to any node
	Log     *zap.Logger

	detector *silenceDetector
}

// WithSharedDetector returns a config whose connections all leave a server as soon as one of them
// finds it silent.
func (cfg DialConfig) WithSharedDetector() DialConfig {
	if cfg.Server == nil && cfg.detector == nil {
		cfg.detector = newSilenceDetector(cfg.Cluster, cfg.Log)
	}
	return cfg
}

// subscribeTimeout is how long Subscribe waits for the server's confirmation.
const subscribeTimeout = time.Second

// Bounds of the exponential backoff between connection attempts. Each attempt tries every server.
const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// failedDialsBeforeLogging is the number of failed attempts after which Dial logs the failure,
// once.
const failedDialsBeforeLogging = 8

// Dial connects to the cluster's NATS. It retries until ctx ends or the credentials are refused;
// ctx is checked between attempts. A connection that is lost later is restored automatically;
// messages published meanwhile may be lost. The result is a Router.
func Dial(ctx context.Context, cfg DialConfig) (Conn, error) {
	cfg = cfg.WithSharedDetector()
	c := &natsConn{log: cfg.Log.With(zap.String("connection", cfg.Name)), direct: newDirectConns(cfg)}
	netDialer := newDialer(cfg.Cluster, cfg.detector)
	c.dialer = netDialer
	options, err := cfg.options(c, netDialer)
	if err != nil {
		return nil, err
	}
	servers := cfg.Cluster.NATSURLs()
	var firstRefusal time.Time // when a worker's key was first refused
	for attempt := 0; ; attempt++ {
		if cfg.Server == nil {
			servers = netDialer.sortByLatency(ctx, servers)
		}
		urls := strings.Join(servers, ",")
		c.nats, err = nats.Connect(urls, options...)
		if err == nil {
			if err := c.checkMaxPayload(); err != nil {
				c.nats.Close()
				return nil, err
			}
			c.direct.setHomeServer(c.nats.ConnectedServerName())
			return c, nil
		}
		err = fmt.Errorf("transport: %s at %s: %w", cfg.Name, urls, err)
		if hint := cfg.connectHint(err); hint != nil {
			err = fmt.Errorf("%w (%w)", err, hint)
		}
		if isAuthError(err) && !cfg.retryIfBanned(err, &firstRefusal) {
			return nil, err
		}
		if firstRefusal.IsZero() && attempt == failedDialsBeforeLogging {
			c.log.Info("cannot connect to NATS yet; retrying", zap.Error(err))
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%w (%w)", err, ctx.Err())
		case <-time.After(backoffDelay(attempt)):
		}
	}
}

// checkMaxPayload returns an error if the server's max_payload is below protocol.MaxMessage.
func (c *natsConn) checkMaxPayload() error {
	if limit := c.nats.MaxPayload(); limit < protocol.MaxMessage {
		return fmt.Errorf("transport: the NATS server at %s limits messages to %d bytes: set its max_payload to at least %d",
			c.nats.ConnectedUrl(), limit, protocol.MaxMessage)
	}
	return nil
}

func (cfg DialConfig) options(c *natsConn, netDialer *dialer) ([]nats.Option, error) {
	if cfg.Keys != nil && cfg.Keys.Name != cfg.Name {
		return nil, fmt.Errorf("transport: %s was given the keys of %s %s", cfg.Name, cfg.Keys.Role, cfg.Keys.Name)
	}
	options := []nats.Option{
		nats.Name(cfg.Name),
		nats.CustomInboxPrefix(inboxPrefix(cfg.Name)),
		nats.DontRandomize(), // the nearest server first
		nats.MaxReconnects(-1),
		nats.ReconnectBufSize(-1),   // drop messages while disconnected: later they may be too large or outdated
		nats.IgnoreAuthErrorAbort(), // a node may restart with other keys
		nats.CustomReconnectDelay(backoffDelay),
		nats.PingInterval(lengthenDuration(cfg.Cluster, pingInterval)),
		nats.MaxPingsOutstanding(maxMissedServerPings),
		nats.Timeout(lengthenDuration(cfg.Cluster, handshakeTimeout)),
		nats.SetCustomDialer(netDialer),
		nats.DisconnectErrHandler(c.onDisconnect),
		nats.ReconnectHandler(c.onReconnect),
		nats.ClosedHandler(c.onClosed),
		nats.ErrorHandler(c.onError),
	}
	if len(netDialer.tunnelURLs) > 0 { // behind a proxy, the nodes' host names may not resolve
		options = append(options, nats.SkipHostLookup())
	}
	credentials := cfg.Cluster.NATS.Credentials
	if cfg.Keys != nil && cfg.Cluster.NATS.URL == "" {
		credentials = cfg.Keys.Seed
	}
	switch {
	case cfg.Server != nil:
		options = append(options, nats.InProcessServer(cfg.Server.nats))
	case cfg.Keys != nil && cfg.Cluster.NATS.URL == "":
		options = append(options, nats.Secure(cfg.Keys.ClientTLS()))
	case cfg.Cluster.NATS.CA != "":
		options = append(options, nats.RootCAs(cfg.Cluster.NATS.CA))
	}
	if credentials == "" {
		return options, nil
	}
	auth, err := loadCredentials(credentials)
	if err != nil {
		return nil, fmt.Errorf("transport: %s: %w", credentials, err)
	}
	return append(options, auth), nil
}

// loadCredentials reads a NATS credentials file, or a file with an nkey seed.
func loadCredentials(file string) (nats.Option, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	if strings.Contains(string(text), "BEGIN NATS USER JWT") {
		return nats.UserCredentials(file), nil
	}
	return nats.NkeyOptionFromSeed(file)
}

// isAuthError reports whether err is an authentication or TLS failure, which a retry cannot fix.
func isAuthError(err error) bool {
	var cert *tls.CertificateVerificationError
	return errors.Is(err, nats.ErrAuthorization) || errors.As(err, &cert) ||
		errors.Is(err, nats.ErrSecureConnRequired) || errors.Is(err, nats.ErrSecureConnWanted)
}

// retryIfBanned reports whether a worker should retry although its key was refused. NATS gives no
// reason, so the worker may only be banned, which ends soon. The first refusal is logged, and its
// time is stored in firstRefusal.
func (cfg DialConfig) retryIfBanned(err error, firstRefusal *time.Time) bool {
	if !errors.Is(err, nats.ErrAuthorization) || cfg.Keys == nil || cfg.Keys.Role != keys.Worker {
		return false
	}
	if firstRefusal.IsZero() {
		*firstRefusal = time.Now()
		cfg.Log.Warn("authentication failed: this worker is temporarily banned for exceeding a rate limit, or its key is not in the node's users.json; retrying",
			zap.String("worker", cfg.Name), zap.Duration("for", protocol.BarredFor+maxBackoff))
	}
	return time.Since(*firstRefusal) < protocol.BarredFor+maxBackoff
}

// Hints for connection errors that persist until the process is restarted with other flags.
var (
	ErrNoKeys         = errors.New("the cluster requires keys: pass this process's key folder with --keys")
	ErrUnexpectedKeys = errors.New("the cluster runs without keys, or a different server is listening at this address")
)

// connectHint returns advice for an error of nats.Connect, or nil if there is none.
func (cfg DialConfig) connectHint(err error) error {
	var cert *tls.CertificateVerificationError
	switch {
	case cfg.Cluster.NATS.URL != "" && errors.As(err, &cert):
		return errors.New("the server's certificate is not trusted: set nats.ca in the cluster file to its certificate authority")
	case cfg.Cluster.NATS.URL != "":
		return nil
	case cfg.Keys == nil && isAuthError(err):
		return ErrNoKeys
	case errors.Is(err, nats.ErrAuthorization):
		return errors.New("this key is not among the users of the node: check that the node has the latest users.json")
	case errors.As(err, &cert):
		return errors.New("the node's certificate is not signed by this run's authority, is for another host, or has expired")
	case errors.Is(err, nats.ErrSecureConnWanted):
		return ErrUnexpectedKeys
	}
	return nil
}

// backoffDelay returns the exponential backoff, with jitter, after the given number of attempts.
func backoffDelay(attempt int) time.Duration {
	w := maxBackoff
	if attempt < 10 {
		w = min(minBackoff<<max(attempt-1, 0), maxBackoff)
	}
	return w/2 + rand.N(w)
}

// natsConn is a connection to a NATS server.
type natsConn struct {
	nats                *nats.Conn
	direct              *directConns // nil if this is itself a direct connection
	dialer              *dialer
	log                 *zap.Logger
	handlers            sync.WaitGroup
	lastAuthWarning     time.Time // only onError uses it, which nats.go calls from one goroutine
	lastOverflowWarning time.Time // likewise

	mu     sync.Mutex // orders Close and the start of a handler
	closed bool
}

func (c *natsConn) onDisconnect(_ *nats.Conn, err error) {
	c.direct.setHomeServer("")
	if err != nil { // nil means that this process closed the connection
		c.log.Info("disconnected", zap.Error(err))
	}
}

func (c *natsConn) onReconnect(n *nats.Conn) {
	c.direct.setHomeServer(n.ConnectedServerName())
	c.log.Info("connected again", zap.String("server", n.ConnectedServerName()))
	if err := c.checkMaxPayload(); err != nil {
		c.log.Error("messages above the server's max_payload are lost until it is raised", zap.Error(err))
	}
}

func (c *natsConn) onClosed(n *nats.Conn) {
	c.mu.Lock()
	isOwnClose := c.closed // the last error is then that of an attempt to reconnect
	c.mu.Unlock()
	if err := n.LastError(); err != nil && !isOwnClose {
		c.log.Error("the NATS server closed the connection permanently", zap.Error(err))
	}
}

func (c *natsConn) onError(_ *nats.Conn, sub *nats.Subscription, err error) {
	if errors.Is(err, nats.ErrAuthorization) || errors.Is(err, nats.ErrAuthRevoked) {
		if time.Since(c.lastAuthWarning) > time.Minute { // rate-limited, since every retry at every node fails
			c.lastAuthWarning = time.Now()
			c.log.Warn("authentication failed: this key was renewed or revoked, or is banned for exceeding a rate limit; " +
				"retrying. To use new keys, restart with their folder")
		}
		return
	}
	fields := []zap.Field{zap.Error(err)}
	if sub != nil {
		fields = append(fields, zap.String("subject", sub.Subject))
	}
	if errors.Is(err, nats.ErrSlowConsumer) && time.Since(c.lastOverflowWarning) > warningRateLimitWindow {
		c.lastOverflowWarning = time.Now()
		c.log.Warn(overflowCause, fields...)
		return
	}
	c.log.Info("NATS reported an error", fields...)
}

func (c *natsConn) Publish(subject string, data []byte) error {
	if err := CheckMessage(subject, data); err != nil {
		return err
	}
	if err := c.translateError(c.nats.Publish(subject, data)); !errors.Is(err, ErrNoResponders) {
		return err
	}
	return nil // the message is lost, which the contract of Conn allows
}

func (c *natsConn) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if err := CheckMessage(subject, data); err != nil {
		return nil, err
	}
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	if socket := c.dialer.newestConn.Load(); socket != nil {
		defer context.AfterFunc(socket.abandoned, cancel)()
	}
	answer, err := c.nats.RequestWithContext(waiting, subject, data)
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		err = nats.ErrConnectionClosed // for good, or until it is restored
	}
	if err != nil {
		return nil, c.translateError(err)
	}
	return answer.Data, nil
}

// translateError maps an error of nats.go to an error of this package. A temporary disconnection
// becomes ErrNoResponders; nats.go reports it as ErrConnectionClosed if it interrupts a flush.
func (c *natsConn) translateError(err error) error {
	var network net.Error
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	case errors.Is(err, nats.ErrConnectionClosed) && c.nats.IsClosed():
		return ErrClosed
	case errors.Is(err, nats.ErrConnectionClosed), errors.Is(err, nats.ErrNoResponders), errors.Is(err, nats.ErrReconnectBufExceeded),
		errors.As(err, &network):
		return ErrNoResponders
	}
	return err
}

func (c *natsConn) Subscribe(subject, group string, handle func(Message)) (Subscription, error) {
	s := &natsSub{}
	receive := func(m *nats.Msg) {
		if s.closed.Load() || !c.tryStartHandler() {
			return
		}
		defer c.handlers.Done()
		handle(Message{Subject: m.Subject, Reply: m.Reply, Data: m.Data})
	}
	var err error
	if group == "" {
		s.nats, err = c.nats.Subscribe(subject, receive)
	} else {
		s.nats, err = c.nats.QueueSubscribe(subject, group, receive)
	}
	if err != nil {
		return nil, c.translateError(err)
	}
	if err := s.nats.SetPendingLimits(maxPendingMessages, MaxPendingBytes); err != nil {
		return nil, c.translateError(err)
	}
	if c.nats.IsConnected() {
		// Once the flush returns, the server has registered the subscription.
		if err := c.nats.FlushTimeout(subscribeTimeout); errors.Is(c.translateError(err), ErrClosed) {
			return nil, ErrClosed
		}
	}
	return s, nil
}

func (c *natsConn) SwitchServer() {
	if len(c.nats.Servers()) < 2 || !c.nats.IsConnected() || !c.direct.mayLeaveHomeServer() {
		return
	}
	c.log.Info("trying another server", zap.String("instead of", c.nats.ConnectedServerName()))
	if err := c.nats.ForceReconnect(); err != nil {
		c.log.Debug("switching to another server failed", zap.Error(err))
	}
}

// IsTransmitting reports whether conn has published bytes that have not reached its server yet. They
// are not lost, however long a shared link takes for them, so sending them again would only add load.
func IsTransmitting(conn Conn) bool {
	c, ok := conn.(interface{ isTransmitting() bool })
	return ok && c.isTransmitting()
}

func (c *natsConn) isTransmitting() bool { return c.dialer.hasUnackedBytes() }

// tryStartHandler registers a handler for Close to wait for. It returns false if c is closed.
func (c *natsConn) tryStartHandler() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.handlers.Add(1)
	}
	return !c.closed
}

func (c *natsConn) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.direct.close()
	c.nats.Close()
	c.handlers.Wait()
	return nil
}

// natsSub is a subscription at a NATS server.
type natsSub struct {
	nats   *nats.Subscription
	closed atomic.Bool
}

func (s *natsSub) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	err := s.nats.Unsubscribe()
	if errors.Is(err, nats.ErrConnectionClosed) || errors.Is(err, nats.ErrBadSubscription) {
		return nil
	}
	return err
}
