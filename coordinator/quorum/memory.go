package quorum

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// MemoryNetwork is an in-memory network that connects nodes in one process, for tests.
type MemoryNetwork struct {
	mu        sync.Mutex
	endpoints map[string]*MemoryEndpoint // the newest endpoint of each node
	delay     func()
	latency   atomic.Int64 // of each RPC, in nanoseconds
}

// MemoryEndpoint is a node's endpoint in an in-memory network. Raft's in-memory transport addresses
// nodes by name; the endpoint adds the handshake that verifies server IDs, as on a real network.
type MemoryEndpoint struct {
	*raft.InmemTransport
	network          *MemoryNetwork
	name             string
	isClosed         bool
	reachableNodes   map[string]bool // whether each other node is reachable from this endpoint
	membership       *membership     // nil until setMembership
	heartbeatHandler func(raft.RPC)  // fast path for heartbeats, which bypasses RPCs that wait for the disk
}

// NewMemoryNetwork returns a network without nodes.
func NewMemoryNetwork() *MemoryNetwork {
	return &MemoryNetwork{endpoints: map[string]*MemoryEndpoint{}}
}

// memoryNetworkRPCTimeout is the timeout of an RPC in the in-memory network.
const memoryNetworkRPCTimeout = 500 * time.Millisecond

// Add creates a new endpoint for a node, without links. A node's address is its name.
func (n *MemoryNetwork) Add(name string) *MemoryEndpoint {
	_, t := raft.NewInmemTransportWithTimeout(raft.ServerAddress(name), memoryNetworkRPCTimeout)
	e := &MemoryEndpoint{InmemTransport: t, network: n, name: name, reachableNodes: map[string]bool{}}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.endpoints[name] = e
	return e
}

// SetDelay sets a function that runs before every state poll and every reply, to simulate latency.
func (n *MemoryNetwork) SetDelay(wait func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = wait
}

// SetLatency delays heartbeats, entries and votes by a round trip.
func (n *MemoryNetwork) SetLatency(roundTrip time.Duration) { n.latency.Store(int64(roundTrip)) }

func (n *MemoryNetwork) awaitLatency() { time.Sleep(time.Duration(n.latency.Load())) }

// Close ends the endpoint as the end of a process would: the other nodes notice, and their polls are refused.
func (e *MemoryEndpoint) Close() error {
	e.network.mu.Lock()
	e.isClosed = true
	for _, o := range e.network.endpoints {
		if o.membership != nil {
			o.membership.reportHangUp()
		}
	}
	e.network.mu.Unlock()
	return e.InmemTransport.Close()
}

// IsLeader reports whether a node is the leader, as confirmed by a majority.
func (n *MemoryNetwork) IsLeader(node string) bool {
	n.mu.Lock()
	var self *membership
	if e := n.endpoints[node]; e != nil {
		self = e.membership
	}
	n.mu.Unlock()
	if self == nil {
		return false
	}
	self.mu.Lock()
	r := self.raft
	if self.closed {
		r = nil
	}
	self.mu.Unlock()
	return r != nil && r.State() == raft.Leader && r.VerifyLeader().Error() == nil
}

// SetLink connects or disconnects the one-way link from e to o.
func (e *MemoryEndpoint) SetLink(o *MemoryEndpoint, connected bool) {
	e.network.mu.Lock()
	e.reachableNodes[o.name] = connected
	e.network.mu.Unlock()
	if connected {
		e.Connect(raft.ServerAddress(o.name), o.InmemTransport)
	} else {
		e.Disconnect(raft.ServerAddress(o.name))
	}
}

func (e *MemoryEndpoint) setMembership(m *membership) {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	e.membership = m
}

// interruptRPCs has nothing to do: every RPC in memory has a short timeout.
func (*MemoryEndpoint) interruptRPCs() {}

var errUnreachable = errors.New("the node is unreachable")

