package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/coordinator/raftlog"
	"weir/internal/build"
)

// Network connects a node with the others: raft's transport, and the exchange of identities before
// it.
type Network interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
	// introduce sets the identity with which this node answers; callers wait until then.
	introduce(m *membership)
	// ask sends a greeting to a member's node and returns the reply.
	ask(ctx context.Context, to Member, c call) (reply, error)
}

// membership is a node's place in the cluster: its server, the other members, and what it tells
// them.
type membership struct {
	cfg     *Config
	log     *zap.Logger
	storage storage

	mu      sync.Mutex
	self    identity
	newest  position   // end of the newest log among the nodes that answered rejoin and do not lead
	logged  bool       // the folder holds a log
	begun   bool       // the run has begun, here or elsewhere
	raft    *raft.Raft // nil while it does not run
	closed  bool
	waiting map[string]candidate   // servers that asked to join, by id; the leader handles them
	invited map[string]bool        // nodes that an operator is adding
	moved   map[string]whereabouts // by node that called
	trips   map[string]trip        // by node that answered
}

// trip is what a node's answers tell: the round trip from here, its longest one to any node, and
// the node itself.
type trip struct {
	here, longest time.Duration
	heard         time.Time // when it last answered
	http, build   string    // as it says
}

// candidate is a server that asks to join.
type candidate struct {
	node, at string
	asked    time.Time
	denied   string // why it may not join, or empty
}

// errEnding is the answer of a node that ends.
var errEnding = errors.New("the node is ending")

func newMembership(cfg *Config, s storage) (*membership, error) {
	m := &membership{
		cfg: cfg, log: cfg.Log, storage: s, waiting: map[string]candidate{}, invited: map[string]bool{},
		trips: map[string]trip{}, moved: map[string]whereabouts{},
	}
	var err error
	if m.logged, err = raft.HasExistingState(s.log, s.stable, s.snapshots); err != nil {
		return nil, fmt.Errorf("coordinator: reading the log: %w", err)
	}
	before, err := readIdentity(cfg.Dir, cfg.Node)
	switch {
	case m.logged && err == nil:
		m.self, m.begun = before, true
	case m.logged:
		return nil, err
	default: // a folder without a log is a new one, but may have heard that the run has begun
		m.self, m.begun = newIdentity(cfg.Node, cfg.Formats.Newest), cfg.Joins || err == nil && before.Server != cfg.Node
	}
	return m, nil
}

// runs records that raft has started.
func (m *membership) runs(r *raft.Raft) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.raft = r
}

// close refuses further calls.
func (m *membership) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
}

// who identifies this node to others. The caller holds the lock.
func (m *membership) who() who {
	return who{
		Format: greetingFormat + int(m.self.Format-firstFormat), Name: m.cfg.Run, Run: m.self.Run,
		Node: m.self.Node, Server: m.self.Server, Folder: m.self.Folder,
		HTTP: m.where(raft.ServerAddress(m.cfg.Node)).HTTP, Build: build.Version(),
	}
}

// call is this node's greeting to a node or a server.
func (m *membership) call(to string) call {
	m.mu.Lock()
	defer m.mu.Unlock()
	return call{who: m.who(), To: to, At: m.own()}
}

// answer answers another node's call.
func (m *membership) answer(c *call) reply {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := reply{who: m.who(), Soon: m.closed || m.self.Server == ""}
	switch {
	case m.closed:
		r.Refused = errEnding.Error()
	default:
		r.Refused = r.strange(&c.who, m.self.Founders)
	}
	if r.Refused == "" {
		r.Refused = r.misdialled(c)
	}
	if r.Refused != "" || !c.Ask {
		return r
	}
	m.greetedFrom(c)
	r.Stands = m.stands()
	if c.Enter != "" {
		maps.DeleteFunc(m.waiting, func(_ string, o candidate) bool { return time.Since(o.asked) > askedFor })
		r.Stands.Denied = m.waiting[c.Server].denied
		m.waiting[c.Server] = candidate{c.Node, c.Enter, time.Now(), r.Stands.Denied}
	}
	return r
}

