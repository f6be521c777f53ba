package worker

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/build"
	"weir/ledger"
	"weir/problem/program"
	"weir/protocol"
	"weir/transport"
)

// Backoff of retries: doubled from the first value to the last, with jitter.
const (
	firstRetry = 100 * time.Millisecond
	lastRetry  = time.Second
	behindWait = 10 * time.Millisecond // a node that lacks a version gets it soon

	helloTimeout = 2 * time.Second // more where answers take long,
	mostHello    = 6 * time.Second // but less than a lease
	longAlone    = 20 * time.Second
	moveAfter    = 3 * time.Second // without success before another server is tried; more where answers take long
	leaveTimeout = time.Second

	mostHellos = 10 // that a worker with many clients sends while another one sends one
)

// backoff computes the time until the next retry.
type backoff struct {
	wait   time.Duration
	random *rand.Rand
}

func (b *backoff) reset() { b.wait = 0 }

func (b *backoff) next() time.Duration {
	b.wait = min(max(firstRetry, 2*b.wait), lastRetry)
	return b.wait/2 + time.Duration(b.random.Float64()*float64(b.wait))
}

// greeting is one hello and its answer.
type greeting struct {
	asked  time.Time
	until  uint32 // Hello.Until
	heard  time.Time
	answer protocol.Sync
	err    error
}

// greet sends a hello, unless one is unanswered.
func (w *worker[T]) greet() {
	if w.greeting != nil {
		return
	}
	now := w.now()
	w.helloAt = now.Add(protocol.HelloEvery / time.Duration(min(w.parts(), mostHellos)))
	// The first beat identifies the run, and says whether hellos may come in parts.
	if w.subjects == (transport.Subjects{}) || len(w.clients) > protocol.MaxClients && w.beat.Node == "" {
		w.at(w.helloAt)
		w.unanswered(transport.ErrNoAnswer)
		return
	}
	next := w.hello(false)
	g := &greeting{asked: now, until: next.Until}
	hello, subject := protocol.Encode(next), w.subjects.Hello()
	ctx, cancel := context.WithTimeout(w.life, min(helloTimeout+4*w.greets, mostHello))
	w.greeting = cancel
	w.all.Go(func() {
		defer cancel()
		answer, err := w.Conn.Request(ctx, subject, hello)
		g.heard = w.now()
		if err == nil {
			err = protocol.Decode(answer, &g.answer)
		}
		g.err = err
		w.greetings <- g // never blocks: the buffer holds the only greeting
	})
}

// parts is the number of hellos that name all clients. A leader of the first release wants them in
// one, as far as they fit.
func (w *worker[T]) parts() int {
	if !w.beat.Parts {
		return 1
	}
	return 1 + (len(w.clients)-1)/protocol.MaxClients
}

// hurry tells the leader of all clients as soon as the last hello is answered.
func (w *worker[T]) hurry() {
	w.hellos = w.parts()
	if w.greeting != nil {
		w.hellos++
	}
	w.helloAt = w.now()
	w.at(w.helloAt)
}

// retryHello backs off the next hello, unless hurry has asked for it.
func (w *worker[T]) retryHello() {
	if now := w.now(); w.helloAt.After(now) {
		w.helloAt = now.Add(w.helloBackoff.next())
	}
}

// hello returns the worker's next hello.
func (w *worker[T]) hello(leaving bool) protocol.Hello {
	if w.parts() == 1 {
		w.from = 0
	}
	hello := protocol.Hello{
		Newest: w.newest, Worker: w.Name, Process: w.folder.Processes[0], After: w.folder.Processes[1:], Clock: w.clock,
		Leaving: leaving, Problem: w.solves, OwnSizes: w.ownSizes, From: w.from, Step: w.step(), Rules: ledger.NewestRules,
	}
	if w.joined.IsZero() {
		hello.Config, hello.Build = w.digest, build.Version()
	} else {
		hello.Joined = int64(w.now().Sub(w.joined))
	}
	first, _ := slices.BinarySearchFunc(w.clients, w.from, func(c *member[T], id uint32) int { return cmp.Compare(c.id, id) })
	for _, c := range w.clients[first:] {
		if c.left && !leaving {
			continue
		}
		if w.beat.Parts && len(hello.Clients) == protocol.MaxClients {
			hello.Until = c.id
			break
		}
		c.asked = c.Seq
		hello.Clients = append(hello.Clients, protocol.Member{
			Client: c.id, Samples: uint64(w.problem.Describe().Samples[c.id]), Cycle: w.cycles[c.id], Held: c.held,
		})
	}
	return hello
}

