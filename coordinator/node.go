package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/coordinator/alarms"
	"weir/coordinator/quorum"
	"weir/coordinator/raftlog"
	"weir/coordinator/replay"
	"weir/coordinator/web"
	"weir/internal/capacity"
	"weir/internal/dirlock"
	"weir/internal/ending"
	"weir/internal/forkjoin"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/record"
	"weir/replica"
	"weir/transport"
	"weir/vec"
)

// Minimum and maximum time for which a node keeps running after its run has finished.
const (
	minServeTimeAfterRun = 2 * time.Second
	maxServeTimeAfterRun = 20 * time.Second
)

// Run runs one node until the run finishes, ctx is done, or the node fails. A leader transfers
// leadership before it shuts down.
func Run(ctx context.Context, cfg Config) error {
	if err := cfg.validate(); err != nil {
		return err
	}
	cfg.checkDescriptors(capacity.ReadOpenFileLimit())
	if cfg.Run.Problem.Float64() {
		return openProblemAndRun[float64](ctx, cfg)
	}
	return openProblemAndRun[float32](ctx, cfg)
}

// openProblemAndRun runs a node, first opening the problem if evaluation happens on the nodes.
func openProblemAndRun[T vec.Float](ctx context.Context, cfg Config) (err error) {
	cfg.programs = newProgramWatch(&cfg)
	if cfg.Run.Evaluate.By != "node" {
		return runNode[T](ctx, cfg, nil)
	}
	p, err := config.Open[T](ctx, cfg.Run, problem.Machine{
		Data: cfg.Data, Logs: filepath.Join(cfg.Dir, "trainers"), Cluster: true, Warn: cfg.programs.warn,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, problem.Close(p)) }()
	return runNode(ctx, cfg, p)
}

// node is one member of the coordinator's raft cluster. It implements raft.FSM, and connects
// its components, which have the files node_*.go.
type node[T vec.Float] struct {
	cfg             Config
	log             *zap.Logger
	subjects        transport.Subjects
	problem         problem.Problem[T] // nil unless the node evaluates (evaluate.by)
	dirLock         *dirlock.Folder    // nil if the node runs in memory
	quorum          *quorum.Server
	runRecord       *record.Run      // the run record; nil if the node runs in memory
	logRecorder     *replay.Recorder // nil unless frames are recorded
	counters        *counters
	rateLimiter     *rateLimiter
	spiller         *spiller
	downloads       *downloadServer[T]
	monitor         *nodeMonitor
	status          *statusReporter[T]
	joinPolicy      *joinPolicy
	modelCopier     *modelCopier
	startTerm       uint64     // the newest raft term when this process started
	startIndex      uint64     // the index of the newest entry in the log at that time
	interimResultMu sync.Mutex // serialises saveInterim; acquired before mu

	alarms     *alarms.Board
	leader     atomic.Pointer[leader[T]] // nil unless this node is the leader; written with mu held
	statusView atomic.Pointer[statusView]
	restartErr atomic.Pointer[RestartError] // set once the node knows that it must restart with another config

	mu                  sync.Mutex // guards the fields below
	state               *replica.State[T]
	hasMemoryForSums    bool   // see resourcePlan.sums
	problemDigest       string // of the run's problem
	signedVersionCache  versionProof
	vectorReaders       vectorReaders
	hasPlannedResources bool
	snapshots           *snapshotSchedule[T]
	digester            *digester[T]
	history             *record.History
	stateUpdatedAt      time.Time // local time that corresponds to the timestamp of the newest command
	evalQueue           evaluationQueue[T]
	checkpointer        modelCheckpointer[T]
	nameIsUnique        bool                    // no other run with this name uses the same NATS server
	fatalErr            error                   // why the node can no longer apply the log; nil if it can
	raftStarted         chan struct{}           // closed once raft has started
	runFinished         chan struct{}           // closed once the run has finished
	finishOnce          sync.Once               // closes runFinished
	genesisApplied      chan struct{}           // closed once the genesis entry, which holds the run's id, is applied
	cancelWithError     context.CancelCauseFunc // shuts the node down with an error
	noiseRequests       chan struct{}           // wakes the goroutine that draws noise ahead
}

