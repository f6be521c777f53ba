package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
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
	"weir/internal/dirlock"
	"weir/problem"
	"weir/record"
	"weir/replica"
	"weir/transport"
	"weir/vec"
)

// Minimum and maximum time for which a node keeps running after the end of its run.
const (
	lingers       = 2 * time.Second
	lingersAtMost = 20 * time.Second
)

// Run runs one node until the run is over, ctx is done, or the node cannot continue. A leader hands
// over before it ends.
func Run(ctx context.Context, cfg Config) error {
	if err := cfg.validate(); err != nil {
		return err
	}
	if cfg.Run.Problem.Float64() {
		return launch[float64](ctx, cfg)
	}
	return launch[float32](ctx, cfg)
}

// launch runs a node, with the problem if the node is to evaluate it.
func launch[T vec.Float](ctx context.Context, cfg Config) (err error) {
	if cfg.Run.Evaluate.By != "node" {
		return run[T](ctx, cfg, nil)
	}
	p, err := config.Open[T](ctx, cfg.Run, problem.Machine{Data: cfg.Data, Logs: filepath.Join(cfg.Dir, "trainers"), Cluster: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, problem.Close(p)) }()
	return run(ctx, cfg, p)
}

// node is one node of the coordinator.
type node[T vec.Float] struct {
	cfg      Config
	config   string // the digest of the run's configuration
	log      *zap.Logger
	subjects transport.Subjects
	problem  problem.Problem[T] // nil unless the node evaluates (evaluate.by)
	folder   *dirlock.Folder    // nil in memory
	quorum   *quorum.Server
	rec      *record.Run      // nil in memory
	recorder *replay.Recorder // nil unless frames are recorded
	counts   *counters
	budgets  budgets

	neighbours *web.Neighbours
	alarms     *alarms.Board
	lead       atomic.Pointer[lead[T]] // nil unless this node leads; set with the lock held
	shown      atomic.Pointer[shown]
	restart    atomic.Pointer[RestartError] // set once the node knows that it must start again
	doing      atomic.Value                 // a string: the step of its start

	mu        sync.Mutex // guards what follows
	state     *replica.State[T]
	digests   []string // of the run's problem, as this release and the first one take them
	proven    proven
	frames    ring // of the newest versions
	history   *record.History
	at        time.Time // when the run had the time of the newest command, on this node's clock
	evaluator evaluator[T]
	keeper    keeper[T]
	alone     bool // no other run of this name uses the same NATS
	broken    error
	logged    int64 // bytes of the log since the last snapshot
	commits   int64 // versions committed since the last snapshot
	checks    digests
	kept      kept
	started   chan struct{} // closed when raft runs
	done      chan struct{} // closed when the run is over
	once      sync.Once     // closes done
	begun     chan struct{} // closed when the log has given the run's id
	fail      context.CancelCauseFunc
	snapshots chan struct{} // requests a snapshot
	digesting chan digestJob[T]
}

