package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/fleet"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/transport"
)

// work starts a client's next round if possible, and passes it to the pool once its base is held.
func (w *worker[T]) work(c *member[T]) {
	now := w.now()
	if c.round == nil {
		if now.Before(c.busy) {
			w.wakeAt(c, c.busy)
			return
		}
		if w.beat.Stopped != "" || w.failures.Aside(c.id) || !w.until.IsZero() {
			return
		}
		seq, ok := c.Begin()
		if !ok {
			return
		}
		c.round = &round[T]{began: now}
		if seq == c.Seq { // any base will do for a round that is not assigned yet
			c.round.atLeast = c.Base
		}
	}
	r := c.round
	switch {
	case r.working, !w.until.IsZero(), r.base == nil && !w.hold(c, r):
		return
	case now.Before(r.heldAt):
		w.wakeAt(c, r.heldAt)
		return
	}
	r.working = true
	if c.held = c.Working; w.exact {
		w.hurry() // everybody waits for this
	}
	t := &task[T]{
		client: c.id, seq: c.Working, base: r.base, uptake: w.uptake, orders: make(chan orders[T], 1),
		round: problem.Round{
			Client: int(c.id), Number: c.Working, Version: r.base.Number,
			Seed: fleet.Round(w.Run.Seed, c.id, c.Working), State: c.State,
		},
	}
	t.round.Epochs, t.round.Steps = w.amount(c)
	t.ctx, r.cancel = context.WithCancel(w.life)
	if c.Working == c.Seq {
		t.density = c.Density
	}
	if w.models.remember {
		w.predict(c, t)
	}
	w.pool.queue <- t
}

// predict has a round start where the client expects the model to be.
func (w *worker[T]) predict(c *member[T], t *task[T]) {
	var before *ledger.Version[T]
	if v := w.models.before; v != nil && v.Number < t.base.Number {
		t.before = w.models.hold(v)
		before = &v.Version
	}
	t.predict = c.Prediction(w.Run.Outer.Optimiser, &t.base.Version, before)
}

// amount is the work of a client's next round where that depends on the client's speed: the passes
// over its data within a time budget, or its steps. Both are 0 elsewhere. An emulated machine has
// the speed of the config. A real one has that of its last round, and starts with one pass or with
// all steps.
func (w *worker[T]) amount(c *member[T]) (epochs float64, steps int) {
	budget, steps := float64(w.Run.Local.Budget), w.Run.Local.StepsBySpeed
	switch {
	case w.Emulate || w.exact:
		return w.fleet.Epochs(c.id), w.fleet.Steps(c.id)
	case budget > 0 && c.pace > 0:
		return budget / c.pace, 0
	case budget > 0:
		return 1, 0
	case steps > 0 && c.pace > 0 && w.fastest > 0:
		return 0, fleet.StepsBySpeed(steps, w.fastest, c.pace)
	}
	return 0, steps
}

// measure records how fast a client has worked.
func (c *member[T]) measure(t *task[T]) {
	took := float64(max(1, t.took))
	switch {
	case t.round.Epochs > 0:
		c.pace = took / t.round.Epochs
	case t.round.Steps > 0 && t.report.Steps > 0:
		c.pace = took / float64(t.report.Steps)
	}
}

// hold takes the newest version as the base of a round if it is new enough. With a pipeline every
// version is, since newer ones are downloaded in the background.
func (w *worker[T]) hold(c *member[T], r *round[T]) bool {
	newest := w.models.newest
	ahead := w.Run.Local.Pipeline > 0 && !w.exact
	if newest == nil || newest.Number < r.atLeast && !ahead {
		if !c.starves {
			c.starves = true
			w.starved = append(w.starved, c)
		}
		w.need(r.atLeast)
		return false
	}
	if w.exact && newest.Number > r.atLeast && c.Working == c.Seq {
		w.Log.Warn("the base of a round is gone: this run will not be that of the simulator",
			zap.Uint32("client", c.id), zap.Uint64("round", c.Working), zap.Uint64("base", r.atLeast), zap.Uint64("instead", newest.Number))
	}
	r.base, r.heldAt = w.models.hold(newest), w.now()
	r.downloaded, w.models.unclaimed = w.models.unclaimed, 0
	if w.Emulate && !ahead {
		if at := r.began.Add(time.Duration(w.fleet.Down(c.id, c.Working, w.models.bytesSince(c.have)))); at.After(r.heldAt) {
			r.heldAt = at
		}
	}
	return true
}

// worked handles a finished step of a task.
func (w *worker[T]) worked(t *task[T]) error {
	c := w.byID[t.client]
	if c.Cancelled() && !c.encoding && !errors.Is(t.err, errDied) {
		return w.drop(c, t)
	}
	if t.err == nil && !c.encoding {
		c.measure(t)
		w.order(c, t)
		return nil
	}
	if err := w.finish(t); err != nil {
		return err
	}
	return w.advance(c)
}

// drop ends a cancelled round whose update was not made. Its work is not wanted, done or not.
func (w *worker[T]) drop(c *member[T], t *task[T]) error {
	w.Log.Debug("cancelled", zap.Uint32("client", c.id), zap.Uint64("round", t.seq), zap.Uint64("base", t.base.Number))
	if t.err == nil {
		close(t.orders)
	}
	c.round.cancel()
	w.models.unclaimed += c.round.downloaded
	c.have = t.base.Number + 1
	w.models.release(t.base)
	c.round = nil
	c.Abandon()
	return w.advance(c)
}

