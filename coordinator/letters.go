package coordinator

import (
	"slices"

	"weir/protocol"
)

// inform sends workers what the log has decided since the last call: a note of each client with
// news, and a beat if the run has stopped.
func (l *lead[T]) inform() {
	s := l.look()
	notes := map[*holder][]protocol.Note{}
	for client := range l.news {
		if home := l.home.of(client); home != nil {
			notes[home] = append(notes[home], s.Note(client))
		}
	}
	newest := l.n.newest()
	l.n.mu.Unlock()
	clear(l.news)
	for home, of := range notes {
		for some := range slices.Chunk(of, protocol.MaxClients) {
			l.post(home, protocol.Notes{Newest: newest, Clients: some})
		}
	}
	if l.over {
		l.over = false
		l.beat()
	}
}

// tell sends a client's state to its worker. Any goroutine may call it.
func (l *lead[T]) tell(client uint32) {
	home := l.home.of(client)
	if home == nil {
		return
	}
	l.n.mu.Lock()
	notes := protocol.Notes{Newest: l.n.newest(), Clients: []protocol.Note{l.n.state.Note(client)}}
	l.n.mu.Unlock()
	l.post(home, notes)
}

func (l *lead[T]) post(to *holder, notes protocol.Notes) {
	l.n.publish(l.subjects.Worker(to.name, to.process), protocol.Encode(notes))
}

// beat returns the leader's heartbeat. The caller holds the lock.
func (n *node[T]) beat(term uint64) protocol.Beat {
	b := protocol.Beat{
		Evaluating: n.evaluating(), Newest: n.newest(), Run: n.state.Genesis.Run, Node: n.cfg.Node, Term: term,
		Stopped: n.state.Ledger.Stopped(), Listening: !n.alone, Parts: true,
		RunRules: &n.state.Genesis.Rules, Evaluated: n.state.Journal.Evaluated,
	}
	if best, ok := n.state.Best(); ok {
		b.Best = best.Version + 1
	}
	return b
}

// evaluating reports whether a worker still has to evaluate the last model.
func (n *node[T]) evaluating() bool {
	return n.lead.Load() != nil && n.problem == nil && n.state.Ledger.Stopped() != "" && !n.evaluator.done(n.state.Model.Newest().Number)
}

// restful is the number of beats that a leader leaves out between two, once all workers know it.
// All of them would take a seventh of a link of 64 kbit/s.
const restful = 3

// beatNow sends a beat if it is time for one. Clients that work ahead learn of new versions by
// beats, so they get all.
func (l *lead[T]) beatNow() {
	if l.rested++; l.rested > restful || l.leases.now < protocol.Lease || l.n.cfg.Run.Local.Pipeline > 0 {
		l.rested = 0
		l.beat()
	}
}

// beat sends the leader's heartbeat to all workers.
func (l *lead[T]) beat() {
	l.n.mu.Lock()
	b := l.n.beat(l.term)
	l.n.mu.Unlock()
	l.n.publish(l.n.subjects.Beat(), protocol.Encode(b))
}
