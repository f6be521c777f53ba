package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	if w.currentTask = t; w.runningTask != (protocol.Task{}) {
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
	w.runningTask = t
	a := taskRunner[T]{
		w: w, leaderHeartbeatAtStart: w.leader.heartbeat, subjects: w.leader.subjects,
		result: protocol.Result{Process: w.folder.Processes[0], Task: t},
	}
	if t.Evaluate > 0 && w.Run.Evaluate.By == "clients" {
		a.states = w.clientStates()
	}
	run := func() error { return a.evaluate(w.ctx, base) }
	if t.Evaluate == 0 {
		ctx, cancel := context.WithCancel(w.ctx)
		m := cmp.Or(w.initialModel, new(initialModel[T]))
		w.initialModel, w.cancelUpload = m, cancel
		run = func() error {
			defer cancel()
			return a.describeProblem(ctx, m)
		}
	}
	w.goroutines.Go(func() { w.taskResults <- taskResult[T]{t, base, run()} }) // never blocks: the buffer holds the only running task
}

// handleTaskResult releases a finished task's resources, and starts the next task.
func (w *worker[T]) handleTaskResult(a taskResult[T]) error {
	w.runningTask, w.cancelUpload = protocol.Task{}, nil
	if a.base != nil {
		w.models.release(a.base)
	}
	if w.currentTask == a.task {
		w.currentTask = protocol.Task{}
	}
	if a.err != nil {
		return a.err
	}
	w.releaseInitialModel()
	w.startDownloadIfNeeded()
	if err := w.resumeWaitingRound(); err != nil { // before the next task, so that tasks cannot starve the rounds
		return err
	}
	w.startTask(w.currentTask) // a task may have arrived meanwhile
	return nil
}

// taskRunner runs one task from the leader, outside the event loop.
type taskRunner[T vec.Float] struct {
	w                      *worker[T]
	leaderHeartbeatAtStart protocol.Beat // the leader's heartbeat when the task began
	subjects               transport.Subjects
	states                 record.States // the clients' states, if the clients evaluate
	result                 protocol.Result
}

// sendResult sends the task's result. The leader repeats the task if the result is lost.
func (a *taskRunner[T]) sendResult(ctx context.Context) {
	if _, err := requestResult(ctx, a.w.Conn, a.subjects.Result(), a.result); err != nil {
		a.w.Log.Debug("cannot deliver a task result", zap.Error(err))
	}
}

// initialModel is the model that a run starts from, with the description of its problem.
type initialModel[T vec.Float] struct {
	x           []T
	description *problem.Description
}

// describeProblem sends the problem's description and the initial model, which it creates unless an
// earlier attempt has. The leader repeats the task after an interruption, and the upload resumes.
func (a *taskRunner[T]) describeProblem(ctx context.Context, m *initialModel[T]) (err error) {
	if m.x == nil {
		if m.x, m.description, err = record.Initial(&a.w.Run, a.w.problem); err != nil {
			return fmt.Errorf("creating the initial model: %w", err)
		}
		for _, warning := range m.description.Warnings {
			a.w.Log.Warn(warning)
		}
	}
	switch err := SendDescription(ctx, a.w.Bulk, a.subjects.Result(), m.description, m.x, a.result); {
	case errors.Is(err, compress.ErrNotFinite):
		return fmt.Errorf("encoding the initial model: %w", err)
	case err != nil:
		a.w.Log.Debug("the upload of the initial model was interrupted", zap.Error(err))
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, transport.ErrNoResponders) {
			a.w.Bulk.SwitchServer() // the server may be cut off from the leader
		}
	}
	return nil
}

// releaseInitialModel recycles the initial model's vector once the run has that model.
func (w *worker[T]) releaseInitialModel() {
	runHasModel := w.models.newest != nil || w.downloader.neededPlusOne > 0 && w.Run.Local.Pipeline == 0 // a pipeline prefetches version 0
	if runHasModel && w.initialModel != nil && !w.runningTask.Describe {
		w.models.vectors.put(w.initialModel.x)
		w.initialModel = nil
	}
}

