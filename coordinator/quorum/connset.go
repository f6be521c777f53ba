package quorum

import (
	"net"
	"sync"
	"sync/atomic"
)

// connSet holds the open connections of raft's own transport, which cannot interrupt an RPC. Without
// it, a shutdown would wait for a snapshot's transfer, whose timeout can be hours.
type connSet struct {
	open     sync.Map // the keys are of type *trackedConn
	isClosed atomic.Bool
}

type trackedConn struct {
	net.Conn
	set *connSet
}

func (c *trackedConn) Close() error {
	c.set.open.Delete(c)
	return c.Conn.Close()
}

func (s *connSet) trackConn(conn net.Conn) net.Conn {
	c := &trackedConn{conn, s}
	s.open.Store(c, nil)
	if s.isClosed.Load() {
		c.Close()
	}
	return c
}

// closeConns closes all present and future connections.
func (s *connSet) closeConns() {
	s.isClosed.Store(true)
	for c := range s.open.Range {
		c.(*trackedConn).Close()
	}
}
