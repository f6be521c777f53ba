package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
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
	Raft string // raft address, host:port
	HTTP string // address of its HTTP server, host:port; empty for none
}

// Config configures a Server.
type Config struct {
	Node     string       // this node's name among Members
	Members  []Member     // the initial members of the cluster
	Dir      string       // folder for the log, snapshots and identity; empty keeps everything in memory, for tests
	Run      string       // the run's name
	Network  Network      // connects to the other nodes; the caller closes it after the server
	Keys     *keys.Folder // this node's keys; nil for a cluster without keys
	Joins    bool         // the cluster already exists, so an empty folder must join it and never bootstrap
	Timeouts Timeouts
	Log      *zap.Logger
	// Formats are the log formats that the caller's state machine reads. A new log has the newest.
	Formats raftlog.Formats
	// RefusesOtherReleases is set by a state machine whose nodes must all run one release. The servers of a
	// service need not, since each of their runs keeps one build.
	RefusesOtherReleases bool
	// ErrSnapshotFormat is the error that the state machine wraps for a snapshot of another format.
	ErrSnapshotFormat error
	// Fail shuts down the node. It is called, possibly more than once, after a fatal error.
	Fail func(error)
	// Answer handles the request of another node's Server.Ask. It may be nil.
	Answer func(request []byte) ([]byte, error)
	// IsObsolete reports whether the folder's log, which has no snapshot, may be discarded. It may be nil.
	IsObsolete func(commands iter.Seq[*raft.Log]) bool

	// For tests. Zero values select the defaults.
	Trailing uint64                      // number of log entries to keep before a snapshot
	Segment  int                         // size of a log file, in bytes
	Disk     func() error                // runs before each disk write; an error fails the write
	Clock    func(t time.Time) time.Time // maps real time to this machine's clock, to simulate skew
}

// Server is a node's raft server. All methods may be called concurrently, once Start has returned.
type Server struct {
	cfg             Config
	storage         storage
	membership      *membership
	bootstrapConfig raft.Configuration // initial configuration if this node bootstraps the cluster
	electionFilter  *electionFilter    // sits between raft and the network; nil until Start
	raft            *raft.Raft         // nil until Start
	fsm             *trackingFSM       // nil until Start
	pendingBarriers sync.WaitGroup     // counts the Barrier calls that raft has not answered yet
	slowDiskLogged  bool               // the warning about a slow disk has been logged
	hasDiscardedLog bool

	firstHeartbeatTimeout time.Duration
	reloadMu              sync.Mutex // serialises changes of raft's configuration
	elections             electionHistory
	commits               commitHistory
	replacementDelay      atomic.Int64   // see DelayReplacement
	loops                 sync.WaitGroup // the pacemaker and the crash detector
	stopLoops             func()         // nil until Start
}

// Open opens the storage of a node.
func Open(cfg Config) (*Server, error) {
	if cfg.Clock == nil {
		cfg.Clock = func(t time.Time) time.Time { return t }
	}
	s := &Server{cfg: cfg}
	err := s.openStorage()
	if err != nil {
		return nil, cfg.addBuildHint(err)
	}
	if s.membership, err = newMembership(&s.cfg, s.storage); err != nil {
		return nil, errors.Join(err, s.storage.Close())
	}
	isObsolete := s.hasObsoleteLog()
	if s.membership.closed = isObsolete; cfg.Network != nil {
		cfg.Network.setMembership(s.membership)
	}
	if isObsolete {
		if err := s.discardLog(); err != nil {
			return nil, errors.Join(err, s.storage.Close())
		}
	}
	return s, nil
}

func (s *Server) openStorage() (err error) {
	c := &s.cfg
	s.storage, err = openStorage(c.Dir, c.Formats, cmp.Or(c.Segment, logSegmentBytes), c.Disk, s.failOnLogError, c.Log)
	return err
}

// failOnLogError shuts down a node whose log cannot be written. Raft itself would retry forever,
// and the other nodes would rely on a node that stores none of the entries they send.
func (s *Server) failOnLogError(err error) {
	if errors.Is(err, raftlog.ErrCommitted) {
		s.cfg.Fail(fmt.Errorf("node %s: %w: a majority of the other nodes has lost it. %s is unchanged. To resume from this node's log, stop every node and see weir nodes rescue --help", s.cfg.Node, err, s.cfg.Dir))
		return
	}
	s.cfg.Fail(fmt.Errorf("node %s: its log cannot be written: %w: make room in %s and restart the node; the other nodes continue",
		s.cfg.Node, err, s.cfg.Dir))
}

