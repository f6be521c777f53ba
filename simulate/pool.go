package simulate

import (
	"context"
	"slices"
	"sync"

	"weir/client"
	"weir/compress"
	"weir/problem"
	"weir/vec"
)

// flight is one client's round from assignment to arrival.
type flight[T vec.Float] struct {
	client.Plan[T]
	client         uint32
	seq            uint64
	feedbackMemory *compress.Memory[T] // the client's error feedback state; nil if it needs none

	assignTime, startTime, finishTime int64
	dropoutTime                       int64 // time of the client's dropout, or aggregate.Never

	downloadedBytes int   // bytes downloaded to obtain the base version
	overlappedTime  int64 // see protocol.Report.Overlapped

	// These fields are for pipelined clients.
	rawUpdate, startParams     []T   // the unencoded update; the starting parameters, or nil to start from Base
	arrivalTime                int64 // time of arrival at the coordinator
	hasArrived, updateRecalled bool  // the update has reached the coordinator; it was recalled and is discarded

	state          flightState         // guarded by the pool
	cancel         context.CancelFunc  // cancels training while it runs
	rollbackMemory *compress.Memory[T] // the memory before the update was encoded, if the round may be cancelled
	update         compress.Update
	delta          []T // pooled buffer for the update, held during training or while update aliases it
	report         problem.Report
	measures       client.Measures
	err            error
	failureReason  string // why the round failed; empty on success
}

type flightState uint8

const (
	idle flightState = iota // not queued: the goroutine that waits for the flight trains it
	queued
	running
	done
)

func (f *flight[T]) before(o *flight[T]) bool {
	if f.finishTime != o.finishTime {
		return f.finishTime < o.finishTime
	}
	return f.client < o.client
}

// workspace holds the training and encoding buffers of one pool goroutine.
type workspace[T vec.Float] struct {
	operator problem.Operator[T]
	codec    *compress.Codec[T]
	encoder  *compress.Encoder[T]
	rules    client.Rules
}

// train runs a flight's local training and returns the unencoded update.
func (b *workspace[T]) train(ctx context.Context, f *flight[T]) (delta []T) {
	from, delta := f.Base.X, f.delta
	if f.startParams != nil {
		from = f.startParams
	}
	if f.rawUpdate != nil {
		delta = f.rawUpdate
	}
	f.report, f.err = b.operator.Work(ctx, f.Round, from, delta)
	if f.err == nil {
		f.err = client.CompleteRound(b.rules, b.codec, &f.Round, &f.report, delta)
	}
	return delta
}

// encodeUnlessPipelined encodes the update of a successful round. Pipelined clients encode later,
// on the event loop.
func (b *workspace[T]) encodeUnlessPipelined(f *flight[T], delta []T) {
	if f.rawUpdate != nil {
		return
	}
	b.validate(f, delta)
	if f.err == nil {
		b.encode(f, delta)
	}
}

func (b *workspace[T]) validate(f *flight[T], delta []T) {
	if f.err == nil {
		f.err = client.Validate(&f.report, f.feedbackMemory, delta)
	}
}

func (b *workspace[T]) encode(f *flight[T], delta []T) {
	f.measures, f.err = f.EncodeInPlace(b.rules, b.encoder, &f.update, f.feedbackMemory, delta)
}

// pool is a worker pool that trains several flights in parallel, earliest virtual finish time first.
// The event loop also runs tasks while it waits.
type pool[T vec.Float] struct {
	ctx                context.Context
	eventLoopWorkspace *workspace[T]
	roundsCancellable  bool // whether rounds may be cancelled
	dim                int

	mu           sync.Mutex
	stateChanged *sync.Cond // signalled when a flight or parallel job is queued or done, and on close
	queue        heap[*flight[T]]
	job          parallelJob
	freeBuffers  [][]T // free list of update buffers, most recently used last
	closed       bool
	goroutines   sync.WaitGroup

	// memoriesMu protects the clients' feedback memories. A goroutine that encodes an update holds the
	// read lock until the flight is done. A checkpoint holds the write lock, so it never sees a
	// half-updated memory. Lock memoriesMu before mu.
	memoriesMu sync.RWMutex
}

// parallelJob is a job that is split among all cores, such as an evaluation.
type parallelJob struct {
	runPart              func(part int)
	nextPart, totalParts int
	unfinishedParts      int
}

// newPool returns a pool that trains the given number of rounds in parallel. It starts one goroutine
// fewer than that, because the caller also runs tasks. The goroutines stop on close.
func newPool[T vec.Float](ctx context.Context, newWorkspace func() *workspace[T], dim, rounds int, cancels bool) *pool[T] {
	w := &pool[T]{ctx: ctx, eventLoopWorkspace: newWorkspace(), roundsCancellable: cancels, dim: dim}
	w.stateChanged = sync.NewCond(&w.mu)
	for range rounds - 1 {
		w.goroutines.Go(func() { w.runWorker(newWorkspace()) })
	}
	return w
}

// close ends the goroutines. Flights that were not started stay queued. It may be called twice.
func (p *pool[T]) close() {
	p.mu.Lock()
	p.closed = true
	p.stateChanged.Broadcast()
	p.mu.Unlock()
	p.goroutines.Wait()
}

