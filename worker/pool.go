package worker

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/client"
	"weir/compress"
	"weir/problem"
	"weir/protocol"
	"weir/vec"
)

// task is one round in the pool, which owns it until it is done, except while it waits for its
// orders.
type task[T vec.Float] struct {
	client  uint32
	seq     uint64
	base    *version[T]
	ctx     context.Context // ends with the round, also if that is cancelled
	round   problem.Round
	density float64        // chosen by the ledger; 0 is as configured
	uptake  float64        // by the rules of the run
	orders  chan orders[T] // one, when the work is done; closed if it is not wanted

	predict func(start []T) // nil for a round that starts from its base
	before  *version[T]     // the version that predict needs, or nil
	work    []T             // the result of the round, for later predictions

	report problem.Report
	undo   *client.Before[T]
	void   bool             // it failed, or its loss or update is not finite, or too large to encode
	fault  *problem.Failure // why it failed, or nil
	began  time.Time        // when a core was free for it
	took   time.Duration
	made   *client.Update // nil until the update is on disk
	err    error
}

// orders are the client's state for encoding a round.
type orders[T vec.Float] struct {
	state  saved[T]
	report protocol.Report // the fields that the event loop knows
}

// pool does rounds of local work, one for each core, encodes the updates and writes them to disk.
type pool[T vec.Float] struct {
	codec *compress.Codec[T]
	dir   string
	run   string // the run's configuration, YAML
	undo  bool   // rounds may be cancelled: keep the client's state of before
	rules Rules
	sizes []int // of the clients' data; nil if nobody has stated them
	log   *zap.Logger
	dies  func(step, uint32) bool

	values atomic.Bool // statistics are sent as values, by the rules that the leader has named

	queue   chan *task[T] // has room for every client's task: each client has one at most
	results chan *task[T] // each task twice: after the work, and with made or err
}

// serve works until ctx is done.
func (p *pool[T]) serve(ctx context.Context, operator problem.Operator[T]) {
	encoder := p.codec.NewEncoder()
	delta := make([]T, p.codec.Dim())
	var start []T
	for {
		var t *task[T]
		select {
		case <-ctx.Done():
			return
		case t = <-p.queue:
		}
		t.began = time.Now()
		x := t.base.X
		if t.predict != nil {
			start = slices.Grow(start[:0], len(x))[:len(x)]
			t.predict(start)
			if p.values.Load() { // a predicted variance could be negative
				copy(p.codec.Statistics(start), p.codec.Statistics(x))
			}
			x = start
		}
		t.report, t.err = operator.Work(t.ctx, t.round, x, delta)
		t.took = time.Since(t.began)
		if t.err == nil {
			t.err = mayLeave(&p.rules, p.countDistinct(t.round.Client, &t.report), delta)
		}
		if t.predict != nil {
			t.work = slices.Clone(delta)
		}
		if errors.As(t.err, &t.fault) {
			t.report, t.err = problem.Report{}, nil
		}
		t.void = t.fault != nil || t.err == nil && !finite(t.report.Loss, t.report.RMS)
		if t.err == nil && p.dies(worked, t.client) {
			t.err = errDied
		}
		if t.err != nil {
			p.results <- t
			continue
		}
		p.results <- t
		select {
		case <-ctx.Done():
			return
		case o, wanted := <-t.orders:
			if !wanted {
				continue
			}
			t.err = p.encode(ctx, encoder, t, o, delta)
			p.results <- t
		}
	}
}

// finite reports whether all values are finite.
func finite(values ...float64) bool {
	for _, v := range values {
		if v-v != 0 {
			return false
		}
	}
	return true
}

// overflows says whether an update is too large to be encoded: squares of its values, or of what
// the client's memory would hold, are infinite in the run's arithmetic. The factor leaves room for
// what the encoding itself adds.
func overflows[T vec.Float](m *compress.Memory[T], delta []T) bool {
	norm := 0.0
	for _, x := range [][]T{delta, m.Owed(), m.Estimate()} {
		norm += math.Sqrt(vec.Norm2(x))
	}
	return !finite(float64(T(4 * norm * norm)))
}

// encode encodes the update and writes the client's file.
func (p *pool[T]) encode(ctx context.Context, encoder *compress.Encoder[T], t *task[T], o orders[T], delta []T) error {
	t.void = t.void || overflows(o.state.Memory, delta)
	if p.undo {
		t.undo = &client.Before[T]{Memory: o.state.Memory.Clone(), State: o.state.State}
	}
	made, err := p.update(encoder, t, o, delta)
	if err != nil {
		return err
	}
	if p.dies(encoded, t.client) {
		return errDied
	}
	o.state.Made(made)
	if !t.void {
		o.state.State = t.report.State
	}
	if err := p.write(ctx, t.client, &o.state); err != nil {
		return err
	}
	if p.dies(written, t.client) {
		return errDied
	}
	t.made = made
	return nil
}

// update encodes a round's update, which advances the client's feedback memory.
func (p *pool[T]) update(encoder *compress.Encoder[T], t *task[T], o orders[T], delta []T) (*client.Update, error) {
	u := &client.Update{Seq: t.seq, Base: t.base.Number, Report: o.report}
	if t.void {
		u.Report.Void = t.seq
		if t.fault != nil {
			u.Report.Failure = p.rules.tell(t.fault)
		}
		return u, nil
	}
	encoder.Density, encoder.Uptake = t.density, t.uptake
	if p.values.Load() {
		encoder.Base = t.base.X
	}
	frames, stats, err := encoder.Encode(nil, compress.ID{Client: t.client, Seq: t.seq, Base: t.base.Number}, o.state.Memory, delta)
	if err != nil {
		return nil, err
	}
	u.Frames, u.Report.Report = frames, t.report
	if cosine := t.base.toward.Cosine(delta); !math.IsNaN(cosine) {
		u.Report.Cosine = &cosine
	}
	u.Report.Norm, u.Report.Contraction, u.Report.ErrorNorm, u.Report.Eta = stats.Norm, stats.Contraction, stats.ErrorNorm, stats.Eta
	return u, nil
}

// write retries until it succeeds: a full disk stops a client and not the run.
func (p *pool[T]) write(ctx context.Context, client uint32, s *saved[T]) error {
	for wait := 100 * time.Millisecond; ; wait = min(2*wait, 2*time.Second) {
		err := s.save(p.dir, p.run, client)
		if err == nil {
			return nil
		}
		p.log.Error("state not written, trying again", zap.Uint32("client", client), zap.Duration("in", wait), zap.Error(err))
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(wait):
		}
	}
}