// check returns why this node must not talk to the one that answered.
func (m *membership) check(r *reply) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.follow(&r.who) {
		r.Soon = true
		return errors.New("the run has an earlier format than new ones")
	}
	if r.Refused != "" {
		return errors.New(r.Refused)
	}
	own := m.who()
	if why := own.strange(&r.who, m.self.Founders); why != "" {
		return errors.New(why)
	}
	return nil
}

// follow takes over the format of a run that an earlier build has begun, if this node has no log
// yet. It reports whether that is another one. The caller holds the lock.
func (m *membership) follow(other *who) bool {
	format := firstFormat + uint32(other.Format-greetingFormat)
	if m.logged || m.self.Server != "" || other.Run == "" || other.Name != m.cfg.Run ||
		format < m.cfg.Formats.Oldest || format >= m.self.Format {
		return false
	}
	m.self.Format = format
	return true
}

// stands is the state of the run here. The caller holds the lock.
func (m *membership) stands() standing {
	s := standing{
		Begun: m.begun, Founders: m.self.Founders, Members: m.self.Members, Votes: m.self.Members.voter(m.self.Server),
		Sync: m.storage.sync(), Trip: m.trip(), Clock: m.cfg.Clock(time.Now()).UnixNano(),
	}
	last, _ := m.storage.log.LastIndex()            //nolint:errcheck // others must not count on an entry that cannot be read
	s.Term, _ = m.storage.stable.GetUint64(keyTerm) //nolint:errcheck // the same
	if m.raft != nil {
		s.Term, s.Leads = m.raft.CurrentTerm(), m.raft.State() == raft.Leader
	}
	s.Committed, s.Last = m.at(m.committed()), m.at(last)
	return s
}

// forgets reports whether a leader's snapshot lacks committed entries. The log's files protect them
// from being overwritten, but a snapshot replaces the whole log.
func (m *membership) forgets(c *raft.InstallSnapshotRequest) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	committed := m.committed()
	if m.raft != nil && c.Term < m.raft.CurrentTerm() || c.LastLogIndex >= committed {
		return nil
	}
	return fmt.Errorf("%w: entries up to %d are committed, and a snapshot that ends at entry %d would take their place",
		raftlog.ErrCommitted, committed, c.LastLogIndex)
}

// committed is the newest entry known to be committed. The caller holds the lock.
func (m *membership) committed() (index uint64) {
	if m.storage.disk != nil {
		index = m.storage.disk.Committed()
	}
	if m.raft != nil {
		index = max(index, m.raft.CommitIndex())
	}
	return index
}

// at is the position of an entry, or of the newest snapshot if that is later.
func (m *membership) at(index uint64) position {
	var newest position
	if all, err := m.storage.snapshots.List(); err == nil && len(all) > 0 {
		newest = position{all[0].Term, all[0].Index}
	}
	var entry raft.Log
	if index > newest.Index && m.storage.log.GetLog(index, &entry) == nil {
		return position{entry.Term, entry.Index}
	}
	return newest
}

// others are the other nodes of the cluster file, and members that it does not name.
func (m *membership) others() []Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []Member
	named := map[string]bool{m.cfg.Node: true}
	for _, o := range m.cfg.Members {
		if !named[o.ID] {
			named[o.ID] = true
			all = append(all, o)
		}
	}
	for _, s := range m.self.Members.Servers {
		if node := nodeOf(s.ID); !named[node] {
			named[node] = true
			_, at := splitAddress(s.Address)
			all = append(all, Member{ID: node, Raft: at})
		}
	}
	return all
}

// where returns a server's node and its present address.
func (m *membership) where(a raft.ServerAddress) Member {
	server, at := splitAddress(a)
	node := nodeOf(raft.ServerID(server))
	for _, o := range m.cfg.Members {
		if o.ID == node {
			return o
		}
	}
	return Member{ID: node, Raft: at}
}

