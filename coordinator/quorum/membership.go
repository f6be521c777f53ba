package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/coordinator/raftlog"
	"weir/internal/build"
)

// Network connects a node to the other nodes. It is raft's transport, plus the handshake in which
// nodes exchange identities.
type Network interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
	// setMembership sets the membership that answers handshakes. They wait until it is set.
	setMembership(m *membership)
	// exchange sends a handshake request to a member's node and returns the reply.
	exchange(ctx context.Context, to Member, c handshakeRequest) (handshakeReply, error)
	// interruptRPCs makes long RPCs fail in both directions, because raft's shutdown waits for them.
	interruptRPCs()
}

// membership holds a node's view of the cluster: its own identity, the other members, and the state
// that it reports to them.
type membership struct {
	cfg     *Config
	log     *zap.Logger
	storage storage

	followers   followerTable
	hangUps     chan struct{} // wakes the crashDetector
	slowestSync atomic.Int64  // sync latency of the cluster's slowest disk, in nanoseconds

	mu            sync.Mutex
	self          identity
	newestPeerLog logPosition // end of the newest log among the non-leaders that replied during rejoin
	hasLog        bool        // the folder holds a log
	hasEarlierID  bool        // the folder has no log, and its ID is from an earlier start
	runStarted    bool        // the run has started, on this node or another
	termAtJoin    uint64      // the peers' newest term when this node started with an empty folder
	raft          *raft.Raft  // nil until raft has started
	closed        bool
	joinRequests  map[string]joinRequest   // servers that asked to join, by server ID; the leader handles them
	invitedNodes  map[string]bool          // nodes that an operator is adding
	addresses     map[string]peerAddresses // addresses announced in handshakes, by node
	peers         map[string]peerInfo      // data from handshake replies, by node
}

// peerInfo is what this node has learned about another node from its handshake replies.
type peerInfo struct {
	rtt, maxPeerRTT time.Duration // smoothed round-trip time to the peer, and the peer's longest to any node
	lastReplyTime   time.Time     // when the peer last replied
	httpAddr, build string        // HTTP address and build that the peer reported
}

// joinRequest is a server's pending request to join the cluster.
type joinRequest struct {
	node, addr   string
	requestTime  time.Time
	denialReason string // why the server may not join, or empty
}

// errShuttingDown is the reason with which a closed node refuses handshakes.
var errShuttingDown = errors.New("the node is shutting down")

func newMembership(cfg *Config, s storage) (*membership, error) {
	m := &membership{
		cfg: cfg, log: cfg.Log, storage: s, joinRequests: map[string]joinRequest{}, invitedNodes: map[string]bool{},
		peers: map[string]peerInfo{}, addresses: map[string]peerAddresses{}, hangUps: make(chan struct{}, 1),
	}
	var err error
	if m.hasLog, err = raft.HasExistingState(s.log, s.stable, s.snapshots); err != nil {
		return nil, fmt.Errorf("coordinator: reading the log: %w", err)
	}
	stored, err := readIdentity(cfg.Dir, cfg.Node)
	switch {
	case m.hasLog && err == nil:
		m.self, m.runStarted = stored, true
	case m.hasLog:
		return nil, err
	default: // a folder without a log is new, but its identity file may show that the run has started
		m.self, m.runStarted = newIdentity(cfg.Node, cfg.Formats.Newest), cfg.Joins || err == nil && stored.Server != cfg.Node
	}
	return m, m.adoptFolderID()
}

// setRaft records that raft has started.
func (m *membership) setRaft(r *raft.Raft) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.raft = r
}

// close makes the node refuse further handshakes.
func (m *membership) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
}

// identityLocked returns the identity that this node sends in handshakes. The caller holds m.mu.
func (m *membership) identityLocked() peerIdentity {
	own := peerIdentity{
		Format: baseHandshakeFormat + int(m.self.Format-firstLogFormat), Name: m.cfg.Run, Run: m.self.Run,
		Node: m.self.Node, Server: m.self.Server, Folder: m.self.Folder,
		HTTP: m.memberAtAddress(raft.ServerAddress(m.cfg.Node)).HTTP, Build: build.Version(),
	}
	if m.cfg.RefusesOtherReleases {
		own.Release = build.Number
	}
	return own
}

// newHandshake returns a handshake request addressed to a node name or a server ID.
func (m *membership) newHandshake(to string) handshakeRequest {
	m.mu.Lock()
	defer m.mu.Unlock()
	return handshakeRequest{peerIdentity: m.identityLocked(), To: to, At: m.ownAddress()}
}

