package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/internal/build"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
)

// Limits of a hello: the longest one has all clients of the run.
const (
	helloBytes  = 8 << 10
	memberBytes = 128
)

// hello answers workers' hellos. They are validated before they reach the loop.
func (l *lead[T]) hello(ctx context.Context) func(transport.Message) {
	n := l.n
	longest := helloBytes + memberBytes*n.cfg.Run.Clients.Count
	return func(m transport.Message) {
		h := new(protocol.Hello)
		if len(m.Data) > longest || protocol.Decode(m.Data, h) != nil || !n.sent(m, h.Worker) ||
			h.Process == "" || transport.Token(h.Process) != h.Process {
			n.refuse(m.Sender(), "malformed hello", faultCost+float64(len(m.Data))/costlyUnit)
			return
		}
		if !n.ordered() { // an ordered run needs a hello in every round
			n.charge(m.Sender(), helloCost)
		}
		if n.lacks(h.Newest) {
			n.setBack(h.Worker, h.Version)
			return
		}
		if h.Config != "" && h.Config != n.config {
			l.refuse(h, m.Reply, n.otherConfig())
			return
		}
		if p := n.otherProblem(h); p != nil {
			l.refuse(h, m.Reply, protocol.Sync{Refused: "its problem is not the run's", Problem: p})
			return
		}
		if why := n.refusal(h); why != "" {
			l.refuse(h, m.Reply, protocol.Sync{Refused: why})
			return
		}
		l.call(ctx, func() {
			if err := l.welcome(ctx, h, m.Reply); err != nil {
				l.stop(err)
			}
		})
	}
}

// sent reports whether a worker of this name has sent m. With keys names are fit for subjects, and
// NATS has checked the sender's. Without keys a name may have other letters than its subject.
func (n *node[T]) sent(m transport.Message, worker string) bool {
	return worker == m.Sender() || n.cfg.Keys == nil && transport.Token(worker) == m.Sender()
}

func (l *lead[T]) refuse(h *protocol.Hello, reply string, s protocol.Sync) {
	n := l.n
	n.counts.refuse("worker")
	if own := build.Version(); h.Build != own && h.Build != "" {
		s.Refused += fmt.Sprintf(" (the worker is %s, the node %s: run one build on all machines)", h.Build, own)
	}
	n.log.Warn("worker refused", zap.String("worker", h.Worker), zap.String("process", h.Process), zap.String("why", s.Refused))
	n.mu.Lock()
	s.Beat = n.beat(l.term)
	n.mu.Unlock()
	l.answer(reply, s)
}

// otherConfig refuses a worker with another config. The worker itself finds the difference: nodes
// parse no YAML from others.
func (n *node[T]) otherConfig() protocol.Sync {
	s := protocol.Sync{Refused: "its config is not the run's"}
	if n.cfg.Shared {
		s.Refused += " (or is another run meant, that has the same name on the same NATS server?)"
	}
	if own := n.shown.Load().genesis.Config; len(own) < protocol.MaxMessage/2 { // else the answer may not fit
		s.Config = string(own)
	}
	return s
}

// otherProblem returns the run's problem, if it is known and a worker has another one.
func (n *node[T]) otherProblem(h *protocol.Hello) *problem.Description {
	own := n.shown.Load()
	if own.solves(h.Problem) {
		return nil
	}
	return own.problem
}

func (l *lead[T]) answer(reply string, s protocol.Sync) {
	if reply != "" {
		l.n.publish(reply, protocol.Encode(s))
	}
}

// welcome records a worker and answers with the state of its clients, once its process holds the
// worker's name.
func (l *lead[T]) welcome(ctx context.Context, h *protocol.Hello, reply string) error {
	n := l.n
	holder := l.look().Holders[h.Worker]
	s := protocol.Sync{Beat: n.beat(l.term), Rules: n.state.Genesis.Rules}
	n.mu.Unlock()
	holds := holder == h.Process
	other, what := l.occupant(h)
	switch {
	case other != nil:
		if other.refused != h.Process {
			other.rival, other.refused = h.Process, h.Process
			n.log.Warn("a worker runs twice; the second process is refused", zap.String("worker", h.Worker),
				zap.String("first", protocol.Place(other.process)), zap.String("has", what),
				zap.String("second", protocol.Place(h.Process)))
		}
		s.Taken = fmt.Sprintf("%s belongs to process %s", what, protocol.Place(other.process))
		l.answer(reply, s)
		return nil
	case !holds && h.Config == "" && !slices.Contains(h.After, holder): // a rescue may have forgotten the newest process of a folder
		l.refuse(h, reply, protocol.Sync{Refused: "another process has taken its place meanwhile"})
		return nil
	case !holds:
		return l.enter(ctx, h, reply)
	}
	l.answer(reply, l.standing(h, s))
	if !h.Leaving {
		return nil
	}
	w := l.workers[h.Worker]
	w.heard, w.left = l.leases.now-protocol.Lease, true
	return l.proposals.add(ctx, replica.Holder{Worker: h.Worker})
}