// step is the pace of the fastest client here, where steps go by speed; 0 if unknown.
func (w *worker[T]) step() (least float64) {
	if w.Run.Local.StepsBySpeed == 0 {
		return 0
	}
	for _, c := range w.clients {
		if c.pace > 0 && (least == 0 || c.pace < least) {
			least = c.pace
		}
	}
	return least
}

// greeted handles the answer to a hello.
func (w *worker[T]) greeted(g *greeting) error {
	w.greeting()
	w.greeting = nil
	w.greets += (w.now().Sub(g.asked) - w.greets) / 4
	defer func() { w.at(w.helloAt) }()
	switch {
	case errors.Is(g.err, transport.ErrClosed):
		return g.err
	case g.err != nil:
		w.retryHello()
		w.unanswered(g.err)
		return nil
	case g.answer.Refused != "" && (w.adopt(&g.answer) || w.stateOwnSizes(&g.answer)):
		w.hurry()
		return nil
	case g.answer.Refused != "":
		return wrapRefusal(&RefusedError{w.Name, w.explain(&g.answer)}, &g.answer)
	case g.answer.Taken != "":
		return w.standBack(g.answer.Taken)
	case g.answer.Term < w.beat.Term: // from a node that was deposed meanwhile
		w.retryHello()
		return nil
	}
	if err := w.checkRules(g.answer.Rules); err != nil {
		return err
	}
	w.helloBackoff.reset()
	w.answered()
	w.taken = time.Time{}
	w.hearBeat(g.answer.Beat)
	w.term = g.answer.Term
	if w.joined.IsZero() {
		w.joined = w.now()
		if err := w.folder.recordRun(w.Dir, g.answer.Run, g.answer.Rules); err != nil {
			return err
		}
		w.Log.Info("joined", zap.String("leader", w.beat.Node), zap.Uint64("version", w.beat.Version), zap.Int("clients", len(w.clients)))
	}
	if g.answer.Rival != "" {
		w.Log.Warn("this worker was started a second time; that process is refused", zap.String("process", protocol.Place(g.answer.Rival)))
	}
	for _, c := range w.clients {
		c.Debts = g.answer.Rules == ledger.FirstRules
	}
	rules := w.Run.Ledger()
	w.uptake = rules.Uptake()
	w.pool.values.Store(rules.Rules.AveragesValues())
	w.fastest = g.answer.Step
	w.clock = protocol.Exchange{Time: g.answer.Time, Sent: g.asked.UnixNano(), Heard: g.heard.UnixNano()}
	for _, n := range g.answer.Clients {
		if err := w.hearNote(n, &g.asked); err != nil {
			return err
		}
	}
	w.attend(g.answer.Task)
	w.from = g.until
	if w.hellos = max(w.hellos-1, 0); w.hellos > 0 {
		w.helloAt = w.now()
		return nil
	}
	if missing := g.answer.Waiting; missing != w.missing {
		w.missing = missing
		w.Log.Info("waiting for the clients of other workers", zap.Int("missing", missing))
	}
	w.over = g.answer.Stopped != "" && !g.answer.Evaluating // the answers had the last news of every client
	return nil
}

