package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/compress"
	"weir/problem"
	"weir/protocol"
	"weir/record"
	"weir/transport"
	"weir/vec"
)

// taskResult is the result of a task from the leader: describing the problem, or evaluating.
type taskResult[T vec.Float] struct {
	task protocol.Task
	base *modelVersion[T] // the version that was evaluated, or nil
	err  error            // an error of the problem; a lost message is not an error
}

// taskResultTimeout is how long the leader may take to commit a task's result to the log.
const taskResultTimeout = 30 * time.Second

// startTask runs a leader's task in the background. The leader repeats a task until it has a
// result.
func (w *worker[T]) startTask(t protocol.Task) {
	if t == (protocol.Task{}) {
		return
	}
	w.tasks.current = t
	if w.tasks.running != (protocol.Task{}) {
		return
	}
	var base *modelVersion[T]
	if t.Evaluate > 0 {
		switch newest, number := w.models.newest, t.Evaluate-1; {
		case newest != nil && newest.Number == number:
			base = w.models.retain(newest)
		case w.mustEvaluationWait(): // the end of the round or the download calls startTask again
			return
		case newest == nil || newest.Number < number:
			w.requireVersion(number) // handleDownloadResult calls startTask again
			return
		}
	}
	run := w.tasks.beginTask(w.ctx, t, base, w.folder.Processes[0], w.clients)
	w.goroutines.Go(func() { w.tasks.results <- taskResult[T]{t, base, run()} }) // never blocks: the buffer holds the only running task
}

// handleTaskResult releases a finished task's resources, and starts the next task.
func (w *worker[T]) handleTaskResult(a taskResult[T]) error {
	w.tasks.endTask(a)
	if a.err != nil {
		return a.err
	}
	if w.takesTurns && !w.downloader.holdsVector() { // a round's download has waited for the task
		w.timer.resumeTransfers()
	}
	w.tasks.releaseInitialModel()
	w.startDownloadIfNeeded()
	if err := w.resumeWaitingRound(); err != nil { // before the next task, so that tasks cannot starve the rounds
		return err
	}
	w.startTask(w.tasks.current) // a task may have arrived meanwhile
	return nil
}

// taskRunner tracks the leader's tasks, of which one runs at a time. The event loop owns it.
type taskRunner[T vec.Float] struct {
	cfg        *Config
	trainerLog *zap.Logger
	problem    problem.Problem[T]
	leader     *leaderView
	models     *modelCache[T]
	downloader *downloader[T]
	stateStore *stateStore
	retrier    evaluationRetrier
	replyWait  replyWait

	current      protocol.Task // the latest task from the leader
	running      protocol.Task // the task in progress; zero if there is none
	results      chan taskResult[T]
	cancelUpload context.CancelFunc // interrupts the upload of the initial model; nil if there is none
	initialModel *initialModel[T]   // kept from one attempt to upload it to the next
}

// newJob returns a job that reports to the current leader, and fills in result.
func (r *taskRunner[T]) newJob(result protocol.Result) *taskJob[T] {
	return &taskJob[T]{
		cfg: r.cfg, trainerLog: r.trainerLog, problem: r.problem, vectors: r.models.vectors, reader: r.downloader.reader,
		stateStore: r.stateStore, retrier: &r.retrier, replyWait: &r.replyWait, leaderHeartbeatAtStart: r.leader.heartbeat,
		subjects: r.leader.subjects, result: result,
	}
}

// beginTask makes t the running task, and returns its work, which the caller runs in the background.
// base is the version to evaluate, or nil if the worker lacks it.
func (r *taskRunner[T]) beginTask(
	ctx context.Context, t protocol.Task, base *modelVersion[T], process string, clients []*hostedClient[T],
) (run func() error) {
	r.running = t
	a := r.newJob(protocol.Result{Process: process, Task: t})
	if t.Evaluate > 0 && r.cfg.Run.Evaluate.By == "clients" {
		a.clients, a.states = clients, r.stateStore.currentStates()
	}
	run = func() error { return a.evaluate(ctx, base) }
	if t.Evaluate == 0 {
		ctx, cancel := context.WithCancel(ctx)
		m := cmp.Or(r.initialModel, new(initialModel[T]))
		r.initialModel, r.cancelUpload = m, cancel
		run = func() error {
			defer cancel()
			return a.describeProblem(ctx, m)
		}
	}
	return run
}