func (e *MemoryEndpoint) exchange(_ context.Context, to Member, c handshakeRequest) (handshakeReply, error) {
	e.network.mu.Lock()
	o, delay := e.network.endpoints[to.Raft], e.network.delay
	reachable := e.reachableNodes[to.Raft] && o != nil && o.membership != nil
	isRefused := o != nil && o.isClosed
	e.network.mu.Unlock()
	if isRefused {
		return handshakeReply{}, syscall.ECONNREFUSED
	}
	if !reachable {
		return handshakeReply{}, errUnreachable
	}
	if !c.Ask || delay == nil {
		return o.membership.handleHandshake(&c), nil
	}
	sent := time.Now()
	delay()
	r := o.membership.handleHandshake(&c)
	delay()
	r.receiveTime = time.Now()
	r.rtt = r.receiveTime.Sub(sent)
	return r, nil
}

// resolve returns the server's current address, or an unreachable address if another server has
// replaced it.
func (e *MemoryEndpoint) resolve(a raft.ServerAddress) raft.ServerAddress {
	e.network.awaitLatency()
	server, _ := splitAddress(a)
	to := e.membership.memberAtAddress(a)
	r, err := e.exchange(context.Background(), to, e.membership.newHandshake(server))
	if err != nil || e.membership.acceptReply(&r) != nil {
		return "nobody"
	}
	return raft.ServerAddress(to.Raft)
}

// AppendEntriesPipeline opens a pipeline that replicates new entries to a server.
func (e *MemoryEndpoint) AppendEntriesPipeline(id raft.ServerID, a raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := e.InmemTransport.AppendEntriesPipeline(id, e.resolve(a))
	return delayedPipeline{p, e.network}, err
}

type delayedPipeline struct {
	raft.AppendPipeline
	network *MemoryNetwork
}

func (p delayedPipeline) AppendEntries(c *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.network.awaitLatency()
	return p.AppendPipeline.AppendEntries(c, r)
}

// AppendEntries sends entries or a heartbeat.
func (e *MemoryEndpoint) AppendEntries(
	id raft.ServerID, a raft.ServerAddress, c *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse,
) error {
	to := e.resolve(a)
	e.network.mu.Lock()
	var handler func(raft.RPC)
	if o := e.network.endpoints[string(to)]; o != nil {
		handler = o.heartbeatHandler
	}
	e.network.mu.Unlock()
	if handler == nil || !isHeartbeat(c) {
		return e.InmemTransport.AppendEntries(id, to, new(*c), r) // after a timeout, the follower may still read it
	}
	return sendHeartbeat(handler, c, r)
}

// sendHeartbeat uses a node's fast path. It times out as on a real network, because a raft that is
// shutting down does not answer.
func sendHeartbeat(handler func(raft.RPC), c *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	answer := make(chan raft.RPCResponse, 1)
	handler(raft.RPC{Command: c, RespChan: answer})
	select {
	case got := <-answer:
		if heard, ok := got.Response.(*raft.AppendEntriesResponse); ok {
			*r = *heard
		}
		return got.Error
	case <-time.After(peerTimeout):
		return errUnreachable
	}
}

// SetHeartbeatHandler sets the fast path for heartbeats, as raft's TCP transport has one.
func (e *MemoryEndpoint) SetHeartbeatHandler(handler func(raft.RPC)) {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	e.heartbeatHandler = handler
}

// RequestVote asks a server for its vote.
func (e *MemoryEndpoint) RequestVote(
	id raft.ServerID, a raft.ServerAddress, c *raft.RequestVoteRequest, r *raft.RequestVoteResponse,
) error {
	return e.InmemTransport.RequestVote(id, e.resolve(a), c, r)
}

// RequestPreVote asks a server whether it would vote for this server.
func (e *MemoryEndpoint) RequestPreVote(
	id raft.ServerID, a raft.ServerAddress, c *raft.RequestPreVoteRequest, r *raft.RequestPreVoteResponse,
) error {
	return e.InmemTransport.RequestPreVote(id, e.resolve(a), c, r)
}

// InstallSnapshot sends a snapshot.
func (e *MemoryEndpoint) InstallSnapshot(id raft.ServerID, a raft.ServerAddress, c *raft.InstallSnapshotRequest,
	r *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	return e.InmemTransport.InstallSnapshot(id, e.resolve(a), c, r, data)
}

// TimeoutNow makes a server start an election immediately.
func (e *MemoryEndpoint) TimeoutNow(id raft.ServerID, a raft.ServerAddress, c *raft.TimeoutNowRequest, r *raft.TimeoutNowResponse) error {
	return e.InmemTransport.TimeoutNow(id, e.resolve(a), c, r)
}
