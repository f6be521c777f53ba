package simulate

import (
	"context"
	"slices"
	"sync"

	"weir/compress"
	"weir/ledger"
	"weir/problem"
	"weir/selection"
	"weir/vec"
)

// flight is one client's round from assignment to arrival.
type flight[T vec.Float] struct {
	client uint32
	seq    uint64
	base   *ledger.Version[T]
	round  problem.Round
	memory *compress.Memory[T] // the client's; nil when it needs none

	direction selection.Direction[T] // of the model up to the base; nil if no cosine is needed
	density   float64                // that the ledger chose; 0 is as configured

	assigned, started, finished int64
	drops                       int64 // when the client vanishes, or aggregate.Never

	downloaded int // bytes that it took to hold the base

	// Of a client that works ahead:
	raw, start []T   // the work before it is encoded; what it starts from, nil for the base
	arrives    int64 // at the coordinator
	here, void bool  // it has arrived; it was recalled, and counts for nothing

	state  state               // guarded by the pool
	cancel context.CancelFunc  // of running work
	undo   *compress.Memory[T] // the memory before the update was encoded, if the round may be cancelled
	update compress.Update
	delta  []T // from the pool: the work, while it is done or shared by the update
	report problem.Report
	stats  compress.Stats
	cosine float64
	err    error
	fault  string // why the round does not count; empty if it is sound
}

type state uint8

const (
	idle state = iota // not queued: the goroutine that waits for it does the work
	queued
	running
	done
)

func (f *flight[T]) before(o *flight[T]) bool {
	if f.finished != o.finished {
		return f.finished < o.finished
	}
	return f.client < o.client
}

// bench is the scratch memory of one goroutine of the pool.
type bench[T vec.Float] struct {
	operator problem.Operator[T]
	encoder  *compress.Encoder[T]
	rules    ledger.Rules
}

func newBench[T vec.Float](p problem.Problem[T], c *compress.Codec[T], rules ledger.Config) *bench[T] {
	b := &bench[T]{operator: p.Operator(), encoder: c.NewEncoder(), rules: rules.Rules}
	b.encoder.Uptake = rules.Uptake()
	return b
}

// work does a flight's local work.
func (b *bench[T]) work(ctx context.Context, f *flight[T]) (delta []T) {
	from, delta := f.base.X, f.delta
	if f.start != nil {
		from = f.start
	}
	if f.raw != nil {
		delta = f.raw
	}
	f.report, f.err = b.operator.Work(ctx, f.round, from, delta)
	return delta
}

// complete encodes the result of a flight, except for clients with a pipeline, which encode it
// later.
func (b *bench[T]) complete(f *flight[T], delta []T) {
	if f.err == nil && f.raw == nil {
		b.encode(f, delta)
	}
}

func (b *bench[T]) encode(f *flight[T], delta []T) {
	f.cosine = f.direction.Cosine(delta)
	b.encoder.Density = f.density
	if b.rules.AveragesValues() {
		b.encoder.Base = f.base.X
	}
	id := compress.ID{Client: f.client, Seq: f.seq, Base: f.base.Number}
	f.stats, f.err = b.encoder.Make(&f.update, id, f.memory, delta)
}

// pool computes several flights at once, soonest needed first. The event loop works too while it
// waits.
type pool[T vec.Float] struct {
	ctx     context.Context
	main    *bench[T]
	cancels bool // rounds may be cancelled
	dim     int

	mu     sync.Mutex
	change *sync.Cond // a flight was queued or done, parts were handed out or done, or the pool closes
	queue  heap[*flight[T]]
	parts  parts
	spare  [][]T // for the work of flights, the last used last
	closed bool
	all    sync.WaitGroup

	// memories protects the clients' feedback memories. A goroutine that encodes an update holds it
	// for reading until the flight is done. A checkpoint holds it for writing, so it sees each
	// memory before its flight's update or after it. Lock it before mu.
	memories sync.RWMutex
}

