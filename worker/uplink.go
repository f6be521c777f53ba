package worker

import "weir/transport"

// uplink chooses the connection for the frames of updates: the direct connection to the leader, or
// else the one that other nodes relay. Only the publisher uses it.
type uplink struct {
	bulk         transport.Conn
	connByClient map[uint32]transport.Conn
}

// chooseConn returns the connection for a frame. A client changes its connection only while it has no
// frame in flight, since the leader drops a frame that has overtaken another.
func (u *uplink) chooseConn(f *outgoingFrame) transport.Conn {
	if f.opensWindow || u.connByClient[f.client] == nil {
		u.connByClient[f.client] = transport.ConnTo(u.bulk, f.leader)
	}
	return u.connByClient[f.client]
}

// connectToLeader prepares the direct connection for updates to a new leader. It closes the one to
// the last leader, since a write to a dead machine would block the publisher for seconds.
func (w *worker[T]) connectToLeader(node string) {
	if router, isRouter := w.Bulk.(transport.Router); isRouter {
		router.CloseOtherConns(node)
		router.DirectConn(node)
	}
}

// leaderConn returns the connection that the next update takes.
func (w *worker[T]) leaderConn() transport.Conn {
	return transport.ConnTo(w.Bulk, w.leader.heartbeat.Node)
}