// endTask releases what the running task has held.
func (r *taskRunner[T]) endTask(a taskResult[T]) {
	r.running, r.cancelUpload = protocol.Task{}, nil
	if a.base != nil {
		r.models.release(a.base)
	}
	if r.current == a.task {
		r.current = protocol.Task{}
	}
}

// isEvaluatingOtherVersion reports whether an evaluation holds a version besides the newest.
func (r *taskRunner[T]) isEvaluatingOtherVersion() bool {
	return r.running.Evaluate > 0 && r.running.Evaluate-1 != r.models.newest.Number // an evaluation begins after a download
}

// releaseInitialModel recycles the initial model's vector once the run has that model.
func (r *taskRunner[T]) releaseInitialModel() {
	// A pipeline prefetches version 0.
	runHasModel := r.models.newest != nil || r.downloader.neededPlusOne > 0 && r.cfg.Run.Local.Pipeline == 0
	if runHasModel && r.initialModel != nil && !r.running.Describe {
		r.models.vectors.put(r.initialModel.x)
		r.initialModel = nil
	}
}

// replyWait lets the event loop end a task's wait for a reply that a failover or an outage has lost.
// The wait would otherwise keep the worker from all tasks for taskResultTimeout.
type replyWait struct {
	cancel atomic.Pointer[context.CancelFunc] // of the newest request
}

// deriveContext returns the context for a request.
func (w *replyWait) deriveContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	w.cancel.Store(&cancel)
	return ctx, cancel
}

// cancelRequest ends the request in flight. An evaluation that is still running is not affected.
func (w *replyWait) cancelRequest() {
	if cancel := w.cancel.Load(); cancel != nil {
		(*cancel)()
	}
}

// taskJob runs one task from the leader, outside the event loop.
type taskJob[T vec.Float] struct {
	cfg        *Config
	trainerLog *zap.Logger
	problem    problem.Problem[T]
	vectors    *vectorPool[T]
	reader     *modelReader[T]
	stateStore *stateStore
	retrier    *evaluationRetrier
	replyWait  *replyWait

	clients                []*hostedClient[T] // the job reads only their IDs
	leaderHeartbeatAtStart protocol.Beat      // the leader's heartbeat when the task began
	subjects               transport.Subjects
	states                 record.States // the clients' states, if the clients evaluate
	result                 protocol.Result
}

// sendResult sends the task's result. The leader repeats the task if the result is lost.
func (a *taskJob[T]) sendResult(ctx context.Context) {
	ctx, cancel := a.replyWait.deriveContext(ctx)
	defer cancel()
	if _, err := requestResult(ctx, a.cfg.Conn, a.subjects.Result(), a.result); err != nil {
		a.cfg.Log.Debug("cannot deliver a task result", zap.Error(err))
	}
}

// initialModel is the model that a run starts from, with the description of its problem.
type initialModel[T vec.Float] struct {
	x           []T
	description *problem.Description
}

// describeProblem sends the problem's description and the initial model, which it creates unless an
// earlier attempt has. The leader repeats the task after an interruption, and the upload resumes.
func (a *taskJob[T]) describeProblem(ctx context.Context, m *initialModel[T]) (err error) {
	if m.x == nil {
		if m.x, m.description, err = record.Initial(&a.cfg.Run, a.problem); err != nil {
			return fmt.Errorf("creating the initial model: %w", err)
		}
		m.description = addCodeDigest(*m.description, a.cfg.Run)
		for _, warning := range m.description.Warnings {
			a.cfg.Log.Warn(warning)
		}
	}
	switch err := SendDescription(ctx, a.cfg.Bulk, a.subjects.Result(), m.description, m.x, a.result); {
	case errors.Is(err, compress.ErrNotFinite):
		return fmt.Errorf("encoding the initial model: %w", err)
	case err != nil:
		a.cfg.Log.Debug("the upload of the initial model was interrupted", zap.Error(err))
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, transport.ErrNoResponders) {
			a.cfg.Bulk.SwitchServer() // the server may be cut off from the leader
		}
	}
	return nil
}