// Prepare determines this node's raft server ID by polling the other nodes. If the run has not
// started yet, Prepare waits for them.
func (s *Server) Prepare(ctx context.Context) (err error) {
	s.bootstrapConfig, err = s.membership.bootstrapOrRejoin(ctx)
	if s.storage.disk != nil {
		s.storage.disk.SetFormat(s.Format())
	}
	return err
}

// Format returns the format of the run's log. It is valid once Prepare has returned, and does not
// change during the run, even if nodes are upgraded.
func (s *Server) Format() uint32 {
	s.membership.mu.Lock()
	defer s.membership.mu.Unlock()
	return s.membership.self.Format
}

// Start starts raft, which restores the newest snapshot before Start returns, and then applies
// committed entries to the state machine.
func (s *Server) Start(fsm raft.FSM) (err error) {
	defer func() {
		panicValue := recover()
		if panicValue == nil && err == nil {
			return
		}
		if damaged := s.storage.checkNewestSnapshot(s.cfg.Dir); damaged != nil {
			err = damaged
		} else if panicValue != nil {
			panic(panicValue)
		}
	}()
	c := raft.DefaultConfig()
	heartbeat := s.cfg.Timeouts.heartbeatTimeout(s.membership.maxClusterRTT())
	c.LocalID = raft.ServerID(s.membership.self.Server)
	c.HeartbeatTimeout, c.LeaderLeaseTimeout, c.CommitTimeout = heartbeat, leaderLeaseTimeout(heartbeat), commitTimeout
	c.ElectionTimeout = s.cfg.Timeouts.electionTimeout(heartbeat, s.storage.syncLatency())
	c.MaxAppendEntries = 8 // 6 MiB of full batches; catchup.go adds to small requests
	c.BatchApplyCh = true
	c.TrailingLogs = s.countTrailingEntries()
	c.SnapshotThreshold = 1 << 62       // disables automatic snapshots: the caller decides when to take one
	c.SnapshotInterval = 24 * time.Hour // also disables automatic snapshots
	c.Logger = newRaftLogger(s.cfg.Log)
	c.NoLegacyTelemetry = true
	ctx, stop := context.WithCancel(context.Background())
	s.firstHeartbeatTimeout, s.stopLoops = heartbeat, stop
	s.electionFilter = newElectionFilter(s.membership, heartbeat, ctx.Done(), s.failOnLogError)
	s.fsm = &trackingFSM{FSM: fsm, server: s}
	r, err := raft.NewRaft(c, s.fsm, s.storage.log, s.storage.stable, s.storage.snapshots, s.electionFilter)
	if err != nil {
		return s.cfg.addBuildHint(errors.Join(s.fsm.restoreErr, fmt.Errorf("coordinator: starting raft: %w", err)))
	}
	s.raft = r
	s.electionFilter.raft.Store(r)
	s.membership.setRaft(r)
	if s.storage.disk != nil {
		s.storage.disk.raft.Store(r)
	}
	if len(s.bootstrapConfig.Servers) > 0 {
		if err := r.BootstrapCluster(s.bootstrapConfig).Error(); err != nil {
			return fmt.Errorf("coordinator: bootstrapping the raft cluster: %w", err)
		}
	}
	crashes := &crashDetector{r, s.membership, s.electionFilter, &s.elections, &s.replacementDelay}
	s.loops.Go(func() { crashes.runLoop(ctx) })
	s.loops.Go(func() { s.runPacemaker(ctx) })
	return s.membership.removeFolderID()
}

// countTrailingEntries returns how many entries stay before a snapshot: 64 MiB of large frames, at most 192 MiB.
func (s *Server) countTrailingEntries() uint64 { return cmp.Or(s.cfg.Trailing, 256) }

// trackingFSM wraps the caller's state machine to record the applied index and membership changes.
type trackingFSM struct {
	raft.FSM
	server       *Server
	restoreErr   error         // error of the last Restore, which raft does not pass on
	appliedIndex atomic.Uint64 // index of the newest entry that the state machine has applied
}

var _ raft.ConfigurationStore = (*trackingFSM)(nil)

// Apply applies an entry to the state machine and records its index.
func (l *trackingFSM) Apply(e *raft.Log) any {
	answer := l.FSM.Apply(e)
	l.appliedIndex.Store(e.Index)
	return answer
}

