package worker

import (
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
	if w.currentTask = t; w.taskRunning {
		return
	}
	var base *modelVersion[T]
	if t.Evaluate > 0 {
		switch newest, number := w.models.newest, t.Evaluate-1; {
		case newest == nil || newest.Number < number:
			w.requireVersion(number) // handleDownloadResult calls startTask again
			return
		case newest.Number == number:
			base = w.models.retain(newest)
		}
	}
	w.taskRunning = true
	a := taskRunner[T]{
		w: w, leaderHeartbeatAtStart: w.lastLeaderHeartbeat, subjects: w.subjects,
		result: protocol.Result{Process: w.folder.Processes[0], Task: t},
	}
	if t.Evaluate > 0 && w.Run.Evaluate.By == "clients" {
		a.states = w.clientStates()
	}
	w.goroutines.Go(func() {
		run := a.describeProblem
		if t.Evaluate > 0 {
			run = func(ctx context.Context) error { return a.evaluate(ctx, base) }
		}
		w.taskResults <- taskResult[T]{t, base, run(w.ctx)} // never blocks: the buffer holds the only running task
	})
}

// handleTaskResult releases a finished task's resources, and starts the next task.
func (w *worker[T]) handleTaskResult(a taskResult[T]) error {
	w.taskRunning = false
	if a.base != nil {
		w.models.release(a.base)
	}
	if w.currentTask == a.task {
		w.currentTask = protocol.Task{}
	}
	w.startTask(w.currentTask) // a task may have arrived meanwhile
	return a.err
}

// taskRunner runs one task from the leader, outside the event loop.
type taskRunner[T vec.Float] struct {
	w                      *worker[T]
	leaderHeartbeatAtStart protocol.Beat // the leader's heartbeat when the task began
	subjects               transport.Subjects
	states                 record.States // the clients' states, if the clients evaluate
	result                 protocol.Result
}

// sendResult sends the task's result, and reports whether the leader accepted it.
func (a *taskRunner[T]) sendResult(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, taskResultTimeout)
	defer cancel()
	answer, err := a.w.Conn.Request(ctx, a.subjects.Result(), protocol.AppendResult(nil, a.result))
	var reply protocol.Reply
	if err == nil {
		err = protocol.Decode(answer, &reply)
	}
	if err != nil || reply.Error != "" {
		a.w.Log.Debug("the leader did not accept a task result", zap.Error(err), zap.String("why", reply.Error))
		return false
	}
	return true
}

func (a *taskRunner[T]) describeProblem(ctx context.Context) error {
	x, d, err := record.Initial(&a.w.Run, a.w.problem)
	if err != nil {
		return fmt.Errorf("creating the initial model: %w", err)
	}
	for _, warning := range d.Warnings {
		a.w.Log.Warn(warning)
	}
	return SendDescription(d, x, a.result, func(r protocol.Result) bool {
		a.result = r
		return a.sendResult(ctx)
	})
}

// SendDescription sends a problem's description and then the initial model x, as a series of results based
// on template. It stops when send returns false.
func SendDescription[T vec.Float](d *problem.Description, x []T, template protocol.Result, send func(protocol.Result) bool) error {
	frames, err := compress.EncodeWhole(0, x)
	if err != nil {
		return fmt.Errorf("encoding the initial model: %w", err)
	}
	template.Problem = d
	ok := send(template)
	template.Problem = nil
	for ok && len(frames) > 0 {
		size := 0
		for size < len(frames) && size+compress.MaxFrame <= protocol.MaxMessage/2 {
			size += compress.SizeOf(frames[size:])
		}
		template.Frames, frames = frames[:size], frames[size:]
		ok = send(template)
	}
	return nil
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
	} else if x = a.downloadVersion(ctx); x == nil {
		return nil
	}
	each := problem.Parallel(a.w.Cores)
	var err error
	if a.w.Run.Evaluate.By == "clients" {
		var all []problem.Own
		all, err = problem.Validate(ctx, a.w.problem, a.prepareValidations(a.result.Task.Evaluate-1), x, each)
		sum := problem.SumOf(all)
		a.result.Metrics, a.result.Samples = sum.Mean(), sum.Weights()
		if a.result.Clients = all; len(protocol.Encode(all)) > protocol.MaxMessage/2 {
			a.result.Clients = nil
			a.w.Log.Warn("this worker has too many clients to record per-client metrics; spread them over more workers")
		}
	} else {
		a.result.Metrics, err = problem.Evaluate(ctx, a.w.problem, a.result.Task.Evaluate-1, x, each)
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

// downloadVersion downloads the version to evaluate, which only the leader is sure to keep.
func (a *taskRunner[T]) downloadVersion(ctx context.Context) []T {
	reader, link := a.w.reader, new(downloadLink)
	part := protocol.Part{Whole: true, Version: a.result.Task.Evaluate - 1}
	from := downloadSource{a.w.Conn, a.subjects.FetchFrom(a.leaderHeartbeatAtStart.Node), part}
	frames, err := link.downloadParts(ctx, from, reader.fullModelBytes, nil) // an upper bound: a model that starts as zeros is smaller
	x := make([]T, a.w.models.dim)
	if err == nil {
		_, err = reader.decode(x, nil, protocol.Offer{Whole: true}, frames)
	}
	if err != nil {
		a.w.Log.Debug("cannot download the version to evaluate", zap.Uint64("version", from.part.Version), zap.Error(err))
		return nil
	}
	return x
}
