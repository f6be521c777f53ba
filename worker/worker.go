package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/client"
	"weir/compress"
	"weir/fleet"
	"weir/internal/ending"
	"weir/problem"
	"weir/record"
	"weir/vec"
)

// worker is a running worker. It connects its components, which have the files worker_*.go. The
// event loop owns its fields.
type worker[T vec.Float] struct {
	Config
	trainerLog               *zap.Logger // for errors and warnings about the trainer program
	problem                  problem.Problem[T]
	codec                    *compress.Codec[T]
	requiresExactBaseVersion bool // with clients.durations, a round starts from exactly its assigned base version
	folder                   folderInfo
	takesTurns               bool // see hasTwoVectors

	clients            []*hostedClient[T] // sorted by ID
	clientsByID        map[uint32]*hostedClient[T]
	awaitingModel      []*hostedClient[T] // clients whose rounds wait for a model, longest wait first
	models             modelCache[T]
	downloader         downloader[T]
	missingClientCount int       // number of clients that the run waits for before it starts
	joinedAt           time.Time // zero until the leader admits the worker
	finished           bool      // the run has stopped, and all outcomes are known or no longer awaited

	pool               trainingPool[T]
	inbox              chan any  // protocol.Beat, protocol.Notes
	warnedSlowDownload bool      // the warning that a client waits long for a model was logged
	outcomeDeadline    time.Time // when the worker stops waiting for the last outcomes of a stopped run
	failures           client.Failures
	excludedClients    []uint32

	// The components.
	wakeups    wakeupQueue[T]
	leader     leaderView
	identity   runIdentity
	emulator   emulator[T]
	heartbeats heartbeater
	sender     sender[T]
	stateStore *stateStore
	drain      drain[T]
	tasks      taskRunner[T]
	timer      phaseTimer
	findings   findingSender

	ctx        context.Context // ends all goroutines //nolint:containedctx // ends with run
	cancel     context.CancelFunc
	goroutines sync.WaitGroup
}

func runWorker[T vec.Float](ctx context.Context, cfg Config, p problem.Problem[T]) error {
	w, err := newWorker(cfg, p)
	if err != nil {
		return err
	}
	return w.run(ctx)
}