// describeSelf returns this node's identity and state, or the refusal of a handshake request.
func (m *membership) describeSelf(c *handshakeRequest) handshakeReply {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := handshakeReply{peerIdentity: m.identityLocked(), Soon: m.closed || m.self.Server == ""}
	switch {
	case m.closed:
		r.Refused = errShuttingDown.Error()
	default:
		r.Refused = r.mismatchReason(&c.peerIdentity, m.self.Founders)
	}
	if r.Refused == "" {
		r.Refused = r.wrongTargetReason(c)
	}
	if r.Refused != "" || !c.Ask {
		return r
	}
	m.recordAddressLocked(c)
	r.Stands = m.stateLocked()
	if c.Enter != "" {
		maps.DeleteFunc(m.joinRequests, func(_ string, o joinRequest) bool { return time.Since(o.requestTime) > joinRequestTTL })
		r.Stands.Denied = m.joinRequests[c.Server].denialReason
		m.joinRequests[c.Server] = joinRequest{c.Node, c.Enter, time.Now(), r.Stands.Denied}
	}
	return r
}

// acceptReply returns an error if this node must not talk to the node that sent r. A node without a
// log may instead adopt the sender's older log format; it then marks r as retryable.
func (m *membership) acceptReply(r *handshakeReply) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.adoptFormatLocked(&r.peerIdentity) {
		r.Soon = true
		return errors.New("switched to the run's older log format; retry the handshake")
	}
	if r.Refused != "" {
		return errors.New(r.Refused)
	}
	own := m.identityLocked()
	if why := own.mismatchReason(&r.peerIdentity, m.self.Founders); why != "" {
		return errors.New(why)
	}
	return nil
}

// adoptFormatLocked adopts the log format of a run that an older build has started, if this node
// has no log yet. It reports whether the format changed. The caller holds m.mu.
func (m *membership) adoptFormatLocked(other *peerIdentity) bool {
	format := firstLogFormat + uint32(other.Format-baseHandshakeFormat)
	if m.hasLog || m.self.Server != "" || other.Run == "" || other.Name != m.cfg.Run ||
		format < m.cfg.Formats.Oldest || format >= m.self.Format {
		return false
	}
	m.self.Format = format
	return true
}

// stateLocked returns the raft state that this node reports to its peers. The caller holds m.mu.
func (m *membership) stateLocked() nodeState {
	s := nodeState{
		Begun: m.runStarted, Founders: m.self.Founders, Members: m.self.Members, Votes: m.self.Members.isVoter(m.self.Server),
		Sync: m.storage.syncLatency(), Trip: m.maxLocalRTTLocked(), Clock: m.cfg.Clock(time.Now()).UnixNano(),
	}
	last, _ := m.storage.log.LastIndex()                   //nolint:errcheck // peers must not rely on an entry that cannot be read
	s.Term, _ = m.storage.stable.GetUint64(currentTermKey) //nolint:errcheck // nor on a term that cannot be read
	if m.raft != nil {
		s.Term, s.Leads = m.raft.CurrentTerm(), m.raft.State() == raft.Leader
	}
	s.Committed, s.Last = m.logPositionAt(m.commitIndexLocked()), m.logPositionAt(last)
	return s
}

// checkSnapshot returns an error if a leader's snapshot lacks committed entries. The log store
// refuses to overwrite committed entries, but a snapshot would replace the whole log.
func (m *membership) checkSnapshot(c *raft.InstallSnapshotRequest) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	committed := m.commitIndexLocked()
	if m.raft != nil && c.Term < m.raft.CurrentTerm() || c.LastLogIndex >= committed {
		return nil
	}
	return fmt.Errorf("%w: entries up to %d are committed, but the leader sent a snapshot that ends at entry %d",
		raftlog.ErrCommitted, committed, c.LastLogIndex)
}

// commitIndexLocked returns the highest index known to be committed. The caller holds m.mu.
func (m *membership) commitIndexLocked() (index uint64) {
	if m.storage.disk != nil {
		index = m.storage.disk.CommitIndex()
	}
	if m.raft != nil {
		index = max(index, m.raft.CommitIndex())
	}
	return index
}

// logPositionAt returns the position of an entry, or of the newest snapshot if that is later.
func (m *membership) logPositionAt(index uint64) logPosition {
	var newest logPosition
	if all, err := m.storage.snapshots.List(); err == nil && len(all) > 0 {
		newest = logPosition{all[0].Term, all[0].Index}
	}
	var entry raft.Log
	if index > newest.Index && m.storage.log.GetLog(index, &entry) == nil {
		return logPosition{entry.Term, entry.Index}
	}
	return newest
}

// otherNodes returns all other nodes: those in the cluster file, then members that it omits.
func (m *membership) otherNodes() []Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []Member
	seen := map[string]bool{m.cfg.Node: true}
	for _, o := range m.cfg.Members {
		if !seen[o.ID] {
			seen[o.ID] = true
			all = append(all, o)
		}
	}
	for _, s := range m.self.Members.Servers {
		if node := nodeNameFromServerID(s.ID); !seen[node] {
			seen[node] = true
			_, at := splitAddress(s.Address)
			all = append(all, Member{ID: node, Raft: at})
		}
	}
	return all
}