// evaluate evaluates the task's version: base, or a download from the leader if base is nil.
func (a *taskJob[T]) evaluate(ctx context.Context, base *modelVersion[T]) error {
	if !a.cfg.Run.Privacy.AllowsEvaluation() { // the worker enforces this, since it need not trust the leader
		a.sendResult(ctx)
		return nil
	}
	var x []T
	if base != nil {
		x = base.X
	} else {
		x = a.vectors.get()
		defer a.vectors.put(x)
		if err := a.downloadVersion(ctx, x); err != nil {
			a.cfg.Log.Debug("cannot download the version to evaluate", zap.Uint64("version", a.result.Task.Evaluate-1), zap.Error(err))
			return nil
		}
	}
	timeout := a.retrier.findTimeout(&a.cfg.Run, a.leaderHeartbeatAtStart.Evaluated)
	err := a.retrier.runEvaluation(ctx, a.trainerLog, timeout, func() error { return a.measureModel(ctx, x) })
	var failure *problem.Failure
	switch {
	case ctx.Err() != nil: // the worker is shutting down
		return nil
	case errors.As(err, &failure): // the leader decides whether the run continues
		a.trainerLog.Error(fmt.Sprintf("the evaluation of version %d failed", a.result.Task.Evaluate-1), zap.Error(err))
		a.result.Metrics, a.result.Samples, a.result.Failure = nil, nil, a.cfg.Rules.describeFailure(failure)
	case err != nil:
		return fmt.Errorf("evaluating version %d: %w", a.result.Task.Evaluate-1, err)
	}
	a.sendResult(ctx)
	return nil
}

// measureModel puts the metrics of x into the result.
func (a *taskJob[T]) measureModel(ctx context.Context, x []T) (err error) {
	each := problem.Parallel(a.cfg.Cores)
	if a.cfg.Run.Evaluate.By == "clients" {
		var all []problem.Own
		all, err = problem.Validate(ctx, a.problem, a.prepareValidations(a.result.Task.Evaluate-1), x, each)
		for i := range all {
			all[i].Counts = a.cfg.Rules.discloseCounts(all[i].Counts)
		}
		sum := problem.SumOf(all)
		a.result.Metrics, a.result.Samples = sum.Mean(), sum.Weights()
		a.result.Clients = all
		if len(protocol.Encode(all)) > protocol.MaxMessage/2 {
			a.result.Clients = nil
			a.cfg.Log.Warn("this worker has too many clients to record per-client metrics; spread them over more workers")
		}
	} else {
		a.result.Metrics, a.result.Counts, err = problem.EvaluateWithCounts(ctx, a.problem, a.result.Task.Evaluate-1, x, each)
		a.result.Counts = a.cfg.Rules.discloseCounts(a.result.Counts)
	}
	return err
}

// downloadVersion downloads the version to evaluate into x. Only the leader is sure to keep it.
func (a *taskJob[T]) downloadVersion(ctx context.Context, x []T) error {
	reader, leader, version := a.reader, a.leaderHeartbeatAtStart, a.result.Task.Evaluate-1
	from := downloadSource{
		conn: a.cfg.Conn, subject: a.subjects.FetchFrom(leader.Node), part: protocol.Part{Whole: true, Version: version},
	}
	decoder := reader.newDecoder(x, nil, protocol.Offer{Whole: true, Version: version})
	return new(downloadLink).downloadBytes(ctx, from, reader.fullModelBytes, decoder) // an upper bound: a model with zeros is smaller
}

// prepareValidations checkpoints the clients' states for a version, and returns one request each.
func (a *taskJob[T]) prepareValidations(version uint64) []problem.Validation {
	states := a.stateStore.saveStatesOncePerVersion(version, a.states)
	a.stateStore.prune(a.leaderHeartbeatAtStart.Best, min(a.leaderHeartbeatAtStart.Evaluated, version+1))
	all := make([]problem.Validation, len(a.clients))
	for i, c := range a.clients {
		all[i] = problem.Validation{Client: int(c.id), Version: version, State: states[c.id], Position: a.result.Task.Position}
	}
	return all
}