func newWorker[T vec.Float](cfg Config, p problem.Problem[T]) (*worker[T], error) {
	local := p.Describe()
	if err := cfg.Run.Fits(local); err != nil {
		return nil, err
	}
	d := cfg.Run.Disclose(local)
	cfg.Rules.Silent = cfg.Rules.Silent || cfg.Run.Privacy.Enabled() || cfg.Run.Aggregate.Secure
	cfg.Run.Compress.Means = d.Means()
	if cfg.Bulk == nil {
		cfg.Bulk = cfg.Conn
	}
	cfg.Subjects = cfg.Subjects.WithSender(cfg.Name)
	cfg.watch = cmp.Or(cfg.watch, newTrainerWatch())
	if cfg.shouldCrash == nil {
		cfg.shouldCrash = func(crashPoint, uint32) bool { return false }
	}
	codec, err := compress.NewCodec[T](cfg.Run.Compress, d.Dim, cfg.Run.Seed)
	if err != nil {
		return nil, err
	}
	reader, err := newModelReader[T](cfg.Run, d.Dim)
	if err != nil {
		return nil, err
	}
	n, modelBytes := len(cfg.Clients), int64(d.Dim)*int64(vec.Size[T]())
	cfg.configureGC(modelBytes)
	vectors := &vectorPool[T]{dim: d.Dim}
	random := rand.New(rand.NewPCG(cfg.Run.Seed, hashName(cfg.Name)))
	w := &worker[T]{
		Config: cfg, trainerLog: cfg.Log.Named(TrainerLogName),
		problem: p, codec: codec,
		requiresExactBaseVersion: len(cfg.Run.Clients.Durations) > 0,
		clientsByID:              make(map[uint32]*hostedClient[T], n),
		models: modelCache[T]{
			vectors: vectors, fullModelBytes: reader.fullModelBytes, keepPrevious: cfg.Run.Local.Start == "predicted",
			trackDirection: cfg.Run.Selection.Directed(),
		},
		inbox:      make(chan any, 64+4*n),
		downloader: downloader[T]{reader: reader, results: make(chan *download[T], 1), backoff: seededBackoff{random: random}},
	}
	w.identity = newRunIdentity(&w.Config, d)
	w.models.isBaseOfRound = func(v *modelVersion[T]) bool {
		return slices.ContainsFunc(w.clients, func(c *hostedClient[T]) bool { return c.round != nil && c.round.base == v })
	}
	w.takesTurns = hasTwoVectors(&cfg.Run, modelBytes, n)
	w.pool = trainingPool[T]{
		codec: codec, rules: client.NewRules(cfg.Run.Ledger(), cfg.Run.Seed, cfg.Run.Local.StepRule()),
		dir: cfg.Dir, configYAML: w.identity.configYAML,
		keepUndoState: cfg.Run.Staleness.Cutoff > 0, hasScripts: local.WantsFinalModel, sizedLater: d.SizedLater, tensors: local.Tensors,
		log: cfg.Log, shouldCrash: cfg.shouldCrash, policy: cfg.Rules, privacy: cfg.Run.Privacy,
		queue: make(chan *roundJob[T], n), results: make(chan *roundJob[T], 2*n),
		hasLargeDenseUpdates: cfg.Run.Compress.Lossless() && modelBytes >= minUncachedStateBytes,
		defersVectors:        defersVectors(&cfg.Run, codec),
		vectors:              vectors, spareFrameBuffers: make(chan []byte, min(n, cfg.Run.InFlight())),
	}
	if w.pool.payer, err = newRoundPayer(&cfg, local); err != nil {
		return nil, err
	}
	if w.pool.group, err = loadGroupMember(&cfg); err != nil {
		return nil, err
	}
	if !local.Unweighted {
		w.pool.clientSamples = local.Samples
	}
	w.connectComponents(random)
	if err := w.restoreClients(); err != nil {
		return nil, err
	}
	if modelBytes >= largeModelBytes {
		debug.FreeOSMemory() // the state files were read whole
	}
	w.stateStore.lastPeriodicCheckVersion = w.leader.newestKnownVersion.Version
	ordinary := d.Ordinary()
	for _, c := range w.clients {
		c.Ordinary, c.DropsRefusals = ordinary(c.id), true
		c.Paced = client.IsPaced(w.Run.Aggregate.Policy, c.Pipeline, w.requiresExactBaseVersion)
	}
	w.emulator.expectedCycleNanosByClient = make([]int64, d.Clients()) // 0 lets the ledger measure the cycle times
	if cfg.emulatesSpeed() || w.requiresExactBaseVersion {
		if w.emulator.expectedCycleNanosByClient, err = fleet.ExpectedCycles[T](w.emulator.fleet, cfg.Run.Compress, d.Dim); err != nil {
			return nil, err
		}
	}
	return w, nil
}

// connectComponents gives each component the parts of the worker that it needs.
func (w *worker[T]) connectComponents(random *rand.Rand) {
	w.leader = leaderView{cfg: &w.Config}
	w.timer = phaseTimer{isOn: measuresPhases(&w.Run), leader: &w.leader, startedAt: w.watch.startedAt}
	w.findings = newFindingSender(&w.Config)
	w.emulator = emulator[T]{
		cfg: &w.Config, requiresExactBaseVersion: w.requiresExactBaseVersion, fleet: w.Run.Fleet(w.identity.description),
	}
	w.heartbeats = heartbeater{
		cfg: &w.Config, leader: &w.leader, countClients: func() int { return len(w.clients) }, wakeLoopAt: w.wakeups.wakeLoopAt,
		results: make(chan *heartbeatExchange, 1), backoff: seededBackoff{random: random},
	}
	w.sender = sender[T]{
		cfg: &w.Config, codec: w.codec, folder: &w.folder, leader: &w.leader, wakeups: &w.wakeups, timer: &w.timer,
		outgoing: make(chan outgoingFrame), frameCopied: make(chan struct{}),
	}
	w.drain = drain[T]{
		cfg: &w.Config, wakeLoopAt: w.wakeups.wakeLoopAt, expediteHeartbeat: w.heartbeats.expedite,
		isEvaluating: func() bool { return w.tasks.running.Evaluate > 0 && !w.tasks.retrier.isStuck() },
	}
	w.stateStore = &stateStore{dir: w.Dir, run: &w.Run, log: w.Log, leader: &w.leader, currentStates: w.clientStates}
	w.tasks = taskRunner[T]{
		cfg: &w.Config, trainerLog: w.trainerLog, problem: w.problem, leader: &w.leader, models: &w.models, downloader: &w.downloader,
		stateStore: w.stateStore, results: make(chan taskResult[T], 1),
	}
}

