package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"

	"weir/config"
	"weir/internal/proxy"
)

// A gate is an HTTPS address whose connection becomes one to a node's NATS server, as that of a
// WebSocket does. So a worker needs one way out, to one port, which may lead through a proxy
// (HTTPS_PROXY).

// GateProtocol is what a request to a gate upgrades to.
const GateProtocol = "weir-nats"

// dialer connects to NATS servers, through their gates if they have any.
type dialer struct {
	gates map[string]string // by host and port of the server
}

func newDialer(c config.Cluster) *dialer {
	d := &dialer{gates: map[string]string{}}
	for _, n := range c.Nodes {
		if n.Gate != "" {
			d.gates[strings.TrimPrefix(n.NATSURL(), "nats://")] = n.Gate
		}
	}
	return d
}

// Dial implements nats.CustomDialer.
func (d *dialer) Dial(_, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), handshake)
	defer cancel()
	return d.dial(ctx, address)
}

func (d *dialer) dial(ctx context.Context, address string) (net.Conn, error) {
	gate, gated := d.gates[address]
	if !gated {
		return dialSteady(ctx, "tcp", address)
	}
	var conn net.Conn
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { conn = got.Conn }})
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, gate, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", GateProtocol)
	// The outer TLS only gets through proxies. Node and worker prove themselves inside it, as ever.
	outer := http.Transport{
		DialContext: dialSteady, TLSHandshakeTimeout: handshake,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true},
	}
	proxy.Configure(&outer)
	defer outer.CloseIdleConnections()
	answer, err := outer.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if answer.StatusCode != http.StatusSwitchingProtocols {
		answer.Body.Close()
		return nil, fmt.Errorf("%s: %s", gate, answer.Status)
	}
	return &upgraded{conn, answer.Body}, nil
}

// upgraded is a connection of which HTTP may have read the first bytes.
type upgraded struct {
	net.Conn
	rest io.Reader
}

func (c *upgraded) Read(b []byte) (int, error) { return c.rest.Read(b) }