// evaluate evaluates the task's version: base, or a download from the leader if base is nil.
func (a *taskRunner[T]) evaluate(ctx context.Context, base *modelVersion[T]) error {
	if !a.w.Run.Privacy.AllowsEvaluation() { // the worker enforces this, since it need not trust the leader
		a.sendResult(ctx)
		return nil
	}
	var x []T
	if base != nil {
		x = base.X
	} else {
		x = a.w.models.vectors.get()
		defer a.w.models.vectors.put(x)
		if err := a.downloadVersion(ctx, x); err != nil {
			a.w.Log.Debug("cannot download the version to evaluate", zap.Uint64("version", a.result.Task.Evaluate-1), zap.Error(err))
			return nil
		}
	}
	each := problem.Parallel(a.w.Cores)
	var err error
	if a.w.Run.Evaluate.By == "clients" {
		var all []problem.Own
		all, err = problem.Validate(ctx, a.w.problem, a.prepareValidations(a.result.Task.Evaluate-1), x, each)
		for i := range all {
			all[i].Counts = a.w.Rules.discloseCounts(all[i].Counts)
		}
		sum := problem.SumOf(all)
		a.result.Metrics, a.result.Samples = sum.Mean(), sum.Weights()
		if a.result.Clients = all; len(protocol.Encode(all)) > protocol.MaxMessage/2 {
			a.result.Clients = nil
			a.w.Log.Warn("this worker has too many clients to record per-client metrics; spread them over more workers")
		}
	} else {
		a.result.Metrics, a.result.Counts, err = problem.EvaluateWithCounts(ctx, a.w.problem, a.result.Task.Evaluate-1, x, each)
		a.result.Counts = a.w.Rules.discloseCounts(a.result.Counts)
	}
	var failure *problem.Failure
	switch {
	case ctx.Err() != nil: // the worker is shutting down
		return nil
	case errors.As(err, &failure): // the leader decides whether the run continues
		a.w.trainerLog.Error(fmt.Sprintf("the evaluation of version %d failed", a.result.Task.Evaluate-1), zap.Error(err))
		a.result.Metrics, a.result.Samples, a.result.Failure = nil, nil, a.w.Rules.describeFailure(failure)
	case err != nil:
		return fmt.Errorf("evaluating version %d: %w", a.result.Task.Evaluate-1, err)
	}
	a.sendResult(ctx)
	return nil
}

// downloadVersion downloads the version to evaluate into x. Only the leader is sure to keep it.
func (a *taskRunner[T]) downloadVersion(ctx context.Context, x []T) error {
	reader, leader, version := a.w.downloader.reader, a.leaderHeartbeatAtStart, a.result.Task.Evaluate-1
	from := downloadSource{
		conn: a.w.Conn, subject: a.subjects.FetchFrom(leader.Node), part: protocol.Part{Whole: true, Version: version},
		hasPieces: leader.Parts, // release 0.2.0 introduced both
	}
	decoder := reader.newDecoder(x, nil, protocol.Offer{Whole: true, Version: version})
	return new(downloadLink).downloadBytes(ctx, from, reader.fullModelBytes, decoder) // an upper bound: a model with zeros is smaller
}

// prepareValidations checkpoints the clients' states for a version, and returns one request each.
func (a *taskRunner[T]) prepareValidations(version uint64) []problem.Validation {
	states := a.w.stateStore.saveStatesOncePerVersion(version, a.states)
	a.w.stateStore.prune(a.leaderHeartbeatAtStart.Best, min(a.leaderHeartbeatAtStart.Evaluated, version+1))
	all := make([]problem.Validation, len(a.w.clients))
	for i, c := range a.w.clients {
		all[i] = problem.Validation{Client: int(c.id), Version: version, State: states[c.id]}
	}
	return all
}
