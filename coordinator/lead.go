package coordinator

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/aggregate"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
	"weir/vec"
)

// lead is a node's term as leader. It receives hellos and updates from workers (workers.go,
// updates.go), proposes log entries (proposals.go), and sends the ledger's decisions to the workers
// (letters.go). Its state ends with the term: a new leader learns from the log and from the
// workers' hellos.
//
// One goroutine, the loop, decides what is proposed and stamps the time, so that the log's times
// never decrease.
type lead[T vec.Float] struct {
	n        *node[T]
	term     uint64
	stop     context.CancelCauseFunc
	subjects transport.Subjects

	// The loop owns these.
	workers   map[string]*holder
	entering  []entering
	leases    leaseClock
	rested    int    // beats that were left out since the last one
	watched   uint32 // the client whose open round was looked at last
	tasks     tasks[T]
	aside     []stay                     // clients whose worker no longer hosts them
	back      []stay                     // clients whose worker was away for less than its lease
	joining   map[uint32]protocol.Member // present clients that are not registered yet
	held      map[uint32]uint64          // the round whose base a client holds, in a run with clients.durations
	proposed  map[uint32]uint64          // round of a client's update that is proposed and not applied yet
	logged    map[uint32]int64           // nanoseconds that a client's newest assignment took through the log
	ahead     map[clientRound]*update    // complete updates that wait until their round is awaited, or for their turn
	folding   folding[T]
	oversized oversized
	failures  failures
	news      map[uint32]bool  // clients whose worker must be sent a note
	epoch     uint32           // of the update memory, see restarted
	over      bool             // a beat must announce that the run has stopped
	found     []replica.Entry  // digests and clocks, to be proposed
	clocks    map[owner]*clock // of workers and nodes
	last      int64            // the newest stamp
	arrival   int64            // that of the newest update
	origin    time.Time        // when the run's time was 0, on this leader's clock; zero before the run starts
	ticked    int64            // due time of the newest proposed tick
	claimed   bool             // a lease has passed in which workers could claim their clients
	mark      uint64           // the ledger's mark at the start of the term
	started   bool             // the start of the run was proposed
	ended     bool             // the end of the log was proposed

	// What others tell the loop.
	unseen  unseen // guarded by the node's lock
	updates chan *update
	calls   chan func()
	wake    chan struct{} // something is unseen, or a batch has landed
	sealed  chan struct{} // a window waits for the program that combines its updates

	// What others read or share.
	home      homes        // the loop writes it
	waits     atomic.Int64 // for so many clients the run waits before it starts; the loop writes it
	proposals *proposals
	room      *room
}

// termPause comes between two terms that follow each other.
const termPause = 10 * time.Millisecond

// leads runs a term whenever raft makes this node the leader.
func (n *node[T]) leads(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.quorum.LeaderCh():
		}
		for n.quorum.Leads() && ctx.Err() == nil {
			n.term(ctx)
			select { // a term that failed while leadership is being handed over fails again at once
			case <-ctx.Done():
			case <-time.After(termPause):
			}
		}
	}
}

// term leads until leadership is lost, or until something fails.
func (n *node[T]) term(ctx context.Context) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		select {
		case <-n.quorum.LeaderCh():
			stop(raft.ErrLeadershipLost)
		case <-ctx.Done():
		}
	})
	defer stop(nil)
	term := n.quorum.Term()
	if err := n.quorum.Barrier(); err != nil { // everything of earlier terms has been applied
		return
	}
	n.log.Info("leading", zap.Uint64("term", term))
	err := n.newLead(term, stop).run(ctx)
	if errors.Is(err, context.Canceled) { // it was told to end
		err = nil
	}
	n.log.Info("leading no longer", zap.Uint64("term", term), zap.Error(err))
}