// newNode returns a node with its components, but without a state or a log. cancel shuts it down.
func newNode[T vec.Float](cfg Config, p problem.Problem[T], cancel context.CancelCauseFunc) *node[T] {
	if cfg.programs == nil {
		cfg.programs = newProgramWatch(&cfg)
	}
	n := &node[T]{
		cfg: cfg, log: cfg.Log.With(zap.String("node", cfg.Node)), subjects: cfg.Subjects, problem: p, cancelWithError: cancel,
		counters: cmp.Or(cfg.counters, newCounters()), history: record.NewHistory(), noiseRequests: make(chan struct{}, 1),
		raftStarted: make(chan struct{}), runFinished: make(chan struct{}), genesisApplied: make(chan struct{}), nameIsUnique: !cfg.Shared,
		evalQueue: newEvaluationQueue[T](),
	}
	n.alarms = alarms.New(&n.cfg.Run, n.log)
	n.rateLimiter = &rateLimiter{
		cfg: &n.cfg, log: n.log, counters: n.counters, buckets: map[string]*tokenBucket{},
		announceBan: func(worker string) { n.publish(n.subjects.WithRun(n.runID()).Ban(), []byte(worker)) },
	}
	n.snapshots = &snapshotSchedule[T]{cfg: &n.cfg, log: n.log, mu: &n.mu, stateLocked: n.stateLocked, requests: make(chan struct{}, 1)}
	n.digester = &digester[T]{
		cfg: &n.cfg, mu: &n.mu, stateLocked: n.stateLocked, vectorReaders: &n.vectorReaders, listener: n,
		jobs: make(chan digestJob[T], maxQueuedDigests),
	}
	n.spiller = &spiller{cfg: &n.cfg, stopNode: cancel}
	n.downloads = &downloadServer[T]{
		cfg: &n.cfg, rateLimiter: n.rateLimiter, spiller: n.spiller, vectorReaders: &n.vectorReaders, publish: n.publish,
		source: &versionSource[T]{
			mu: &n.mu, stateLocked: n.stateLocked, findVersionLocked: n.findVersionLocked,
			countParameters: func() int { return n.statusView.Load().problem.Dim },
		},
	}
	n.monitor = &nodeMonitor{
		cfg: &n.cfg, log: n.log, counters: n.counters, alarms: n.alarms, statusView: &n.statusView,
		isLeader: func() bool { return n.leader.Load() != nil }, peers: web.NewPeerPoller(cfg.Node, cfg.Keys.ClientTLS()),
	}
	n.modelCopier = &modelCopier{
		dir: filepath.Join(cfg.Dir, "run"), log: n.log, requests: make(chan struct{}, 1),
		mu: &n.mu, missing: map[record.SavedModel]bool{}, updateRecordLocked: n.updateFinalRecordLocked,
	}
	n.checkpointer.copier = n.modelCopier
	n.status = &statusReporter[T]{
		cfg: &n.cfg, log: n.log, counters: n.counters, alarms: n.alarms, monitor: n.monitor, statusView: &n.statusView,
		findSessions: n.findSessions, saveInterim: n.saveInterim, raftStarted: n.raftStarted, isCopyingModels: n.modelCopier.isBusy.Load,
		mu: &n.mu, stateLocked: n.stateLocked, history: n.history, details: statusDetails[T]{mu: &n.mu, stateLocked: n.stateLocked},
	}
	n.joinPolicy = &joinPolicy{cfg: &n.cfg, statusView: &n.statusView}
	return n
}

func runNode[T vec.Float](ctx context.Context, cfg Config, p problem.Problem[T]) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	n := newNode(cfg, p, cancel)
	n.joinPolicy.configDigest = cfg.Run.Digest()
	defer n.monitor.peers.Close()
	exitErr := make(chan error, 1)
	go func() {
		stopHTTP := n.status.startHTTP(ctx)
		err := n.status.runStartupStep("is reading its log", n.openStorage)
		if err == nil {
			err = n.serve(ctx)
			n.saveOrRemoveInterimResult()
		}
		stopHTTP()
		if closeErr := n.close(); err == nil { // an earlier error would have the same cause
			err = closeErr
		}
		exitErr <- n.prepareRestart(err)
	}()
	select {
	case err := <-exitErr:
		return err
	case <-ctx.Done():
	}
	return n.awaitShutdown(ctx, exitErr)
}

