package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/compress"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
	"weir/vec"
)

// Nodes have neither the clients' data nor the program that trains. So a worker describes the
// problem, gives the initial model, and evaluates versions (protocol.Task). The leader gives each
// task to one worker, and to another one if that is gone or sends nothing for too long.

// tasks is the state of the leader's present task. Only the loop uses it.
type tasks[T vec.Float] struct {
	protocol.Task
	to      map[*holder]*protocol.Result // the workers that have it; nil until one has evaluated
	spent   map[string]time.Duration     // by worker: the time that its tasks have taken
	undone  map[string]int               // by worker: how many went to another one
	start   *compress.Codec[T]           // of the initial model; nil until the problem is described
	frames  int                          // of the initial model that were proposed
	entered bool                         // all of them were
	failed  uint64                       // the evaluation that a worker could not do
	allBack bool                         // see noteWorkersBack

	heard    time.Duration // when the task was given or its last result came, on the clock of leases
	patience time.Duration // doubles each time another worker gets the task
}

// firstPatience is enough to read most data sets, and to evaluate most models.
const firstPatience = 30 * time.Second

// forgoOpening takes no more of an initial model. Its last frame would open a new ledger, which has
// not heard of a stop.
func (t *tasks[T]) forgoOpening() {
	if t.entered = true; t.Describe {
		t.Task, t.to = protocol.Task{}, nil
	}
}

// task is what the run needs of its workers now.
func (l *lead[T]) task() protocol.Task {
	n, s := l.n, l.look()
	defer n.mu.Unlock()
	switch {
	case s.Problem == nil:
		return protocol.Task{Describe: !l.tasks.entered && s.Ledger.Stopped() == ""}
	case n.cfg.Run.Evaluate.By == "clients" && (!s.Ledger.Started() || !l.noteWorkersBack(s)): // some clients may not be there yet
	case n.problem == nil:
		if v := n.evaluator.take(); v != nil {
			return protocol.Task{Evaluate: v.Number + 1}
		}
	}
	return protocol.Task{}
}

// noteWorkersBack reports whether this leader has heard the workers of all present clients, or has
// waited a lease for them. After a restart or a failover, an evaluation by the first workers alone
// would pass for one by all clients.
func (l *lead[T]) noteWorkersBack(s *replica.State[T]) bool {
	if !l.tasks.allBack && l.leases.now < protocol.Lease {
		for i := range uint32(s.Ledger.Clients()) {
			if s.Ledger.Standing(i).Present && l.home.of(i) == nil {
				return false
			}
		}
	}
	l.tasks.allBack = true
	return true
}

// delegate gives the present task to a worker, unless one has it. An evaluation by the clients goes
// to all workers.
func (l *lead[T]) delegate(ctx context.Context) error {
	t := &l.tasks
	if task := l.task(); task != t.Task {
		t.Task, t.to = task, map[*holder]*protocol.Result{}
	}
	if t.Task == (protocol.Task{}) {
		return nil
	}
	maps.DeleteFunc(t.to, func(w *holder, r *protocol.Result) bool { return r == nil && l.workers[w.name] != w })
	all := t.Evaluate > 0 && l.n.cfg.Run.Evaluate.By == "clients"
	if !all {
		l.passOn()
	}
	for _, w := range l.present() {
		if _, has := t.to[w]; has || !all && len(t.to) > 0 || all && len(w.clients) == 0 {
			continue
		}
		t.to[w], t.start, t.frames, t.heard = nil, nil, 0, l.leases.read()
		l.look()
		notes := protocol.Notes{Newest: l.n.newest(), Task: t.Task}
		l.n.mu.Unlock()
		l.post(w, notes)
	}
	return l.conclude(ctx)
}

// passOn takes the task from a worker that sent nothing for too long, if there is another one.
func (l *lead[T]) passOn() {
	t := &l.tasks
	if l.leases.now-t.heard < t.patience || len(l.present()) < 2 {
		return
	}
	for w := range t.to {
		t.undone[w.name]++
		l.n.log.Warn("a worker does not do its task: another one gets it", zap.String("worker", w.name), zap.Duration("after", t.patience))
		t.patience *= 2
	}
	clear(t.to)
}