func (n *node[T]) newLead(term uint64, stop context.CancelCauseFunc) *lead[T] {
	return &lead[T]{
		n: n, term: term, stop: stop, workers: map[string]*holder{}, joining: map[uint32]protocol.Member{},
		ticked: -1, tasks: tasks[T]{spent: map[string]time.Duration{}, undone: map[string]int{}, patience: firstPatience},
		leases:  leaseClock{looked: time.Now()},
		updates: make(chan *update, 64), calls: make(chan func(), 64), proposals: newProposals(n.quorum.Propose),
		home: make(homes, n.cfg.Run.Clients.Count), held: map[uint32]uint64{}, proposed: map[uint32]uint64{}, logged: map[uint32]int64{},
		ahead: map[clientRound]*update{},
		room:  newRoom(n.dense()), wake: make(chan struct{}, 1), sealed: make(chan struct{}, 1),
		news: map[uint32]bool{}, oversized: oversized{}, clocks: map[owner]*clock{},
	}
}

// run leads until ctx is done or something fails.
func (l *lead[T]) run(ctx context.Context) error {
	n := l.n
	defer l.close()
	var all sync.WaitGroup
	defer all.Wait()
	defer l.stop(nil)
	all.Go(func() { l.await(ctx) })
	if n.problem != nil {
		all.Go(func() { l.evaluate(ctx) })
	}
	if n.cfg.Run.Combines() {
		all.Go(func() { l.combine(ctx) })
	}
	all.Go(func() { n.quorum.Lead(ctx) })
	n.mu.Lock()
	n.lead.Store(l)
	s := n.state
	fresh, resumes := s.Genesis == nil, s.ResumeIsDue()
	l.started, l.mark = s.Ledger.Started(), s.Ledger.Mark()
	l.failures.Sound = s.Ledger.Version() > 0
	n.mu.Unlock()
	if fresh { // no worker takes part before the run has its id
		genesis := drawn(s.Identity())
		genesis.Rules = ledger.Rules(n.quorum.Format() - replica.LogFormat)
		if err := l.proposals.commit(genesis); err != nil {
			return err
		}
	}
	if resumes { // before any worker hears that the run has stopped
		if err := l.proposals.commit(replica.Resume{Config: n.cfg.Run.Shared()}); err != nil {
			return err
		}
	}
	l.subjects = n.subjects.For(n.run())
	s = l.look()
	l.inherit(s)
	n.evaluator.consider(s) // an earlier leader may have left one
	n.mu.Unlock()
	in := newIngest(ctx, l)
	for _, s := range []struct {
		subject string
		handle  func(transport.Message)
	}{
		{l.subjects.Updates(), in.handle},
		{l.subjects.Hello(), l.hello(ctx)},
		{l.subjects.Result(), l.results(ctx)},
		{l.subjects.Control(), l.control(ctx)},
	} {
		subscription, err := n.listen(s.subject, "", s.handle)
		if err != nil {
			return err
		}
		defer subscription.Close()
	}
	return l.loop(ctx)
}

// close ends the term on this node, after all its goroutines have ended. Entries that are applied
// from now on no longer concern it.
func (l *lead[T]) close() {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	l.n.lead.Store(nil)
	l.n.alarms.Resign()
	l.n.evaluator.resign(l.n.state.Model)
}

// loop handles updates, calls and timers, and proposes entries, until ctx is done or a proposal
// fails.
func (l *lead[T]) loop(ctx context.Context) error {
	beat := time.NewTicker(protocol.BeatEvery)
	defer beat.Stop()
	l.beat()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		next, err := l.step(ctx)
		if err == nil {
			err = l.proposals.flush(ctx)
		}
		if err != nil {
			return err
		}
		timer.Reset(next)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case u := <-l.updates:
			err = l.arrived(ctx, u)
			for len(l.updates) > 0 && err == nil { // they go into the log together
				err = l.arrived(ctx, <-l.updates)
			}
		case call := <-l.calls:
			call()
		case <-beat.C:
			l.beatNow()
			l.compareOwn()
			err = l.expire(ctx)
			l.watch()
		case <-l.wake:
		case <-timer.C:
		}
		if err != nil {
			return err
		}
	}
}

// await waits for the proposed batches, and ends the term when one fails.
func (l *lead[T]) await(ctx context.Context) {
	for {
		select {
		case f := <-l.proposals.futures:
			if err := f.Error(); err != nil {
				l.stop(err)
				return
			}
			l.proposals.landed()
			l.poke()
		case <-ctx.Done():
			return
		}
	}
}