// diskCheckInterval is how often a node that is shutting down checks whether its disk has hung.
const diskCheckInterval = 2 * time.Second

// awaitShutdown waits for the node to shut down. It gives up if the disk hangs, because writes
// cannot be cancelled.
func (n *node[T]) awaitShutdown(ctx context.Context, exitErr <-chan error) error {
	for {
		select {
		case err := <-exitErr:
			return err
		case <-time.After(diskCheckInterval):
		}
		select {
		case <-n.raftStarted: // the raft storage is open
			if err := n.quorum.CheckDisk(); err != nil {
				return errors.Join(shutdownError(ctx),
					fmt.Errorf("node %s is exiting without waiting for its disk: %w; all acknowledged entries are already stored", n.cfg.Node, err))
			}
		default:
		}
	}
}

// openStorage locks the node's folder and opens the run record, the state and the raft log.
func (n *node[T]) openStorage() (err error) {
	if n.cfg.Dir != "" {
		if n.dirLock, err = dirlock.Lock(n.cfg.Dir); err != nil {
			return fmt.Errorf("node %s: %w", n.cfg.Node, err)
		}
		if n.runRecord, err = n.openRecord(); err != nil {
			return err
		}
	}
	s, err := n.newState(&replaySink{journalSink: journalSink{n.runRecord, n.history}})
	if err != nil {
		return err
	}
	n.setStateLocked(s)
	n.quorum, err = quorum.Open(n.quorumConfig())
	if n.monitor.quorum, n.status.quorum, n.modelCopier.quorum = n.quorum, n.quorum, n.quorum; err != nil || n.cfg.Dir == "" {
		return err
	}
	ledgerDir := filepath.Join(n.cfg.Dir, "ledger")
	_, statErr := os.Stat(ledgerDir)
	if n.quorum.HasDiscardedLog() {
		err = os.RemoveAll(ledgerDir)
	}
	if err == nil && (n.cfg.RecordFrames || statErr == nil) { // continue an existing recording, to avoid a gap
		n.logRecorder, err = replay.OpenRecorder(ledgerDir)
	}
	return err
}

// newState returns the initial state, before any entry is applied.
func (n *node[T]) newState(rows replica.Rows) (*replica.State[T], error) {
	s, err := replica.New[T](n.cfg.Run, rows)
	if err == nil && n.cfg.Resume {
		s.AllowResume()
	}
	return s, err
}

// stateLocked returns the replicated state. Components must not keep it: a snapshot replaces it.
func (n *node[T]) stateLocked() *replica.State[T] { return n.state }

func (n *node[T]) quorumConfig() quorum.Config {
	c := &n.cfg
	return quorum.Config{
		Node: c.Node, Members: c.Members, Dir: c.Dir, Run: c.Run.Name, Network: c.Raft, Keys: c.Keys, Timeouts: c.Timeouts, Log: n.log,
		Formats: logFormats, RefusesOtherReleases: true, ErrSnapshotFormat: replica.ErrFormat, Fail: n.cancelWithError,
		Answer: n.modelCopier.answerRequest, IsObsolete: c.isUnstartedOtherRun,
		Trailing: c.trailingEntries, Segment: c.segmentBytes, Disk: c.diskWriteHook, Clock: c.wallClock,
	}
}

// setStateLocked replaces the replicated state, at startup or after restoring a snapshot. At
// startup the lock is not needed, because no other goroutine uses the state yet.
func (n *node[T]) setStateLocked(s *replica.State[T]) {
	n.state, n.stateUpdatedAt = s, time.Now()
	n.sizeForModelLocked()
	n.publishStatusLocked()
}