// adopt takes over the digest of a leader of the first release, which refuses the worker's although
// it solves the same problem. It reports whether that is new to this worker.
func (w *worker[T]) adopt(s *protocol.Sync) bool {
	if s.Problem == nil || !strings.HasPrefix(w.problem.Describe().Digest(), s.Problem.Digest()) {
		return false
	}
	before := w.solves
	w.solves = s.Problem.FirstDigest()
	return w.solves != before
}

// stateOwnSizes lets a trainer with data of its own take part. It can know only the sizes of its
// own clients, so its problem may differ from the run's in nothing else. It reports whether that is
// new to this worker.
func (w *worker[T]) stateOwnSizes(s *protocol.Sync) bool {
	own := *w.problem.Describe()
	_, trains := w.Run.Problem.Config.(program.Config)
	if s.Problem == nil || w.ownSizes || !trains || own.Unweighted || s.Problem.Unweighted || s.RunRules == nil {
		return false
	}
	if own.Samples = s.Problem.Samples; own.Digest() != s.Problem.Digest() {
		return false
	}
	w.Log.Info("the data here have other sizes than at the worker that described the problem; these clients count by their own")
	w.solves, w.ownSizes = own.Digest(), true
	return true
}

// explain returns why the worker is refused; for a different config, with the differences.
func (w *worker[T]) explain(s *protocol.Sync) string {
	if s.Config != "" {
		if _, err := w.Run.Inherit([]byte(s.Config), w.Run.Rules()); err != nil { // it names a written key
			return s.Refused + ": " + err.Error()
		}
		if differs := config.Differences([]byte(s.Config), []byte(w.yaml)); len(differs) > 0 {
			return s.Refused + ": " + differs[0]
		}
	}
	if s.Problem != nil {
		return s.Refused + ": " + w.problem.Describe().Difference(s.Problem)
	}
	return s.Refused
}

// standBack waits while the leader says that another process holds this worker's name. That process
// may be dead: the leader notices only after a lease, and every new leader starts that lease again.
func (w *worker[T]) standBack(taken string) error {
	switch now := w.now(); {
	case w.taken.IsZero():
		w.taken = now
		w.Log.Warn("another process holds this worker's name; waiting for it to end", zap.String("why", taken))
	case now.Sub(w.taken) > protocol.Lease+2*helloTimeout:
		return &RefusedError{w.Name, taken + ", which goes on: end it, or give this worker a name and clients of its own"}
	}
	return nil
}

// unanswered notes a hello without an answer, and warns once there has been none for longAlone. The
// worker keeps asking until it is stopped.
func (w *worker[T]) unanswered(err error) {
	w.Log.Debug("no answer to hello", zap.Error(err))
	now := w.now()
	if w.alone.IsZero() {
		w.alone = now
	}
	w.moveOn(w.Conn, &w.deaf)
	if !w.told && now.Sub(w.alone) >= longAlone {
		w.told = true
		w.Log.Warn("no leader answers; retrying. End this worker if the run is over", zap.String("run", w.Subjects.Run()),
			zap.Duration("since", now.Sub(w.alone)), zap.Error(err))
	}
}

// answered ends a period without answers.
func (w *worker[T]) answered() {
	if w.told {
		w.Log.Info("the run answers again")
	}
	w.alone, w.told, w.deaf = time.Time{}, false, time.Time{}
}

// moveOn connects to another server after moveAfter without success.
func (w *worker[T]) moveOn(c transport.Conn, since *time.Time) {
	switch now := w.now(); {
	case since.IsZero():
		*since = now
	case now.Sub(*since) >= moveAfter+4*w.greets:
		*since = now
		c.Move()
	}
}

// leave tells the leader that the worker ends.
func (w *worker[T]) leave() {
	if w.joined.IsZero() || w.beat.Stopped != "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	_, err := w.Conn.Request(ctx, w.subjects.Hello(), protocol.Encode(w.hello(true)))
	w.Log.Info("left", zap.Error(err))
}

// number hashes a name, as a seed.
func number(name string) (n uint64) {
	for _, b := range []byte(name) {
		n = n*31 + uint64(b)
	}
	return n
}
