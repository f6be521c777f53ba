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

// attended is the end of a task.
type attended[T vec.Float] struct {
	task protocol.Task
	base *version[T] // that was evaluated, or nil
	err  error       // of the problem; a lost message is none
}

// resultTimeout is the time for which the leader may take to put a result into the log.
const resultTimeout = 30 * time.Second

// attend does a task in the background. The leader repeats a task until it has the result.
func (w *worker[T]) attend(t protocol.Task) {
	if t == (protocol.Task{}) {
		return
	}
	if w.task = t; w.busy {
		return
	}
	var base *version[T]
	if t.Evaluate > 0 {
		switch newest, number := w.models.newest, t.Evaluate-1; {
		case newest == nil || newest.Number < number:
			w.need(number) // and downloaded continues here
			return
		case newest.Number == number:
			base = w.models.hold(newest)
		}
	}
	w.busy = true
	a := assistant[T]{w: w, beat: w.beat, subjects: w.subjects, result: protocol.Result{Process: w.folder.Processes[0], Task: t}}
	if t.Evaluate > 0 && w.Run.Evaluate.By == "clients" {
		a.states = w.states()
	}
	w.all.Go(func() {
		err := a.describe
		if t.Evaluate > 0 {
			err = func(ctx context.Context) error { return a.evaluate(ctx, base) }
		}
		w.tasks <- attended[T]{t, base, err(w.life)} // never blocks: the buffer holds the only one
	})
}

// attended ends a task.
func (w *worker[T]) attended(a attended[T]) error {
	w.busy = false
	if a.base != nil {
		w.models.release(a.base)
	}
	if w.task == a.task {
		w.task = protocol.Task{}
	}
	w.attend(w.task) // another one that came meanwhile
	return a.err
}

// assistant does one task.
type assistant[T vec.Float] struct {
	w        *worker[T]
	beat     protocol.Beat // the leader's, when the task began
	subjects transport.Subjects
	states   record.States // of the clients, if they evaluate
	result   protocol.Result
}

// send sends a result, and reports whether the leader has taken it.
func (a *assistant[T]) send(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, resultTimeout)
	defer cancel()
	answer, err := a.w.Conn.Request(ctx, a.subjects.Result(), protocol.AppendResult(nil, a.result))
	var reply protocol.Reply
	if err == nil {
		err = protocol.Decode(answer, &reply)
	}
	if err != nil || reply.Error != "" {
		a.w.Log.Debug("result not taken", zap.Error(err), zap.String("why", reply.Error))
		return false
	}
	return true
}

func (a *assistant[T]) describe(ctx context.Context) error {
	x, d, err := record.Initial(&a.w.Run, a.w.problem)
	if err != nil {
		return fmt.Errorf("the initial model: %w", err)
	}
	for _, warning := range d.Warnings {
		a.w.Log.Warn(warning)
	}
	return Describe(d, x, a.result, func(r protocol.Result) bool {
		a.result = r
		return a.send(ctx)
	})
}

// Describe sends a problem and the initial model x as results to, until send returns false.
func Describe[T vec.Float](d *problem.Description, x []T, to protocol.Result, send func(protocol.Result) bool) error {
	frames, err := compress.EncodeWhole(0, x)
	if err != nil {
		return fmt.Errorf("the initial model: %w", err)
	}
	to.Problem = d
	ok := send(to)
	to.Problem = nil
	for ok && len(frames) > 0 {
		size := 0
		for size < len(frames) && size+compress.MaxFrame <= protocol.MaxMessage/2 {
			size += compress.SizeOf(frames[size:])
		}
		to.Frames, frames = frames[:size], frames[size:]
		ok = send(to)
	}
	return nil
}

// evaluate evaluates a version: base, or one that this worker has to get from the leader.
func (a *assistant[T]) evaluate(ctx context.Context, base *version[T]) error {
	var x []T
	if base != nil {
		x = base.X
	} else if x = a.fetch(ctx); x == nil {
		return nil
	}
	each := problem.Parallel(a.w.Cores)
	var err error
	if a.w.Run.Evaluate.By == "clients" {
		var all []problem.Own
		all, err = problem.Validate(ctx, a.w.problem, a.validations(a.result.Task.Evaluate-1), x, each)
		sum := problem.SumOf(all)
		a.result.Metrics, a.result.Samples = sum.Mean(), sum.Weights()
		if a.result.Clients = all; len(protocol.Encode(all)) > protocol.MaxMessage/2 {
			a.result.Clients = nil
			a.w.Log.Warn("too many clients evaluate on this worker to record the figures of each: host them on more workers")
		}
	} else {
		a.result.Metrics, err = problem.Evaluate(ctx, a.w.problem, a.result.Task.Evaluate-1, x, each)
	}
	var failure *problem.Failure
	switch {
	case ctx.Err() != nil: // the worker ends
		return nil
	case errors.As(err, &failure): // the leader decides what becomes of the run
		a.w.trainer.Error(fmt.Sprintf("the evaluation of version %d failed", a.result.Task.Evaluate-1), zap.Error(err))
		a.result.Metrics, a.result.Samples, a.result.Failure = nil, nil, a.w.Rules.tell(failure)
	case err != nil:
		return fmt.Errorf("evaluating version %d: %w", a.result.Task.Evaluate-1, err)
	}
	a.send(ctx)
	return nil
}

// fetch downloads the version to be evaluated, which only the leader is sure to keep.
func (a *assistant[T]) fetch(ctx context.Context) []T {
	reader, link := a.w.reader, new(link)
	from := source{a.w.Conn, a.subjects.FetchFrom(a.beat.Node), protocol.Part{Whole: true, Version: a.result.Task.Evaluate - 1}}
	frames, err := link.parts(ctx, from, reader.dense, nil) // the model may be smaller: one that begins with zeros is
	x := make([]T, a.w.models.dim)
	if err == nil {
		_, err = reader.read(x, nil, protocol.Offer{Whole: true}, frames)
	}
	if err != nil {
		a.w.Log.Debug("the version to evaluate was not downloaded", zap.Uint64("version", from.part.Version), zap.Error(err))
		return nil
	}
	return x
}