// parts is a job that is divided among all cores, such as an evaluation.
type parts struct {
	do          func(part int)
	next, total int
	left        int
}

// newPool starts goroutines for all rounds at once but one, which is the caller's. They end with
// close.
func newPool[T vec.Float](
	ctx context.Context, p problem.Problem[T], c *compress.Codec[T], rules ledger.Config, rounds int, cancels bool,
) *pool[T] {
	w := &pool[T]{ctx: ctx, main: newBench(p, c, rules), cancels: cancels, dim: c.Dim()}
	w.change = sync.NewCond(&w.mu)
	for range rounds - 1 {
		w.all.Go(func() { w.serve(newBench(p, c, rules)) })
	}
	return w
}

// close ends the goroutines. Flights that were not started stay queued. It may be called twice.
func (p *pool[T]) close() {
	p.mu.Lock()
	p.closed = true
	p.change.Broadcast()
	p.mu.Unlock()
	p.all.Wait()
}

func (p *pool[T]) serve(b *bench[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.closed {
		if !p.one(b) {
			p.change.Wait()
		}
	}
}

// one does one piece of work if there is any: parts before flights, since the event loop waits for
// all parts. It is called with the lock held, and releases it while it works.
func (p *pool[T]) one(b *bench[T]) bool {
	if p.parts.next < p.parts.total {
		part, do := p.parts.next, p.parts.do
		p.parts.next++
		p.mu.Unlock()
		do(part)
		p.mu.Lock()
		if p.parts.left--; p.parts.left == 0 {
			p.change.Broadcast()
		}
		return true
	}
	if len(p.queue) == 0 {
		return false
	}
	f := p.queue.pop()
	f.state = running
	p.lend(f)
	ctx := p.ctx
	if p.cancels {
		ctx, f.cancel = context.WithCancel(ctx)
		defer f.cancel()
	}
	p.mu.Unlock()
	delta := b.work(ctx, f)
	p.memories.RLock()
	defer p.memories.RUnlock()
	if p.cancels && f.memory != nil {
		f.undo = f.memory.Clone()
	}
	b.complete(f, delta)
	p.mu.Lock()
	p.finish(f)
	p.change.Broadcast()
	return true
}

// lend gives a flight the vector that was used last, which is the most likely one to be in a cache.
func (p *pool[T]) lend(f *flight[T]) {
	if f.raw != nil {
		return
	}
	if n := len(p.spare); n > 0 {
		f.delta, p.spare = p.spare[n-1], p.spare[:n-1]
	} else {
		f.delta = make([]T, p.dim)
	}
}

// finish ends a flight's work.
func (p *pool[T]) finish(f *flight[T]) {
	f.state = done
	if !f.update.Shares {
		p.reclaim(f)
	}
}

// reclaim takes back a flight's vector, if it has one.
func (p *pool[T]) reclaim(f *flight[T]) {
	if f.delta != nil {
		p.spare, f.delta = append(p.spare, f.delta), nil
	}
}

// release ends the use of a flight's update.
func (p *pool[T]) release(f *flight[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reclaim(f)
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
	p.change.Signal()
	p.mu.Unlock()
}

// drop ends the work of a flight whose result is not wanted.
func (p *pool[T]) drop(f *flight[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.state == queued {
		p.queue.remove(slices.Index(p.queue, f))
		return
	}
	for f.state == running {
		f.cancel()
		p.change.Wait()
	}
}

// wait returns when f is done, and works meanwhile.
func (p *pool[T]) wait(f *flight[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.state == idle {
		p.lend(f)
		p.main.complete(f, p.main.work(p.ctx, f))
		p.finish(f)
	}
	for f.state != done {
		if !p.one(p.main) {
			p.change.Wait()
		}
	}
}

// each is a problem.Each on all cores.
func (p *pool[T]) each(total int, do func(part int)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.parts = parts{do: do, total: total, left: total}
	p.change.Broadcast()
	for p.parts.left > 0 {
		if p.parts.next == p.parts.total || !p.one(p.main) {
			p.change.Wait()
		}
	}
}