// standing records which clients the worker hosts, and adds their state to s.
func (l *lead[T]) standing(h *protocol.Hello, s protocol.Sync) protocol.Sync {
	n := l.n
	state := l.look()
	defer n.mu.Unlock()
	w := l.workers[h.Worker]
	if w == nil || w.process != h.Process { // it was given up, and no other process has its name
		w = &holder{name: h.Worker, process: h.Process}
		l.workers[h.Worker] = w
	}
	back := w.back || l.away(w)
	w.heard, w.back, w.step, w.solves = l.leases.now, false, h.Step, h.Problem
	w.joined.Store(h.Joined)
	s.Rival, w.rival = w.rival, ""
	if h.Clock.Time == w.answered { // else another leader gave the answer, or it was lost
		l.compare(owner{w.name, w.process}, h.Clock)
	}
	s.Time = l.time(time.Now())
	w.answered = s.Time
	l.setAside(w, h)
	w.clients = slices.DeleteFunc(w.clients, h.Covers)
	for _, m := range h.Clients {
		w.clients = append(w.clients, m.Client)
		l.home.set(m.Client, w)
		l.held[m.Client] = m.Held
		switch {
		case h.Leaving:
			delete(l.joining, m.Client)
		case !state.Ledger.Standing(m.Client).Present:
			admitted, forgiven := l.oversized.admits(m, h.Process)
			if admitted {
				l.joining[m.Client] = m
			}
			if forgiven {
				n.alarms.Oversized(m.Client, "", 0, false)
			}
		}
		s.Clients = append(s.Clients, state.Note(m.Client))
	}
	if back && !h.Leaving {
		for _, client := range w.clients {
			if state.Ledger.Standing(client).Present {
				l.back = append(l.back, stay{client, w.mark})
			}
		}
	}
	n.budgets.allow(transport.Token(h.Worker), len(w.clients))
	w.mark = state.Ledger.Mark()
	s.Waiting, s.Task, s.Step = l.missing(state), l.taskOf(w), l.fastest()
	return s
}

// fastest is the least time of a step that a worker has reported, or 0.
func (l *lead[T]) fastest() (step float64) {
	for _, w := range l.workers {
		if w.step > 0 && (step == 0 || w.step < step) {
			step = w.step
		}
	}
	return step
}

// setAside gives up clients that w no longer hosts.
func (l *lead[T]) setAside(w *holder, h *protocol.Hello) {
	if slices.EqualFunc(w.clients, h.Clients, func(id uint32, m protocol.Member) bool { return id == m.Client }) {
		return
	}
	here := make(map[uint32]bool, len(h.Clients))
	for _, m := range h.Clients {
		here[m.Client] = true
	}
	for _, client := range w.clients {
		if h.Covers(client) && !here[client] && l.home.of(client) == w {
			l.home.set(client, nil)
			delete(l.joining, client)
			l.aside = append(l.aside, stay{client, w.mark})
		}
	}
}

// refusal is why a worker cannot take part, or empty. The list of users assigns clients to workers.
// Without keys a client belongs to the worker that hosts it, until that worker's lease ends.
func (n *node[T]) refusal(h *protocol.Hello) string {
	shown := n.shown.Load()
	p := shown.problem
	if p.Means() > 0 && shown.genesis != nil && shown.genesis.Rules.AveragesValues() && !h.Rules.AveragesValues() {
		return "its weir is too old for the statistics of this run's model, such as BatchNorm's: upgrade the worker"
	}
	named := make(map[uint32]bool, len(h.Clients))
	for _, m := range h.Clients {
		if int(m.Client) >= n.cfg.Run.Clients.Count {
			return fmt.Sprintf("client %d: the run has clients 0 to %d", m.Client, n.cfg.Run.Clients.Count-1)
		}
		if n.cfg.Keys != nil && !n.cfg.Keys.Users.Hosts(h.Worker, m.Client) {
			return fmt.Sprintf("client %d is not one of its own: the list of users that weir keys made says who hosts it", m.Client)
		}
		if named[m.Client] || !m.Sound() || !h.Covers(m.Client) {
			return fmt.Sprintf("client %d is named twice, or its rounds cannot take %v", m.Client, time.Duration(m.Cycle))
		}
		named[m.Client] = true
		if p != nil && !p.Private && !(h.OwnSizes && m.Samples > 0) && m.Samples != uint64(p.Samples[m.Client]) {
			return fmt.Sprintf("client %d holds %d samples there and %d in the run: are the data sets the same?", m.Client, m.Samples,
				p.Samples[m.Client])
		}
	}
	return ""
}

