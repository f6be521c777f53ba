package quorum

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// entryConnPool opens a leader's connections for entries. It keeps one for each follower between two
// uses, because a new one costs three round trips.
type entryConnPool struct {
	stream *streamLayer
	idle   sync.Map // by raft.ServerAddress: an *entryConn
}

// entryConn is a connection for entries. The timeout of a large request is long, so the connection closes
// itself when a heartbeat to the follower fails, or this node no longer leads.
type entryConn struct {
	net.Conn
	closed     <-chan struct{}
	markClosed func()
}

func (c *entryConn) Close() error {
	c.markClosed()
	return c.Conn.Close()
}

func (p *entryConnPool) takeConn(id raft.ServerID, at raft.ServerAddress) (*entryConn, error) {
	stored, _ := p.idle.LoadAndDelete(at)
	if c, isStored := stored.(*entryConn); isStored {
		select {
		case <-c.closed:
		default:
			return c, nil
		}
	}
	conn, err := p.stream.dial(at, peerTimeout, true)
	if err != nil {
		return nil, err
	}
	open, markClosed := context.WithCancel(context.Background())
	c := &entryConn{conn, open.Done(), markClosed}
	go func() {
		defer c.Close()
		m, node := p.stream.membership, nodeNameFromServerID(id)
		for opened := time.Now(); open.Err() == nil; {
			sleepContext(open, appendRetryInterval)
			if !m.isLeader() || m.followers.findState(node).failureTime.After(opened) {
				return
			}
		}
	}()
	return c, nil
}

func (p *entryConnPool) returnConn(at raft.ServerAddress, c *entryConn) {
	if _, hasOther := p.idle.LoadOrStore(at, c); hasOther {
		c.Close()
	}
}

func (m *membership) isLeader() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.raft != nil && m.raft.State() == raft.Leader
}