func run[T vec.Float](ctx context.Context, cfg Config, p problem.Problem[T]) error {
	n := &node[T]{
		cfg: cfg, config: cfg.Run.Digest(), log: cfg.Log.With(zap.String("node", cfg.Node)), subjects: cfg.Subjects, problem: p,
		counts: cmp.Or(cfg.counts, newCounters()), budgets: budgets{of: map[string]*budget{}}, history: record.NewHistory(),
		started: make(chan struct{}), done: make(chan struct{}), begun: make(chan struct{}), alone: !cfg.Shared,
		snapshots: make(chan struct{}, 1), digesting: make(chan digestJob[T], 4), evaluator: newEvaluator[T](),
	}
	n.alarms = alarms.New(&n.cfg.Run, n.log)
	n.neighbours = web.NewNeighbours(cfg.Node, cfg.Keys.Client())
	defer n.neighbours.Close()
	ctx, n.fail = context.WithCancelCause(ctx)
	defer n.fail(nil)
	ended := make(chan error, 1)
	go func() {
		closeSite := n.openSite(ctx)
		err := n.step("reads its log", n.open)
		if err == nil {
			err = n.serve(ctx)
		}
		closeSite()
		if closing := n.close(); err == nil { // otherwise both have the same cause
			err = closing
		}
		ended <- n.prepareRestart(err)
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	return n.ending(ctx, ended)
}

// askDisk is the interval in which an ending node looks whether its disk answers.
const askDisk = 2 * time.Second

// ending waits for a node that was told to end, but not for a hanging disk, since writes cannot be
// cancelled.
func (n *node[T]) ending(ctx context.Context, ended <-chan error) error {
	for {
		select {
		case err := <-ended:
			return err
		case <-time.After(askDisk):
		}
		select {
		case <-n.started: // the storage is there
			if err := n.quorum.Hangs(); err != nil {
				return errors.Join(failure(ctx),
					fmt.Errorf("node %s ends without its disk: %w; what it acknowledged is on the disk", n.cfg.Node, err))
			}
		default:
		}
	}
}

// open prepares the record, the state and the log.
func (n *node[T]) open() (err error) {
	if n.cfg.Dir != "" {
		if n.folder, err = dirlock.Take(n.cfg.Dir); err != nil {
			return fmt.Errorf("node %s: %w", n.cfg.Node, err)
		}
		if n.rec, err = n.openRecord(); err != nil {
			return err
		}
		ledger := filepath.Join(n.cfg.Dir, "ledger")
		if _, none := os.Stat(ledger); n.cfg.RecordFrames || none == nil { // a recorded log that exists is continued, so that it has no gap
			if n.recorder, err = replay.Record(ledger); err != nil {
				return err
			}
		}
	}
	s, err := n.newState(n.rows())
	if err != nil {
		return err
	}
	n.become(s)
	n.quorum, err = quorum.Open(n.quorumConfig())
	return err
}

// newState returns the state before the first entry.
func (n *node[T]) newState(rows replica.Rows) (*replica.State[T], error) {
	s, err := replica.New[T](n.cfg.Run, rows)
	if err == nil && n.cfg.Resume {
		s.AllowResume()
	}
	return s, err
}

func (n *node[T]) quorumConfig() quorum.Config {
	c := &n.cfg
	return quorum.Config{
		Node: c.Node, Members: c.Members, Dir: c.Dir, Run: c.Run.Name, Network: c.Raft, Keys: c.Keys, Timeouts: c.Timeouts, Log: n.log,
		Formats: logFormats, ErrSnapshotFormat: replica.ErrFormat, Fail: n.fail,
		Trailing: c.trailing, Segment: c.segment, Disk: c.disk, Clock: c.clock,
	}
}

// become sets the state that the next entry is applied to.
func (n *node[T]) become(s *replica.State[T]) {
	n.state, n.at = s, time.Now()
	n.opened()
	n.show()
}

// opened fits the node to the size of the model, which the log has just given.
func (n *node[T]) opened() {
	if n.state.Problem == nil {
		return
	}
	n.digests = []string{n.state.Problem.Digest(), n.state.Problem.FirstDigest()}
	n.frames.begin(n.state.Model.Dense(), n.state.Ledger.Version()+1)
	n.cfg.holdMemory(n.state.Problem.Dim)
	if l := n.lead.Load(); l != nil {
		l.room.fit(n.state.Model.Dense())
	}
}

// rows is the destination of the journal.
func (n *node[T]) rows() replica.Rows { return rows{n.rec, n.history} }

// openRecord opens the record without rows: raft restores them from the snapshot and the log.
func (n *node[T]) openRecord() (*record.Run, error) {
	dir := filepath.Join(n.cfg.Dir, "run")
	if _, err := os.Stat(filepath.Join(dir, "config.yaml")); errors.Is(err, os.ErrNotExist) {
		return record.Create(dir, n.cfg.Run.Written())
	}
	rec, err := record.Reopen(dir)
	if err == nil {
		err = rec.Rewind(0, 0)
	}
	return rec, err
}

// serve runs all parts of the node and waits for them.
func (n *node[T]) serve(ctx context.Context) error {
	var all sync.WaitGroup
	defer all.Wait()
	inner, stop := context.WithCancel(ctx)
	defer stop()
	n.doing.Store("waits for the other nodes, to ask them how the run stands")
	if err := n.quorum.Prepare(ctx); ctx.Err() != nil { // told to end while it waited for the others
		return failure(ctx)
	} else if err != nil {
		return err
	}
	if n.recorder != nil {
		n.recorder.Format = n.quorum.Format()
	}
	start := func() error { return n.unharmed(func() error { return n.quorum.Start(n) }) }
	if err := n.step("reads its snapshot", start); err != nil {
		return err
	}
	close(n.started)
	select {
	case <-n.done:
		n.log.Warn("the run of this folder is over; to begin another, give it a name or --dir of its own",
			zap.String("record", filepath.Join(n.cfg.Dir, "run")))
	default:
	}
	if n.cfg.Shared {
		all.Go(func() { n.watchNamesakes(inner) })
	}
	all.Go(func() { n.serveVersions(inner) })
	all.Go(func() { n.snapshotter(inner) })
	all.Go(func() { n.digester(inner) })
	all.Go(func() { n.leads(inner) })
	all.Go(func() { n.watchClock(inner) })
	all.Go(func() { n.watchNodes(inner) })
	all.Go(func() {
		if err := n.quorum.KeepPlace(inner); err != nil {
			n.fail(err)
		}
	})
	select {
	case <-ctx.Done():
		n.quorum.HandOver()
		return failure(ctx)
	case <-n.done:
	}
	stopped, level := n.shown.Load().run.Stopped, zap.InfoLevel
	if replica.Failed(stopped) != "" {
		level = zap.ErrorLevel
	}
	n.log.Log(level, "run is over", zap.String("stopped", stopped))
	if err := n.quorum.Snapshot(); err != nil { // with it a node that is started again knows of the end without the others
		n.log.Warn("no snapshot was taken of the end", zap.Error(err))
	}
	n.linger(ctx)
	return failure(ctx)
}

// linger keeps the node running until the others know of the end and have their records, or with
// Config.Stay until it is told to end. A node that was away learns of the end only from a majority.
func (n *node[T]) linger(ctx context.Context) {
	if n.cfg.Stay {
		<-ctx.Done()
		return
	}
	over := map[string]bool{n.cfg.Node: true}
	began := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(web.AskEvery):
		}
		members := n.quorum.Members()
		if n.cfg.HTTP != nil {
			for id, r := range n.neighbours.Ask(ctx, n.cfg.shows(members)) {
				over[id] = over[id] || r.Node.Finished
			}
		}
		stayed := time.Since(began)
		if stayed >= lingers && (n.cfg.HTTP == nil || len(over) == len(members) && all(over)) || stayed >= lingersAtMost {
			return
		}
	}
}