// missing is the number of clients that the run waits for before it starts.
func (l *lead[T]) missing(s *replica.State[T]) int {
	if s.Ledger.Started() {
		return 0
	}
	clients := &l.n.cfg.Run.Clients
	missing := cmp.Or(clients.Minimum, clients.Count) - len(l.joining)
	for i := range uint32(s.Ledger.Clients()) {
		if _, joins := l.joining[i]; !joins && s.Ledger.Standing(i).Present {
			missing--
		}
	}
	return max(0, missing)
}

// latecomer registers a client that has not come before the run starts, and takes it out again: the
// ledger numbers clients without gaps. Its data count from when it comes.
func (l *lead[T]) latecomer(ctx context.Context, id uint32, now int64) error {
	s := l.look()
	samples, mark := uint64(1), s.Ledger.Mark()
	if !s.Problem.Private {
		samples = uint64(s.Problem.Samples[id])
	}
	l.n.mu.Unlock()
	for _, c := range []ledger.Command{
		{Kind: ledger.Register, Time: now, Client: id, Samples: samples},
		{Kind: ledger.Leave, Time: now, Client: id, Seq: mark},
		{Kind: ledger.Retire, Time: now, Client: id},
	} {
		if err := l.command(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// expire gives up the clients of workers whose lease has ended, and those that no worker has
// claimed.
func (l *lead[T]) expire(ctx context.Context) error {
	n := l.n
	l.leases.tick()
	s := l.look()
	gone := l.aside
	l.aside = nil
	for name, w := range l.workers {
		if !l.silent(w) {
			continue
		}
		if w.left {
			n.log.Info("worker left", zap.String("worker", name))
		} else {
			n.log.Warn("worker gone: nothing was heard of it for "+time.Duration(protocol.Lease).String(), zap.String("worker", name),
				zap.Int("clients", len(w.clients)))
		}
		delete(l.workers, name)
		for _, client := range w.clients {
			if l.home.of(client) == w {
				l.home.set(client, nil)
				delete(l.joining, client)
				gone = append(gone, stay{client, w.mark})
			}
		}
	}
	if !l.claimed && l.leases.now >= protocol.Lease {
		l.claimed = true
		for i := range uint32(s.Ledger.Clients()) {
			if l.home.of(i) == nil {
				gone = append(gone, stay{i, l.mark})
			}
		}
	}
	leave := gone[:0]
	for _, g := range gone {
		if s.Ledger.Standing(g.client).Present && s.Ledger.Started() {
			leave = append(leave, g)
		}
	}
	n.mu.Unlock()
	for _, g := range leave {
		if err := l.command(ctx, ledger.Command{Kind: ledger.Leave, Time: l.stamp(), Client: g.client, Seq: g.mark}); err != nil {
			return err
		}
	}
	return nil
}

// register proposes present clients in order, and the start of the run when all are there.
func (l *lead[T]) register(ctx context.Context) error {
	n := l.n
	if err := l.welcomeBack(ctx); err != nil {
		return err
	}
	if len(l.joining) == 0 && l.started { // else an earlier leader may have registered all clients without starting the run
		return nil
	}
	all, s := n.cfg.Run.Clients.Count, l.look()
	missing, alone, opened, fleet := l.missing(s), n.alone, s.Problem != nil, s.Fleet
	for _, w := range l.workers { // one that came before the problem is refused at its next hello
		opened = opened && n.shown.Load().solves(w.solves)
	}
	l.waits.Store(int64(missing))
	if missing > 0 || !alone || !opened {
		n.mu.Unlock()
		return nil
	}
	var ready []protocol.Member
	late := map[uint32]bool{}
	for i := range uint32(all) {
		m, joins := l.joining[i]
		switch present := s.Ledger.Standing(i).Present; {
		case joins && !present:
			ready = append(ready, m)
		case !present && !l.started:
			ready, late[i] = append(ready, protocol.Member{Client: i}), true
		}
	}
	n.mu.Unlock()
	clear(l.joining)
	now := l.stamp()
	for _, m := range ready {
		if late[m.Client] {
			if err := l.latecomer(ctx, m.Client, now); err != nil {
				return err
			}
			continue
		}
		if n.ordered() { // configured, not measured
			m.Cycle = fleet.Compute(m.Client, 1)
		}
		c := ledger.Command{Kind: ledger.Register, Time: now, Client: m.Client, Samples: m.Samples, Cycle: m.Cycle}
		if err := l.command(ctx, c); err != nil {
			return err
		}
	}
	if l.started {
		return nil
	}
	l.started = true
	n.log.Info("starting", zap.Int("clients", all-len(late)), zap.Int("may still come", len(late)))
	return l.command(ctx, ledger.Command{Kind: ledger.Start, Time: now})
}
