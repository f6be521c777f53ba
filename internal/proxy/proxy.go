// Package proxy lets HTTP transports use the proxy that HTTPS_PROXY names.
//
// net/http uses one TLS configuration for a proxy and for the server behind it. weir verifies its
// servers by their pinned keys and a proxy by the system's CAs, so each needs a separate one.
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

// Configure makes t use the environment's proxy. t must have a DialContext.
func Configure(t *http.Transport) {
	configureTransport(t, http.ProxyFromEnvironment, &tls.Config{MinVersion: tls.VersionTLS12})
}

func configureTransport(t *http.Transport, proxyFor func(*http.Request) (*url.URL, error), proxyTLS *tls.Config) {
	var proxies sync.Map // by address: the host name of an HTTPS proxy, or "" for a plain one
	t.Proxy = func(r *http.Request) (*url.URL, error) {
		u, err := proxyFor(r)
		if u != nil && u.Scheme == "http" {
			proxies.Store(net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80")), "")
		}
		if u == nil || u.Scheme != "https" {
			return u, err
		}
		plain := *u // pretend that the proxy is plain HTTP; the dialer below adds TLS
		plain.Scheme, plain.Host = "http", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443"))
		proxies.Store(plain.Host, u.Hostname())
		return &plain, nil
	}
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		host, isProxy := proxies.Load(address)
		if err != nil && isProxy {
			return nil, &Error{address, fmt.Errorf("is unreachable: %w", err)}
		}
		if !isProxy || host == "" {
			return conn, err
		}
		config := proxyTLS.Clone()
		config.ServerName = host.(string)
		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, errors.Join(&Error{address, err}, conn.Close())
		}
		return secure, nil
	}
	t.OnProxyConnectResponse = func(_ context.Context, u *url.URL, r *http.Request, response *http.Response) error {
		if code := response.StatusCode; code != http.StatusForbidden && code != http.StatusProxyAuthRequired {
			return nil // other errors concern the target server, not the proxy
		}
		return &Error{u.Host, fmt.Errorf("refused the connection to %s with %s: check the proxy's credentials and access rules", r.Host, response.Status)}
	}
}