func all(of map[string]bool) bool {
	for _, yes := range of {
		if !yes {
			return false
		}
	}
	return true
}

// failure is the error for which the node ends; nil if it was told to end.
func failure(ctx context.Context) error {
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
	if n.recorder != nil {
		err = errors.Join(err, n.recorder.Close())
	}
	if n.rec != nil {
		err = errors.Join(err, n.rec.Close())
	}
	if n.cfg.HTTP != nil {
		n.cfg.HTTP.Close()
	}
	if n.folder != nil {
		err = errors.Join(err, n.folder.Close())
	}
	return err
}

// publish sends a message that may be lost; the receiver will ask for it.
func (n *node[T]) publish(subject string, data []byte) {
	if err := n.cfg.Conn.Publish(subject, data); err != nil {
		n.log.Debug("not published", zap.String("subject", subject), zap.Error(err))
	}
}

// now is the run's time, which stands still until the run starts. The caller holds the lock.
func (n *node[T]) now() int64 {
	if !n.state.Ledger.Started() {
		return n.state.Time
	}
	return n.state.Time + int64(time.Since(n.at))
}

// logFormats are the formats of a run's log that this build reads.
var logFormats = raftlog.Formats{Oldest: replica.LogFormat, Newest: replica.NewestLogFormat}