// own is this node's address.
func (m *membership) own() string { return m.where(raft.ServerAddress(m.cfg.Node)).Raft }

// askWithin is the timeout of a request.
const askWithin = time.Second

// askAll asks nodes concurrently, and returns the answers by node.
func (m *membership) askAll(ctx context.Context, nodes []Member, enter string) map[string]reply {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	answers := make([]*reply, len(nodes))
	var all sync.WaitGroup
	for i, o := range nodes {
		all.Go(func() {
			c := m.call(o.ID)
			c.Ask, c.Enter = true, enter
			r, err := m.cfg.Network.ask(ctx, o, c)
			if err == nil && m.check(&r) == nil {
				answers[i] = &r
			}
		})
	}
	all.Wait()
	by := map[string]reply{}
	for i, r := range answers {
		if r != nil {
			by[nodes[i].ID] = *r
			m.noteTrip(nodes[i].ID, r)
		}
	}
	return by
}

// noteTrip notes how long a node took to answer. What is noted falls at once and rises slowly,
// since an answer may have waited for a busy machine.
func (m *membership) noteTrip(node string, r *reply) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, known := m.trips[node]
	if t.longest = r.Stands.Trip; !known || r.took < t.here {
		t.here = r.took
	} else {
		t.here += (r.took - t.here) / 8
	}
	if r.Build != t.build && r.Build != build.Version() {
		m.log.Warn("another node is of another build: run one build on all machines", zap.String("other", node),
			zap.String("its build", r.Build), zap.String("own build", build.Version()))
	}
	t.heard, t.http, t.build = time.Now(), r.HTTP, r.Build
	m.trips[node] = t
}

// shown adds the HTTP address that a node has told, if the cluster file does not name it, or it has
// moved.
func (m *membership) shown(o Member) Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	if at := m.moved[o.ID].taken; at != "" {
		o.Raft, o.HTTP = at, ""
	}
	o.HTTP = cmp.Or(o.HTTP, m.trips[o.ID].http)
	return o
}

// heard is when a node last answered this one; zero if it never did.
func (m *membership) heard(node string) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.trips[node].heard
}

// trip is the longest round trip from this node. The caller holds the lock.
func (m *membership) trip() (longest time.Duration) {
	for _, t := range m.trips {
		longest = max(longest, t.here)
	}
	return longest
}

// distance is the longest round trip between any two nodes, as far as this one knows.
func (m *membership) distance() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	longest := m.trip()
	for _, t := range m.trips {
		longest = max(longest, t.longest)
	}
	return longest
}

// learn records a committed configuration, from the log or from another node.
func (m *membership) learn(c members) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := &m.self.Members
	if c.Index <= known.Index || !known.has(m.self.Server) && !c.has(m.self.Server) { // older, or from before this server joined
		return nil
	}
	*known = c
	return m.self.write(m.cfg.Dir)
}

// ErrRemoved is wrapped by the error of a node that was removed from the run.
var ErrRemoved = errors.New("was removed from the cluster")

// out returns an error if this server has been removed.
func (m *membership) out() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := &m.self.Members
	if known.Index == 0 || known.has(m.self.Server) {
		return nil
	}
	if now := known.of(m.self.Node); now != "" {
		return &FolderError{fmt.Errorf("%s got a new folder while this one (%s) was away, and is the server %s now: %s", m.self.Node,
			m.cfg.Dir, now, copyAgain)}
	}
	return &FolderError{fmt.Errorf("%s %w: to have it back, move its folder away (%s), start it again, and add it with weir nodes add",
		m.self.Node, ErrRemoved, m.cfg.Dir)}
}

// began records the run's id.
func (m *membership) began(run string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if run == m.self.Run {
		return nil
	}
	m.self.Run = run
	return m.self.write(m.cfg.Dir)
}