// stamp is the time of the next command, which never decreases. A leader continues from the log's
// time, and then follows only its own clock. So the time that a command takes through the log is
// not lost.
func (l *lead[T]) stamp() int64 {
	s := l.look()
	defer l.n.mu.Unlock()
	switch ledger := s.Ledger; {
	case !ledger.Started() || ledger.Stopped() != "":
		l.last = max(l.last, s.Time) // it stands still before the run and after it
	case l.n.ordered():
		l.last = max(l.last, s.Time) // only the configured durations advance it, not a restart
	case l.origin.IsZero():
		l.last = max(l.last, l.n.now())
		l.origin = time.Now().Add(-time.Duration(l.last))
	default:
		l.last = max(l.last, int64(time.Since(l.origin)))
	}
	return l.last
}

func (l *lead[T]) command(ctx context.Context, c ledger.Command) error {
	return l.put(ctx, replica.Command(c))
}

// step tells workers what was decided, proposes what can be proposed now, and returns the time
// until the next tick is due.
func (l *lead[T]) step(ctx context.Context) (time.Duration, error) {
	l.inform()
	if s := l.look(); s.Waits() { // what is proposed now would wait for the program, too
		l.n.mu.Unlock()
		return time.Hour, nil
	}
	l.n.mu.Unlock()
	if err := l.letIn(ctx); err != nil {
		return 0, err
	}
	if err := l.delegate(ctx); err != nil {
		return 0, err
	}
	if err := l.register(ctx); err != nil {
		return 0, err
	}
	if err := l.putFound(ctx); err != nil {
		return 0, err
	}
	if err := l.giveUp(ctx); err != nil {
		return 0, err
	}
	if err := l.end(ctx); err != nil {
		return 0, err
	}
	if l.n.ordered() {
		return time.Hour, l.proposeInOrder(ctx)
	}
	if err := l.release(ctx); err != nil {
		return 0, err
	}
	held, err := l.fold(ctx)
	if err != nil {
		return 0, err
	}
	due, err := l.tick(ctx, l.stamp())
	return min(held, due), err
}

// tick tells the ledger that the window's end has passed, and returns the time until then.
func (l *lead[T]) tick(ctx context.Context, now int64) (time.Duration, error) {
	s := l.look()
	due, started := s.Ledger.Due(), s.Ledger.Started()
	l.n.mu.Unlock()
	switch {
	case !started || due == aggregate.Never || due == l.ticked:
		return time.Hour, nil
	case due > now:
		return time.Duration(due - now), nil
	}
	l.ticked = due
	return time.Hour, l.command(ctx, ledger.Command{Kind: ledger.Tick, Time: now})
}

// putFound proposes what this node has found since the last call.
func (l *lead[T]) putFound(ctx context.Context) error {
	found := l.found
	l.found = nil
	for _, x := range found {
		if err := l.proposals.add(ctx, x); err != nil {
			return err
		}
	}
	return nil
}

// end proposes the end of the log once the run has stopped and the model it ended with is
// evaluated.
func (l *lead[T]) end(ctx context.Context) error {
	s := l.look()
	evaluated := s.Problem == nil || l.n.evaluator.done(s.Model.Newest().Number)
	over := s.Ledger.Stopped() != "" && !s.Finished && !l.ended && (evaluated || l.deserted())
	l.n.mu.Unlock()
	if over && !evaluated {
		l.n.log.Warn("the last version is not evaluated: all workers are gone")
	}
	if !over {
		return nil
	}
	l.ended = true
	l.lastClocks()
	if err := l.putFound(ctx); err != nil {
		return err
	}
	return l.put(ctx, replica.Finish{})
}

// deserted reports whether there has been no worker for a lease.
func (l *lead[T]) deserted() bool {
	return l.n.problem == nil && len(l.workers) == 0 && l.leases.now >= protocol.Lease
}

// poke wakes the loop.
func (l *lead[T]) poke() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// call queues do for the loop, unless the term ends first.
func (l *lead[T]) call(ctx context.Context, do func()) {
	select {
	case l.calls <- do:
	case <-ctx.Done():
	}
}
