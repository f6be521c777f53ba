// Package proxy lets HTTP transports use the proxy that HTTPS_PROXY names.
//
// net/http uses one TLS configuration for a proxy and for the server behind it. weir's servers are
// known by their keys, and a proxy by the system's authorities, so each needs its own.
package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
)

// Error reports that the proxy cannot be used, or has refused a connection.
type Error struct {
	Proxy string // host and port, without credentials
	Err   error
}

func (e *Error) Error() string { return fmt.Sprintf("the proxy %s (HTTPS_PROXY): %v", e.Proxy, e.Err) }

func (e *Error) Unwrap() error { return e.Err }

// Configure makes t use the environment's proxy. T must have a DialContext.
func Configure(t *http.Transport) {
	configure(t, http.ProxyFromEnvironment, &tls.Config{MinVersion: tls.VersionTLS12})
}

func configure(t *http.Transport, choose func(*http.Request) (*url.URL, error), trust *tls.Config) {
	var encrypted sync.Map // addresses of https proxies
	t.Proxy = func(r *http.Request) (*url.URL, error) {
		u, err := choose(r)
		if u == nil || u.Scheme != "https" {
			return u, err
		}
		plain := *u // the dialer below adds its TLS
		plain.Scheme, plain.Host = "http", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443"))
		encrypted.Store(plain.Host, u.Hostname())
		return &plain, nil
	}
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		host, isProxy := encrypted.Load(address)
		if err != nil || !isProxy {
			return conn, err
		}
		config := trust.Clone()
		config.ServerName = host.(string)
		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, errors.Join(&Error{address, err}, conn.Close())
		}
		return secure, nil
	}
	t.OnProxyConnectResponse = func(_ context.Context, u *url.URL, r *http.Request, answer *http.Response) error {
		if code := answer.StatusCode; code != http.StatusForbidden && code != http.StatusProxyAuthRequired {
			return nil // other errors are about the server
		}
		return &Error{u.Host, fmt.Errorf("it refuses a connection to %s with %s: check its credentials and its rules", r.Host, answer.Status)}
	}
}