// StoreConfiguration records a committed membership change. Raft calls it between two entries.
func (l *trackingFSM) StoreConfiguration(index uint64, c raft.Configuration) {
	defer l.appliedIndex.Store(index)
	if err := l.server.membership.recordConfig(committedConfig{index, c.Servers}); err != nil {
		if errors.Is(err, syscall.ENOSPC) {
			err = fmt.Errorf("%w: make room in %s and restart the node; the other nodes continue", err, l.server.cfg.Dir)
		}
		l.server.cfg.Fail(err)
	}
}

// Restore loads a snapshot into the state machine and records its index.
func (l *trackingFSM) Restore(snapshot io.ReadCloser) error {
	l.restoreErr = l.FSM.Restore(snapshot)
	if newest, err := l.server.storage.snapshots.List(); err == nil && len(newest) > 0 {
		l.appliedIndex.Store(newest[0].Index)
	}
	return l.restoreErr
}

// SetRunID stores the run ID, which the caller has read from the log, in the node's identity file.
func (s *Server) SetRunID(runID string) error { return s.membership.setRunID(runID) }

// MaintainMembership joins the cluster if necessary, and monitors this server's membership until
// ctx is done. It returns an error if the node has been removed.
func (s *Server) MaintainMembership(ctx context.Context) error {
	return s.membership.reconcileMembership(ctx)
}

// IsLeader reports whether this server believes that it is the leader.
func (s *Server) IsLeader() bool { return s.raft.State() == raft.Leader }

// LeaderCh delivers true when this server gains leadership, and false when it loses it.
func (s *Server) LeaderCh() <-chan bool { return s.raft.LeaderCh() }

// Term returns this server's current raft term.
func (s *Server) Term() uint64 { return s.raft.CurrentTerm() }

// ReadStoredTerm returns the newest term that Prepare has found, in this node's folder or at its peers.
// For a node with an empty folder it is the last term that its peers have left, since they still work in theirs.
func (s *Server) ReadStoredTerm() uint64 {
	term, _ := s.storage.stable.GetUint64(currentTermKey) //nolint:errcheck // raft reports an unreadable term when it starts
	return max(term+1, s.membership.termAtJoin) - 1
}

// ReadStoredIndex returns the index of the newest entry in this node's folder.
func (s *Server) ReadStoredIndex() uint64 {
	index, _ := s.storage.log.LastIndex() //nolint:errcheck // raft reports an unreadable log when it starts
	return index
}

// Propose appends an entry to the log; raft retains its bytes. It fails on a follower.
func (s *Server) Propose(l raft.Log) raft.ApplyFuture { return s.raft.ApplyLog(l, 0) }

// Barrier waits until all earlier log entries are applied on this node. It fails on a follower.
// Raft never answers a barrier that arrives during its shutdown, so Close waits for pending
// barriers and rejects later ones.
func (s *Server) Barrier() error {
	s.membership.mu.Lock()
	closed := s.membership.closed
	if !closed {
		s.pendingBarriers.Add(1)
		defer s.pendingBarriers.Done()
	}
	s.membership.mu.Unlock()
	if closed {
		return raft.ErrRaftShutdown
	}
	return s.raft.Barrier(0).Error()
}

// VerifyLeadership returns nil once a majority has confirmed that this server is still the leader.
// It may block forever if the server is closing.
func (s *Server) VerifyLeadership() error { return s.raft.VerifyLeader().Error() }

// Snapshot takes a snapshot, unless there are no new entries or the node is shutting down.
func (s *Server) Snapshot() error { return s.takeSnapshot(s.countTrailingEntries()) }

// SnapshotKeepingLog takes a snapshot that only shortens a restart. A follower that is behind still gets
// the entries that it lacks, which may be far smaller than a snapshot.
func (s *Server) SnapshotKeepingLog() error { return s.takeSnapshot(math.MaxUint64) }

func (s *Server) takeSnapshot(trailingEntries uint64) error {
	s.reloadConfig(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailingEntries })
	err := s.raft.Snapshot().Error()
	if err == nil {
		s.cfg.Log.Info("snapshot taken", zap.Uint64("index", s.raft.AppliedIndex()))
	}
	if errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, raft.ErrRaftShutdown) {
		return nil
	}
	return err
}

// Close shuts down raft and closes its files.
func (s *Server) Close() error {
	s.membership.close()
	if s.stopLoops != nil {
		s.stopLoops()
		s.loops.Wait()
	}
	var err error
	if s.raft != nil {
		s.pendingBarriers.Wait()
		shutdown := s.raft.Shutdown()
		s.cfg.Network.interruptRPCs()
		err = shutdown.Error()
	}
	if s.electionFilter != nil {
		s.electionFilter.close()
	}
	return errors.Join(err, s.storage.Close())
}