// order lets the pool encode a round, with the client's present memory.
func (w *worker[T]) order(c *member[T], t *task[T]) {
	w.keepPeriodicStates(max(w.newest.Version, t.base.Number))
	c.encoding = true
	r := c.round
	report := protocol.Report{
		Waited: int64(r.heldAt.Sub(r.began)), Computed: int64(t.took), Blocked: int64(c.blocked), Downloaded: r.downloaded,
		Returned: c.returned,
	}
	if w.Emulate { // an emulated machine has a core for each client
		report.Computed = max(report.Computed, w.fleet.Compute(c.id, t.seq))
	}
	if !w.Emulate {
		report.Queued = int64(t.began.Sub(r.heldAt))
	}
	c.Follow()
	state := saved[T]{c.Client, w.newest}
	state.Pending = slices.Clip(state.Pending) // the pool adds the new one to its copy
	t.orders <- orders[T]{state, report}
	c.blocked, c.returned = 0, 0
}

// finish takes over the result of a task.
func (w *worker[T]) finish(t *task[T]) error {
	c := w.byID[t.client]
	r, wasEncoding := c.round, c.encoding
	w.models.release(t.base)
	if t.before != nil {
		w.models.release(t.before)
	}
	r.cancel()
	c.round, c.encoding, c.Before = nil, false, t.undo
	if t.err != nil {
		c.spoiled = wasEncoding
		if errors.Is(t.err, errDied) {
			return t.err
		}
		return fmt.Errorf("client %d, round %d: %w", c.id, t.seq, t.err)
	}
	w.failures.Note(c.id, t.void)
	c.fault = t.fault
	if t.fault != nil {
		w.trainer.Warn(fmt.Sprintf("client %d failed in round %d", c.id, t.seq), zap.Error(t.fault))
	}
	if !t.void && t.predict != nil {
		c.Remember(t.seq, t.work)
	}
	w.Log.Debug("made", zap.Uint32("client", c.id), zap.Uint64("round", t.seq), zap.Uint64("base", t.base.Number),
		zap.Int("bytes", len(t.made.Frames)))
	c.Made(t.made)
	if !t.void {
		c.State = t.report.State
	}
	c.have = t.base.Number + 1
	c.unsaved = false
	if w.Emulate {
		w.pad(c, r.heldAt.Add(time.Duration(w.fleet.Compute(c.id, t.seq))))
		if c.busy.After(c.uplink) {
			c.uplink = c.busy
		}
		c.uplink = c.uplink.Add(time.Duration(w.fleet.Up(c.id, t.seq, len(t.made.Frames))))
		t.made.Ready = c.uplink.UnixNano()
	}
	return nil
}

// pad extends a round to its duration on the emulated machine.
func (w *worker[T]) pad(c *member[T], until time.Time) {
	if late := w.now().Sub(until); late > 0 && !w.slow {
		w.slow = true
		w.Log.Warn("this machine is slower than the one that clients.speed describes", zap.Uint32("client", c.id), zap.Duration("by", late))
	}
	c.busy = until
}

// need requests a version at least as new as this one.
func (w *worker[T]) need(number uint64) {
	w.needed = max(w.needed, number+1)
	w.fetch()
}

// prefetch downloads a published version for clients with a pipeline. Other clients request the
// version that they need.
func (w *worker[T]) prefetch(version uint64) {
	if w.Run.Local.Pipeline > 0 {
		w.need(version)
	}
}

// fetch starts a download if one is needed and none is running.
func (w *worker[T]) fetch() {
	newest := w.models.newest
	if w.fetching || newest != nil && newest.Number+1 >= w.needed || w.needed == 0 {
		return
	}
	if w.now().Before(w.fetchAt) {
		w.at(w.fetchAt)
		return
	}
	w.fetching = true
	w.fetched = progress{w.now(), w.reader.link.came.Load()}
	d := &download[T]{into: w.models.blank(), want: protocol.Want{AtLeast: w.needed - 1}}
	if newest != nil {
		d.base, d.want.Have = w.models.hold(newest), newest.Number+1
	}
	pace := func(int) time.Duration { return 0 } // every client waits for its own
	if w.Emulate && w.Run.Local.Pipeline > 0 && !w.exact {
		pace = func(bytes int) time.Duration { return time.Duration(w.fleet.Down(w.Clients[0], d.want.AtLeast, bytes)) }
	}
	subjects := w.subjects
	w.all.Go(func() {
		w.reader.fetch(w.life, w.Conn, subjects, d, pace)
		w.downloads <- d // never blocks: the buffer holds the only download
	})
}

// downloaded handles the end of a download.
func (w *worker[T]) downloaded(d *download[T]) error {
	w.fetching = false
	if d.base != nil {
		w.models.release(d.base)
	}
	if d.err != nil || d.behind {
		w.models.drop(d.into)
		wait := max(d.wait, behindWait)
		if d.err != nil {
			wait = w.fetchBackoff.next()
		}
		w.fetchAt = w.now().Add(wait)
		switch {
		case errors.Is(d.err, transport.ErrClosed):
			return d.err
		case errors.Is(d.err, errOffer):
			w.Log.Warn("no version downloaded", zap.Error(d.err))
		case d.err != nil:
			w.Log.Debug("no version downloaded", zap.Error(d.err))
		}
		if d.wait == 0 && !errors.Is(d.err, errGone) {
			w.moveOn(w.Conn, &w.dry)
		}
		w.fetch()
		return nil
	}
	w.fetchBackoff.reset()
	w.dry = time.Time{}
	w.models.add(d)
	w.attend(w.task)
	starved := w.starved
	w.starved = nil
	for _, c := range starved {
		c.starves = false
		if err := w.advance(c); err != nil {
			return err
		}
	}
	w.fetch()
	return nil
}
