package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/coordinator/raftlog"
	"weir/keys"
)

// Member is a node of the cluster.
type Member struct {
	ID   string
	Raft string // its raft's address, host:port
	HTTP string // address of its HTTP server, host:port; empty for none
}

// Config has the inputs of a server.
type Config struct {
	Node     string       // this node's name among Members
	Members  []Member     // of the cluster as it begins
	Dir      string       // log, snapshots and identity lie here; empty keeps everything in memory, for tests
	Run      string       // the run's name
	Network  Network      // to the other nodes; the caller closes it after the server
	Keys     *keys.Folder // this node's keys; nil for a cluster without keys
	Joins    bool         // the log has begun, so an empty folder never founds one
	Timeouts Timeouts
	Log      *zap.Logger
	// Formats are the log formats that the caller's state machine reads. A new log has the newest.
	Formats raftlog.Formats
	// ErrSnapshotFormat is the error that the state machine wraps for a snapshot of another format.
	ErrSnapshotFormat error
	// Fail ends the node. It is called, perhaps more than once, when the server cannot go on.
	Fail func(error)

	// For tests. Zero values select the defaults.
	Trailing uint64                      // entries before a snapshot that stay in the log
	Segment  int                         // size of a log file, in bytes
	Disk     func() error                // runs before each write to disk, which fails with its error
	Clock    func(t time.Time) time.Time // what the machine's clock shows at t
}

// Server is a node's raft server. All methods may be called concurrently, once Start has returned.
type Server struct {
	cfg      Config
	storage  storage
	place    *membership
	founding raft.Configuration // of a run that begins now
	votes    *elections         // between raft and the network; nil until Start
	raft     *raft.Raft         // nil until Start
	learner  *learner           // the same
	barriers sync.WaitGroup     // raft has not answered them yet
	slow     bool               // it was logged that a disk is slow
}

// Open opens the storage of a node.
func Open(cfg Config) (*Server, error) {
	if cfg.Clock == nil {
		cfg.Clock = func(t time.Time) time.Time { return t }
	}
	s := &Server{cfg: cfg}
	var err error
	if s.storage, err = openStorage(cfg.Dir, cfg.Formats, cmp.Or(cfg.Segment, logSegment), cfg.Disk, s.logFails, cfg.Log); err != nil {
		return nil, cfg.writtenBy(err)
	}
	if s.place, err = newMembership(&s.cfg, s.storage); err != nil {
		return nil, errors.Join(err, s.storage.Close())
	}
	if cfg.Network != nil {
		cfg.Network.introduce(s.place)
	}
	return s, nil
}

// logFails ends a node whose log cannot be written. Raft itself would retry without end, and the
// other nodes would count on a node that stores none of the entries they send.
func (s *Server) logFails(err error) {
	if errors.Is(err, raftlog.ErrCommitted) {
		s.cfg.Fail(fmt.Errorf("node %s: %w: a majority of the other nodes has lost it. Nothing is changed in %s. To go on with what it holds, stop every node and see weir nodes rescue --help", s.cfg.Node, err, s.cfg.Dir))
		return
	}
	s.cfg.Fail(fmt.Errorf("node %s: its log cannot be written: %w: make room in %s and start it again; the others go on",
		s.cfg.Node, err, s.cfg.Dir))
}

// Prepare decides which raft server this node is. For that it asks the other nodes, and waits for
// them if the run has not begun.
func (s *Server) Prepare(ctx context.Context) (err error) {
	s.founding, err = s.place.start(ctx)
	if s.storage.disk != nil {
		s.storage.disk.SetFormat(s.Format())
	}
	return err
}

// Format is the format of the run's log, once Prepare has returned. It does not change while the
// run lasts, whatever builds the nodes have.
func (s *Server) Format() uint32 {
	s.place.mu.Lock()
	defer s.place.mu.Unlock()
	return s.place.self.Format
}

// Start starts raft, which restores the newest snapshot before Start returns, and applies the log
// to the machine from then on.
func (s *Server) Start(machine raft.FSM) (err error) {
	defer func() {
		why := recover()
		if why == nil && err == nil {
			return
		}
		if damaged := s.storage.damaged(s.cfg.Dir); damaged != nil {
			err = damaged
		} else if why != nil {
			panic(why)
		}
	}()
	c := raft.DefaultConfig()
	heartbeat := s.cfg.Timeouts.heartbeat(s.place.distance())
	c.LocalID = raft.ServerID(s.place.self.Server)
	c.HeartbeatTimeout, c.LeaderLeaseTimeout, c.CommitTimeout = heartbeat, lease(heartbeat), commitWait
	c.ElectionTimeout = s.cfg.Timeouts.election(heartbeat, s.storage.sync())
	c.MaxAppendEntries = 8 // 6 MiB of full batches
	c.BatchApplyCh = true
	c.TrailingLogs = cmp.Or(s.cfg.Trailing, 256) // 64 MiB of large frames, at most 192 MiB
	c.SnapshotThreshold = 1 << 62                // the machine says when one is due
	c.SnapshotInterval = 24 * time.Hour          // the same
	c.Logger = hclogTo(s.cfg.Log)
	c.NoLegacyTelemetry = true
	s.votes = newElections(s.place, heartbeat, s.logFails)
	s.learner = &learner{FSM: machine, server: s}
	r, err := raft.NewRaft(c, s.learner, s.storage.log, s.storage.stable, s.storage.snapshots, s.votes)
	if err != nil {
		return s.cfg.writtenBy(errors.Join(s.learner.unrestored, fmt.Errorf("coordinator: starting raft: %w", err)))
	}
	s.raft = r
	s.votes.raft.Store(r)
	s.place.runs(r)
	if s.storage.disk != nil {
		s.storage.disk.raft.Store(r)
	}
	if len(s.founding.Servers) > 0 {
		if err := r.BootstrapCluster(s.founding).Error(); err != nil {
			return fmt.Errorf("coordinator: beginning the log: %w", err)
		}
	}
	return nil
}