// sizeForModelLocked sizes the node's buffers for the model, once the problem is known.
func (n *node[T]) sizeForModelLocked() {
	if n.state.Problem == nil {
		return
	}
	n.problemDigest = n.state.Problem.Digest()
	n.state.Model.UseCores(countCommitCores(&n.cfg.Run, runtime.GOMAXPROCS(0)), forkjoin.RunAll)
	n.downloads.resetVersionsLocked(n.state)
	if l := n.leader.Load(); l != nil {
		l.updateQueue.bufferQuota.resize(n.state.Model.Dense())
	}
}

// newJournalSink returns the sink to which the journal writes its rows.
func (n *node[T]) newJournalSink() replica.Rows { return journalSink{n.runRecord, n.history} }

// serve starts raft and the node's background goroutines, and blocks until the node must shut down.
func (n *node[T]) serve(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	inner, stop := context.WithCancel(ctx)
	defer stop()
	n.status.startupStep.Store("is waiting for the other nodes to report the state of the run")
	if err := n.quorum.Prepare(ctx); ctx.Err() != nil { // cancelled while waiting for the other nodes
		return shutdownError(ctx)
	} else if err != nil {
		return err
	}
	n.startTerm, n.startIndex = n.quorum.ReadStoredTerm(), n.quorum.ReadStoredIndex()
	if n.logRecorder != nil {
		n.logRecorder.Format = n.quorum.Format()
	}
	start := func() error { return n.recoverPanic(func() error { return n.quorum.Start(n) }) }
	if err := n.status.runStartupStep("is reading its snapshot", start); err != nil {
		return cmp.Or(shutdownError(ctx), err) // raft's own error does not say why the snapshot was refused
	}
	close(n.raftStarted)
	if n.cfg.receiveStatus != nil {
		n.cfg.receiveStatus(n.status)
	}
	select {
	case <-n.runFinished:
		n.log.Warn("the run of this folder is over; "+replica.AdviseAfterEnd(n.statusView.Load().run.Stopped, n.cfg.Run.Rules()),
			zap.String("record", filepath.Join(n.cfg.Dir, "run")))
	default:
	}
	if n.cfg.Shared {
		wg.Go(func() { n.watchNameCollisions(inner) })
	}
	wg.Go(func() { n.serveDownloads(inner) })
	wg.Go(func() { n.snapshots.runLoop(inner, n.quorum.Snapshot, n.quorum.SnapshotKeepingLog) })
	wg.Go(func() { n.digester.runLoop(inner) })
	wg.Go(func() { n.modelCopier.runLoop(inner) })
	wg.Go(func() { n.runNoiseLoop(inner) })
	wg.Go(func() { n.watchLeadership(inner) })
	wg.Go(func() { n.monitor.watchClockJumps(inner) })
	wg.Go(func() { n.monitor.watchNodes(inner, n.forwardClockSamples) })
	wg.Go(func() { n.monitor.runLinkMeter(inner) })
	wg.Go(func() {
		if err := n.quorum.MaintainMembership(inner); err != nil {
			n.cancelWithError(err)
		}
	})
	select {
	case <-ctx.Done():
		if shutdownError(ctx) == nil {
			n.logDigestAtStop()
		}
		n.quorum.TransferLeadership()
		return shutdownError(ctx)
	case <-n.runFinished:
	}
	n.modelCopier.copyMissing(ctx) // while the other nodes still run
	stopped, level := n.statusView.Load().run.Stopped, zap.InfoLevel
	if replica.Failed(stopped) != "" {
		level = zap.ErrorLevel
	}
	n.log.Log(level, "run finished", zap.String("stopped", stopped))
	if level == zap.ErrorLevel && n.statusView.Load().run.Version > 0 {
		n.log.Info(replica.AdviseAfterEnd(stopped, n.cfg.Run.Rules()))
	}
	n.takeFinalSnapshot(ending.Reason(stopped))
	n.keepServingAfterRun(ctx)
	return shutdownError(ctx)
}

// takeFinalSnapshot lets a restarted node see, without a quorum, that the run has finished. The launch of a
// prepared script reads that from the summary, and would wait for several models to be written only to delete them.
func (n *node[T]) takeFinalSnapshot(stopped ending.Reason) {
	if n.cfg.Run.Problem.IsPrepared() && stopped.IsComplete() {
		return
	}
	if err := n.quorum.Snapshot(); err != nil {
		n.log.Warn("cannot take the final snapshot", zap.Error(err))
	}
}