func (p *pool[T]) runWorker(b *workspace[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.closed {
		if !p.runTaskLocked(b) {
			p.stateChanged.Wait()
		}
	}
}

// runTaskLocked runs one task and reports whether there was one. Parts of a parallel job come before
// flights, because the event loop waits for them. The caller holds mu, which is released meanwhile.
func (p *pool[T]) runTaskLocked(b *workspace[T]) bool {
	if p.job.nextPart < p.job.totalParts {
		part, do := p.job.nextPart, p.job.runPart
		p.job.nextPart++
		p.mu.Unlock()
		do(part)
		p.mu.Lock()
		if p.job.unfinishedParts--; p.job.unfinishedParts == 0 {
			p.stateChanged.Broadcast()
		}
		return true
	}
	if len(p.queue) == 0 {
		return false
	}
	f := p.queue.pop()
	f.state = running
	p.acquireBuffer(f)
	ctx := p.ctx
	if p.roundsCancellable {
		ctx, f.cancel = context.WithCancel(ctx)
		defer f.cancel()
	}
	p.mu.Unlock()
	delta := b.train(ctx, f)
	p.memoriesMu.RLock()
	defer p.memoriesMu.RUnlock()
	if p.roundsCancellable && f.feedbackMemory != nil {
		f.rollbackMemory = f.feedbackMemory.Clone()
	}
	b.encodeUnlessPipelined(f, delta)
	p.mu.Lock()
	p.markDone(f)
	p.stateChanged.Broadcast()
	return true
}

// acquireBuffer gives a flight the most recently used buffer, which is most likely still cached.
func (p *pool[T]) acquireBuffer(f *flight[T]) {
	if f.rawUpdate != nil {
		return
	}
	if n := len(p.freeBuffers); n > 0 {
		f.delta, p.freeBuffers = p.freeBuffers[n-1], p.freeBuffers[:n-1]
	} else {
		f.delta = make([]T, p.dim)
	}
}

// markDone marks a flight's training as done, and frees its buffer unless the update aliases it.
func (p *pool[T]) markDone(f *flight[T]) {
	f.state = done
	if !f.update.Shares {
		p.releaseBufferLocked(f)
	}
}

// releaseBufferLocked returns a flight's buffer, if it has one, to the free list.
func (p *pool[T]) releaseBufferLocked(f *flight[T]) {
	if f.delta != nil {
		p.freeBuffers, f.delta = append(p.freeBuffers, f.delta), nil
	}
}

// releaseBuffer frees a flight's buffer once its update is no longer needed.
func (p *pool[T]) releaseBuffer(f *flight[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.releaseBufferLocked(f)
}

// isDone reports whether a flight's work is done.
func (p *pool[T]) isDone(f *flight[T]) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return f.state == done
}

// submit queues a flight.
func (p *pool[T]) submit(f *flight[T]) {
	p.mu.Lock()
	f.state = queued
	p.queue.push(f)
	p.stateChanged.Signal()
	p.mu.Unlock()
}

// cancelFlight dequeues a flight, or cancels its training and waits for the training to stop.
func (p *pool[T]) cancelFlight(f *flight[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.state == queued {
		p.queue.remove(slices.Index(p.queue, f))
		return
	}
	for f.state == running {
		f.cancel()
		p.stateChanged.Wait()
	}
}

// wait blocks until f is done, and runs queued tasks meanwhile.
func (p *pool[T]) wait(f *flight[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.state == idle {
		p.acquireBuffer(f)
		p.eventLoopWorkspace.encodeUnlessPipelined(f, p.eventLoopWorkspace.train(p.ctx, f))
		p.markDone(f)
	}
	for f.state != done {
		if !p.runTaskLocked(p.eventLoopWorkspace) {
			p.stateChanged.Wait()
		}
	}
}

// waitForAll returns when none of the flights is queued or running. It skips nil.
func (p *pool[T]) waitForAll(flights []*flight[T]) {
	for _, f := range flights {
		if f != nil && p.isSubmitted(f) {
			p.wait(f)
		}
	}
}

func (p *pool[T]) isSubmitted(f *flight[T]) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return f.state != idle
}

// parallelFor implements problem.Each on all cores.
func (p *pool[T]) parallelFor(total int, do func(part int)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.job = parallelJob{runPart: do, totalParts: total, unfinishedParts: total}
	p.stateChanged.Broadcast()
	for p.job.unfinishedParts > 0 {
		if p.job.nextPart == p.job.totalParts || !p.runTaskLocked(p.eventLoopWorkspace) {
			p.stateChanged.Wait()
		}
	}
}

// privateProblem withholds from a simulation what a private cluster's workers withhold from its
// nodes, so that both have the same record. The texts of failures stay, for debugging.
type privateProblem[T vec.Float] struct{ problem.Problem[T] }

func (p privateProblem[T]) Operator() problem.Operator[T] {
	return privateOperator[T]{p.Problem.Operator()}
}

type privateOperator[T vec.Float] struct{ problem.Operator[T] }

func (o privateOperator[T]) Work(ctx context.Context, r problem.Round, x, delta []T) (problem.Report, error) {
	report, err := o.Operator.Work(ctx, r, x, delta)
	if err == nil {
		problem.Withhold(&report, delta)
	}
	return report, err
}