// learner is the machine that raft applies the log to. It also records the members.
type learner struct {
	raft.FSM
	server     *Server
	unrestored error         // why the machine refused the last snapshot, which raft does not tell
	applied    atomic.Uint64 // the newest entry that the machine has taken
}

var _ raft.ConfigurationStore = (*learner)(nil)

// Apply passes on an entry.
func (l *learner) Apply(e *raft.Log) any {
	answer := l.FSM.Apply(e)
	l.applied.Store(e.Index)
	return answer
}

// StoreConfiguration records the members. Raft calls it between two entries.
func (l *learner) StoreConfiguration(index uint64, c raft.Configuration) {
	defer l.applied.Store(index)
	if err := l.server.place.learn(members{index, c.Servers}); err != nil {
		if errors.Is(err, syscall.ENOSPC) {
			err = fmt.Errorf("%w: make room in %s and start it again; the others go on", err, l.server.cfg.Dir)
		}
		l.server.cfg.Fail(err)
	}
}

// Restore passes on a snapshot.
func (l *learner) Restore(snapshot io.ReadCloser) error {
	l.unrestored = l.FSM.Restore(snapshot)
	if newest, err := l.server.storage.snapshots.List(); err == nil && len(newest) > 0 {
		l.applied.Store(newest[0].Index)
	}
	return l.unrestored
}

// Began records the id of the run, which the log has given.
func (s *Server) Began(run string) error { return s.place.began(run) }

// KeepPlace keeps this server a member until ctx is done. It returns an error when the node has
// been removed.
func (s *Server) KeepPlace(ctx context.Context) error { return s.place.keepPlace(ctx) }

// Leads reports whether this server leads, as far as it knows.
func (s *Server) Leads() bool { return s.raft.State() == raft.Leader }

// LeaderCh tells when this server has become the leader, and when it leads no longer.
func (s *Server) LeaderCh() <-chan bool { return s.raft.LeaderCh() }

// Term is the newest term that this server knows.
func (s *Server) Term() uint64 { return s.raft.CurrentTerm() }

// Propose proposes an entry, whose bytes raft keeps. Only a leader can.
func (s *Server) Propose(l raft.Log) raft.ApplyFuture { return s.raft.ApplyLog(l, 0) }

// Barrier waits until all earlier entries of the log are applied here. Only a leader can. Raft
// never answers a barrier that it gets during its shutdown, so Close waits for those under way and
// refuses later ones.
func (s *Server) Barrier() error {
	s.place.mu.Lock()
	closed := s.place.closed
	if !closed {
		s.barriers.Add(1)
		defer s.barriers.Done()
	}
	s.place.mu.Unlock()
	if closed {
		return raft.ErrRaftShutdown
	}
	return s.raft.Barrier(0).Error()
}

// Confirm returns nil once a majority has confirmed that this server still leads. It may never
// return while the server closes.
func (s *Server) Confirm() error { return s.raft.VerifyLeader().Error() }

// Snapshot takes a snapshot, unless there is nothing new or the node is ending.
func (s *Server) Snapshot() error {
	err := s.raft.Snapshot().Error()
	if err == nil {
		s.cfg.Log.Info("snapshot taken", zap.Uint64("index", s.raft.AppliedIndex()))
	}
	if errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, raft.ErrRaftShutdown) {
		return nil
	}
	return err
}

// HandOver has another server lead, if this one does.
func (s *Server) HandOver() {
	if !s.Leads() {
		return
	}
	if err := s.raft.LeadershipTransfer().Error(); err != nil {
		s.cfg.Log.Warn("leadership was not handed over", zap.Error(err))
	}
}

// Close ends raft and closes its files.
func (s *Server) Close() error {
	s.place.close()
	var err error
	if s.raft != nil {
		s.barriers.Wait()
		err = s.raft.Shutdown().Error()
	}
	if s.votes != nil {
		s.votes.close()
	}
	return errors.Join(err, s.storage.Close())
}
