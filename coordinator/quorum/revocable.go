package quorum

import (
	"crypto/tls"
	"net"
)

// revocableConn is a connection that fails once the peer's certificate is removed from users.json.
// TLS checks certificates only during its handshake, and raft's connections last for weeks.
type revocableConn struct {
	net.Conn
	tlsState tls.ConnectionState
	verify   func(tls.ConnectionState) error
}

// withRevocationCheck wraps a TLS connection in a revocableConn, and returns others unchanged.
func withRevocationCheck(conn net.Conn, t *tls.Config) net.Conn {
	c, encrypted := conn.(*tls.Conn)
	if !encrypted || t.VerifyConnection == nil {
		return conn
	}
	return &revocableConn{c, c.ConnectionState(), t.VerifyConnection}
}

func (c *revocableConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if revoked := c.verify(c.tlsState); revoked != nil {
		return 0, revoked
	}
	return n, err
}

func (c *revocableConn) Write(b []byte) (int, error) {
	if revoked := c.verify(c.tlsState); revoked != nil {
		return 0, revoked
	}
	return c.Conn.Write(b)
}