// countCommitCores returns the cores that a commit may use. A node of a prepared script shares its machine with
// that script's data loader, which continues meanwhile.
func countCommitCores(run *config.Config, available int) int {
	if run.Problem.IsPrepared() {
		return forkjoin.CountBackgroundCores(available)
	}
	return available
}

// serveDownloads runs the download server, once the run has its id, until ctx is done.
func (n *node[T]) serveDownloads(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-n.genesisApplied:
	}
	if err := n.downloads.serve(ctx, n.subjects.WithRun(n.runID())); err != nil {
		n.cancelWithError(err)
	}
}

// keepServingAfterRun keeps the node running until the other nodes have finished and written their
// records, because a lagging node needs a majority to catch up. With Config.Stay it waits until ctx
// is done.
func (n *node[T]) keepServingAfterRun(ctx context.Context) {
	if n.cfg.Stay {
		<-ctx.Done()
		return
	}
	n.quorum.DelayReplacement(2 * web.PeerPollInterval) // the leader may exit one poll before this node
	finished := map[string]bool{n.cfg.Node: true}
	startTime := time.Now()
	// Each worker asks for its last outcomes.
	minTime := protocol.LengthenDuration(protocol.ChooseStretch(len(n.cfg.Workers)), minServeTimeAfterRun)
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(web.PeerPollInterval):
		}
		members := n.quorum.Members()
		if n.cfg.HTTP != nil {
			for id, r := range n.monitor.pollPeers(ctx, members) {
				finished[id] = finished[id] || r.Node.Finished
			}
		}
		elapsed := time.Since(startTime)
		havePeersFinished := n.cfg.HTTP == nil || len(finished) == len(members) && allTrue(finished)
		if elapsed >= minTime && havePeersFinished || elapsed >= maxServeTimeAfterRun {
			return
		}
	}
}

func allTrue(flags map[string]bool) bool {
	for _, yes := range flags {
		if !yes {
			return false
		}
	}
	return true
}

// shutdownError returns the error that cancelled ctx, or nil after a requested shutdown.
func shutdownError(ctx context.Context) error {
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

func (n *node[T]) close() error {
	var err error
	if n.quorum != nil {
		err = n.quorum.Close()
	}
	if n.logRecorder != nil {
		err = errors.Join(err, n.logRecorder.Close())
	}
	if n.runRecord != nil {
		err = errors.Join(err, n.runRecord.Close())
	}
	if n.cfg.HTTP != nil {
		n.cfg.HTTP.Close()
	}
	if n.dirLock != nil {
		err = errors.Join(err, n.dirLock.Close())
	}
	return err
}

// publish sends a message on a best-effort basis; the receiver asks again if it is lost.
func (n *node[T]) publish(subject string, data []byte) {
	if err := n.cfg.Conn.Publish(subject, data); err != nil {
		n.log.Debug("cannot publish message", zap.String("subject", subject), zap.Error(err))
	}
}

// runTimeLocked returns the current run time in nanoseconds. It does not advance before the run
// starts.
func (n *node[T]) runTimeLocked() int64 {
	if !n.state.Ledger.Started() {
		return n.state.Time
	}
	return n.state.Time + int64(time.Since(n.stateUpdatedAt))
}

// logFormats is the range of log formats that this build can read.
var logFormats = raftlog.Formats{Oldest: replica.LogFormat, Newest: replica.NewestLogFormat}

// modelBytes returns the size in bytes of an uncompressed model. The result is a small placeholder
// until the problem is known.
func (n *node[T]) modelBytes() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.state.Model.Dense()
}

// findVersionLocked returns a version that is the newest or is being evaluated, and otherwise nil.
func (n *node[T]) findVersionLocked(number uint64) *ledger.Version[T] {
	for _, v := range []*ledger.Version[T]{n.evalQueue.current, n.state.Model.Newest(), n.findGroupBaseLocked(number)} {
		if v != nil && v.Number == number && n.state.Problem != nil {
			return v
		}
	}
	return nil
}