// present returns the workers that are not away. Those that did their tasks come first, then those
// that spend the least time on them, with the next one. That takes a worker behind a thin link as
// long as the transfers of a round.
func (l *lead[T]) present() []*holder {
	var all []*holder
	for _, w := range l.workers {
		if !l.away(w) {
			all = append(all, w)
		}
	}
	cost := func(w *holder) time.Duration { return l.tasks.spent[w.name] + cmp.Or(w.transfers, time.Minute) }
	slices.SortFunc(all, func(a, b *holder) int {
		return cmp.Or(cmp.Compare(l.tasks.undone[a.name], l.tasks.undone[b.name]),
			cmp.Compare(cost(a), cost(b)), cmp.Compare(a.name, b.name))
	})
	return all
}

// taskOf is the worker's task, to be repeated in the answer to its hello.
func (l *lead[T]) taskOf(w *holder) protocol.Task {
	if r, has := l.tasks.to[w]; !has || r != nil {
		return protocol.Task{}
	}
	return l.tasks.Task
}

// results takes workers' results.
func (l *lead[T]) results(ctx context.Context) func(transport.Message) {
	n := l.n
	return func(m transport.Message) {
		r, err := protocol.DecodeResult(m.Data)
		if err != nil {
			n.refuse(m.Sender(), "malformed result", faultCost+float64(len(m.Data))/costlyUnit)
			return
		}
		l.call(ctx, func() {
			var reply protocol.Reply
			if err := l.result(ctx, m.Sender(), &r); err != nil {
				reply.Error = err.Error()
				n.refuse(m.Sender(), "result", faultCost)
				level := zap.WarnLevel
				if errors.Is(err, errNotAsked) { // the task was repeated while its result was on the way
					level = zap.DebugLevel
				}
				n.log.Log(level, "result refused", zap.String("worker", m.Sender()), zap.Error(err))
			}
			if m.Reply != "" {
				n.publish(m.Reply, protocol.Encode(reply))
			}
		})
	}
}

// errNotAsked refuses the result of a task that the worker does not have, or no longer.
var errNotAsked = errors.New("the worker does not have this task")

// result uses a worker's result.
func (l *lead[T]) result(ctx context.Context, worker string, r *protocol.Result) error {
	t := &l.tasks
	w := l.workers[worker]
	if before, has := t.to[w]; !has || before != nil || w.process != r.Process || t.Task != r.Task {
		return errNotAsked
	}
	now := l.leases.read()
	t.spent[worker] += max(now-t.heard, 1)
	t.heard = now
	switch {
	case r.Failure != "" && t.Evaluate > 0:
		return l.unmeasured(ctx, w, problem.Brief(r.Failure))
	case r.Problem != nil:
		return l.described(ctx, w, r)
	case t.Describe:
		return l.initial(ctx, r.Frames)
	}
	t.to[w] = r
	return l.conclude(ctx)
}

// unmeasured handles an evaluation that failed. Another worker tries once more, since one machine
// may be to blame. Then the run ends: nobody could tell what it leads to.
func (l *lead[T]) unmeasured(ctx context.Context, w *holder, why string) error {
	t := &l.tasks
	l.n.log.Error("an evaluation has failed", zap.String("worker", w.name), zap.String("why", why))
	if t.failed != t.Evaluate && len(l.present()) > 1 && l.n.cfg.Run.Evaluate.By != "clients" {
		t.failed = t.Evaluate
		t.undone[w.name]++
		clear(t.to)
		return l.delegate(ctx)
	}
	l.n.evaluator.abandon(l.look().Model)
	l.n.mu.Unlock()
	failure := replica.Failure(fmt.Sprintf("evaluating version %d: %s", t.Evaluate-1, why))
	return l.command(ctx, ledger.Command{Kind: ledger.Stop, Time: l.stamp(), Why: failure})
}

// conclude proposes an evaluation when all workers that have it are done.
func (l *lead[T]) conclude(ctx context.Context) error {
	t := &l.tasks
	var sum problem.Weighted
	each := replica.ByClients{Version: t.Evaluate - 1}
	for _, w := range slices.SortedFunc(maps.Keys(t.to), func(a, b *holder) int { return cmp.Compare(a.name, b.name) }) {
		r := t.to[w]
		if r == nil {
			return nil
		}
		if l.n.cfg.Run.Evaluate.By != "clients" { // one worker has it
			return l.measured(ctx, r.Metrics)
		}
		for i, samples := range r.Samples {
			sum.Add(r.Metrics[i:i+1], samples)
		}
		each.All = append(each.All, r.Clients...)
	}
	if len(t.to) == 0 {
		return nil
	}
	// Nodes of the first release refuse the entry.
	if genesis := l.n.shown.Load().genesis; len(each.All) > 0 && genesis.Rules > ledger.FirstRules {
		slices.SortFunc(each.All, func(a, b problem.Own) int { return cmp.Compare(a.Client, b.Client) })
		if err := l.propose(ctx, each); err != nil {
			return err
		}
	}
	return l.measured(ctx, sum.Mean())
}