// memberAtAddress returns the node of a raft address. An address in the cluster file takes
// precedence.
func (m *membership) memberAtAddress(a raft.ServerAddress) Member {
	server, at := splitAddress(a)
	node := nodeNameFromServerID(raft.ServerID(server))
	for _, o := range m.cfg.Members {
		if o.ID == node {
			return o
		}
	}
	return Member{ID: node, Raft: at}
}

// ownAddress returns this node's raft address from the cluster file.
func (m *membership) ownAddress() string {
	return m.memberAtAddress(raft.ServerAddress(m.cfg.Node)).Raft
}

// pollTimeout limits how long a poll waits for a node, apart from the round trips to it.
const pollTimeout = time.Second

// pollNodes asks nodes for their state concurrently, and returns the replies by node. A non-empty
// joinAddr also asks them to admit this server at that address.
func (m *membership) pollNodes(ctx context.Context, nodes []Member, joinAddr string) map[string]handshakeReply {
	answers := make([]*handshakeReply, len(nodes))
	var wg sync.WaitGroup
	for i, o := range nodes {
		wg.Go(func() {
			c := m.newHandshake(o.ID)
			c.Ask, c.Enter = true, joinAddr
			r, err := m.cfg.Network.exchange(ctx, o, c)
			if err == nil && m.acceptReply(&r) == nil {
				answers[i] = &r
			}
		})
	}
	wg.Wait()
	byNode := map[string]handshakeReply{}
	for i, r := range answers {
		if r != nil {
			byNode[nodes[i].ID] = *r
			m.recordReply(nodes[i].ID, r)
		}
	}
	return byNode
}

// recordReply updates a peer's information from its reply. The round-trip estimate falls at once,
// but rises as an EMA with weight 1/8, since a busy machine may have delayed the reply.
func (m *membership) recordReply(node string, r *handshakeReply) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, known := m.peers[node]
	if t.maxPeerRTT = r.Stands.Trip; !known || r.rtt < t.rtt {
		t.rtt = r.rtt
	} else {
		t.rtt += (r.rtt - t.rtt) / 8
	}
	if r.Build != t.build && r.Build != build.Version() {
		m.log.Warn("another node runs a different build of weir", zap.String("other", node),
			zap.String("its build", r.Build), zap.String("own build", build.Version()))
	}
	t.lastReplyTime, t.httpAddr, t.build = time.Now(), r.HTTP, r.Build
	m.peers[node] = t
}

// withReportedAddresses returns o with the addresses that the node itself has reported, if it has
// moved or the cluster file has no HTTP address for it.
func (m *membership) withReportedAddresses(o Member) Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	if at := m.addresses[o.ID].dialOverrideAddr; at != "" {
		o.Raft, o.HTTP = at, ""
	}
	o.HTTP = cmp.Or(o.HTTP, m.peers[o.ID].httpAddr)
	return o
}

// lastReplyTime returns when a node last replied to this node, or zero if it never did.
func (m *membership) lastReplyTime(node string) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peers[node].lastReplyTime
}

// maxLocalRTTLocked returns the longest round-trip time from this node. The caller holds m.mu.
func (m *membership) maxLocalRTTLocked() (longest time.Duration) {
	for _, t := range m.peers {
		longest = max(longest, t.rtt)
	}
	return longest
}

// maxClusterRTT returns the longest known round-trip time between any two nodes.
func (m *membership) maxClusterRTT() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	longest := m.maxLocalRTTLocked()
	for _, t := range m.peers {
		longest = max(longest, t.maxPeerRTT)
	}
	return longest
}

// recordConfig saves a committed configuration that came from the log or from another node.
func (m *membership) recordConfig(c committedConfig) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := &m.self.Members
	if c.Index <= known.Index || !known.hasServer(m.self.Server) && !c.hasServer(m.self.Server) {
		return nil // c is outdated, or predates this server's membership
	}
	*known = c
	return m.self.write(m.cfg.Dir)
}

// ErrRemoved is wrapped by the error of a node that was removed from the run.
var ErrRemoved = errors.New("was removed from the cluster")

// checkRemoved returns an error if this server has been removed from the cluster.
func (m *membership) checkRemoved() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := &m.self.Members
	if known.Index == 0 || known.hasServer(m.self.Server) {
		return nil
	}
	if successor := known.serverIDOfNode(m.self.Node); successor != "" {
		return &FolderError{fmt.Errorf("%s rejoined with a new folder while %s was offline, and is now the server %s: %s", m.self.Node,
			m.cfg.Dir, successor, resyncHint)}
	}
	return &FolderError{fmt.Errorf("%s %w: to rejoin, move its folder (%s) away, restart the node, and add it with weir nodes add",
		m.self.Node, ErrRemoved, m.cfg.Dir)}
}

// setRunID saves the run ID in the identity file.
func (m *membership) setRunID(runID string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if runID == m.self.Run {
		return nil
	}
	m.self.Run = runID
	return m.self.write(m.cfg.Dir)
}