// restoreClients reads worker.json and the clients' state files.
func (w *worker[T]) restoreClients() error {
	var err error
	if w.folder, err = registerProcess(w.Dir, cmp.Or(w.processID, newProcessID())); err != nil {
		return err
	}
	os.Remove(filepath.Join(w.Dir, endingFile))                //nolint:errcheck // only a killed worker leaves it
	os.Remove(filepath.Join(w.Dir, record.WorkerFindingsFile)) //nolint:errcheck // only the run's earlier end leaves it
	if w.folder.Run != "" {
		w.leader.subjects = w.Subjects.WithRun(w.folder.Run)
	}
	for _, id := range slices.Sorted(slices.Values(w.Clients)) {
		c := &hostedClient[T]{id: id}
		s, err := loadState(w.codec, w.Dir, w.identity.configYAML, id)
		if err != nil {
			return err
		}
		if s != nil {
			c.Client = s.Client
			for n := len(c.Pending); n > 0 && c.Pending[n-1].Report.Void > 0; n-- { // a corrected trainer repeats these rounds
				c.Pending = c.Pending[:n-1]
			}
			w.leader.recordNewestVersion(s.newestKnownVersion)
			if n := len(c.Pending); n > 0 { // these rounds are not run again, and need no base
				c.lastRoundWithBaseModel = c.Pending[n-1].Seq
			}
		}
		c.Codec, c.Pipeline = w.codec, w.Run.Local.Pipeline
		w.clients = append(w.clients, c)
		w.clientsByID[id] = c
	}
	return nil
}

// run starts the goroutines, runs the event loop, and shuts the worker down.
func (w *worker[T]) run(ctx context.Context) error {
	w.ctx, w.cancel = context.WithCancel(context.WithoutCancel(ctx))
	defer w.cancel()
	for range min(w.Cores, len(w.clients)) { // no more than clients: each goroutine holds vectors, and a client runs one round at a time
		w.goroutines.Go(func() { w.pool.runJobs(w.ctx, w.problem.Operator()) })
	}
	w.goroutines.Go(func() { w.sender.publishFrames(w.ctx) })
	w.wakeups.timer = time.NewTimer(time.Hour)
	defer w.wakeups.timer.Stop()
	subscriptions, err := w.subscribe()
	if err == nil {
		err = w.runEventLoop(ctx)
	}
	w.cancel()
	for _, s := range subscriptions {
		s.Close() //nolint:errcheck // nothing depends on it
	}
	w.goroutines.Wait()
	w.stateStore.writes.Wait()
	if errors.Is(err, errSimulatedCrash) {
		return err
	}
	w.leaveRun()
	err = errors.Join(err, w.saveClients())
	w.finishTrainers(ctx)
	if w.finished {
		w.findings.saveFinal()
	}
	if err != nil || !w.finished {
		return err
	}
	if ctx.Err() == nil { // otherwise a script may not have reached its end
		if err := w.folder.recordEnd(w.Dir, w.leader.heartbeat.Stopped); err != nil {
			w.Log.Warn("a restarted worker would not know that the run is over", zap.Error(err))
		}
	}
	return w.checkResult(w.leader.heartbeat.Stopped)
}

// saveClients writes every client state file that is out of date, before the worker exits.
func (w *worker[T]) saveClients() error {
	for len(w.pool.results) > 0 { // rounds that finished during the shutdown
		if t := <-w.pool.results; t.update != nil || t.err != nil {
			w.finishJob(t) //nolint:errcheck // the error of a cancelled round does not matter
		}
	}
	var errs []error
	for _, c := range w.clients {
		if !c.hasUnsavedState || c.feedbackMemoryInvalid || c.isEncodingUpdate || c.Memory == nil {
			continue
		}
		state := savedClient[T]{c.Client, w.leader.newestKnownVersion}
		save := state.save
		if w.pool.defersVectors && ending.Reason(w.leader.heartbeat.Stopped).IsComplete() { // no round will send the residual
			save = state.saveWithoutVectors
		}
		if err := save(w.Dir, w.identity.configYAML, c.id); err != nil {
			errs = append(errs, fmt.Errorf("client %d: writing its state file: %w", c.id, err))
		}
	}
	// The final states come last: a launch takes a newer state file for a round after the run's end.
	return errors.Join(append(errs, w.stateStore.saveFinalStates())...)
}

// clientStates returns the current states of the clients that have one. A state is replaced and
// never modified in place, so the result stays valid.
func (w *worker[T]) clientStates() record.States {
	states := record.States{}
	for _, c := range w.clients {
		if len(c.State) > 0 {
			states[c.id] = c.State
		}
	}
	return states
}