// measured ends the task of an evaluation.
func (l *lead[T]) measured(ctx context.Context, m problem.Metrics) error {
	l.tasks.Task, l.tasks.to = protocol.Task{}, nil
	return l.evaluated(ctx, m)
}

// described proposes the run's problem. A problem that the run cannot have ends the node, since
// every worker has the same config.
func (l *lead[T]) described(ctx context.Context, from *holder, r *protocol.Result) error {
	n, t := l.n, &l.tasks
	p := r.Problem
	err := p.Check()
	if err == nil {
		err = n.cfg.Run.Fits(p)
	}
	if err == nil {
		err = n.cfg.fits(p.Dim)
	}
	if err == nil {
		t.start, err = compress.NewWhole[T](p.Dim)
	}
	if err != nil {
		n.fail(err)
		return err
	}
	n.log.Info("the run has its problem", zap.String("from", from.name), zap.Int("parameters", p.Dim))
	t.frames = 0
	return l.propose(ctx, (*replica.Problem)(p))
}

// initial proposes frames of the initial model.
func (l *lead[T]) initial(ctx context.Context, frames []byte) error {
	t := &l.tasks
	if t.start == nil {
		return errors.New("the initial model comes before its description")
	}
	for len(frames) > 0 {
		f, rest, err := t.start.Parse(frames)
		if err != nil {
			return err
		}
		if int(f.Fragment) != t.frames {
			return fmt.Errorf("frame %d of the initial model follows %d others", f.Fragment, t.frames)
		}
		if err := l.propose(ctx, replica.Start{Frame: frames[:len(frames)-len(rest)]}); err != nil {
			return err
		}
		t.frames++
		frames = rest
	}
	t.entered = t.frames == t.start.Fragments()
	return l.landing(ctx)
}

// landing waits until the log has room for the next part of the initial model. A log full of them
// would keep heartbeats from the other nodes.
func (l *lead[T]) landing(ctx context.Context) error {
	err := l.proposals.flush(ctx)
	for err == nil && l.proposals.flying.Load() >= busy {
		select {
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-time.After(time.Millisecond):
		}
	}
	return err
}

// propose adds an entry to the log. If that fails, the term ends.
func (l *lead[T]) propose(ctx context.Context, e replica.Entry) error {
	err := l.put(ctx, e)
	if err != nil {
		l.stop(err)
	}
	return err
}

// evaluate evaluates versions on this node, which has the data (evaluate.by).
func (l *lead[T]) evaluate(ctx context.Context) {
	n := l.n
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.evaluator.signal:
		}
		for {
			n.mu.Lock()
			v := n.evaluator.take()
			n.mu.Unlock()
			if v == nil {
				break
			}
			metrics, err := problem.Evaluate(ctx, n.problem, v.Number, v.X, problem.Parallel(runtime.GOMAXPROCS(0)))
			if err != nil {
				l.stop(fmt.Errorf("evaluating version %d: %w", v.Number, err))
				return
			}
			done := make(chan struct{})
			l.call(ctx, func() {
				defer close(done)
				l.evaluated(ctx, metrics) //nolint:errcheck // an error ends the term
			})
			select {
			case <-done:
			case <-ctx.Done():
				return
			}
		}
	}
}

// evaluated proposes the metrics of the version that is being evaluated.
func (l *lead[T]) evaluated(ctx context.Context, metrics problem.Metrics) error {
	n, e := l.n, &l.n.evaluator
	m := replica.Evaluation{Metrics: metrics, Time: l.stamp()}
	s := l.look()
	if n.ordered() {
		m.Time = s.Time
	}
	m.Version = e.now.Number
	if n.rec != nil && n.cfg.Run.Checkpoint.Best != "" {
		n.keeper.take(e.now)
	} else {
		s.Model.Release(e.now)
	}
	e.now, e.told = nil, max(e.told, int64(m.Version))
	n.mu.Unlock()
	return l.propose(ctx, m)
}
