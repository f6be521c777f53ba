package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"weir/config"
	"weir/coordinator/quorum"
	"weir/coordinator/web"
	"weir/internal/build"
	"weir/ledger"
	"weir/protocol"
	"weir/record"
	"weir/replica"
)

// Status combines this node's state with the reports of the others.
func (n *node[T]) Status(ctx context.Context) web.Status {
	s := n.runStatus()
	s.Clients = n.clientStatus()
	own := n.nodeStatus()
	members := n.quorum.Members()
	others := n.neighbours.Ask(ctx, n.cfg.shows(members))
	if leader := others.Leader(); leader != nil && (leader.Node.Term > own.Term || leader.Node.Term == own.Term && s.Leader == "") {
		s.Leader = leader.Node.ID // this node does not hear it
	}
	s.Alarms, s.Workers = n.alarms.List(), n.workerStatus()
	for _, m := range members {
		if m.ID == n.cfg.Node {
			s.Nodes = append(s.Nodes, own)
			continue
		}
		r := others.Of(n.cfg.shown(m))
		if r.Node.Role != web.RoleGone {
			s.Alarms = append(s.Alarms, r.Alarms...)
		} else {
			r.Node.LastContact = ago(n.quorum.Heard(m.ID))
		}
		s.Nodes = append(s.Nodes, r.Node)
		if m.ID == s.Leader && r.Node.Role == web.RoleLeader {
			s.Learn(&r)
		}
	}
	s.States = map[string]int{}
	for i := range s.Clients {
		s.States[s.Clients[i].State]++
	}
	return s
}

// runStatus is the state of the run, without nodes and clients.
func (n *node[T]) runStatus() web.Status {
	v := n.shown.Load()
	s, now := v.run, v.now()
	s.Run, s.Node, s.Leader = n.cfg.Run.Name, n.cfg.Node, n.quorum.Status().Leader
	s.Time, s.Done = float64(now)/1e9, replica.Done(&n.cfg.Run.Stop, s.Version, now)
	s.Metrics = map[string]float64{}
	for _, m := range v.metrics {
		s.Metrics[m.Name] = m.Value
	}
	if l := n.lead.Load(); l != nil && !v.started {
		s.Waiting = int(l.waits.Load())
	}
	if s.Awaits = n.alarms.Holdups(); s.Waiting > 0 {
		s.Awaits = n.lead.Load().absentees()
	}
	return s
}

// absentees names the workers whose clients have not come, each with these clients.
func (l *lead[T]) absentees() (names []string) {
	for _, w := range l.n.cfg.Workers {
		var missing []uint32
		for id := range w.Clients.All() {
			if l.home.of(id) == nil {
				missing = append(missing, id)
			}
		}
		if len(missing) > 0 {
			names = append(names, fmt.Sprintf("%s (%s)", w.ID, config.NewClientIDs(missing)))
		}
	}
	return names
}

// nodeStatus is the state of this node.
func (n *node[T]) nodeStatus() web.NodeStatus {
	q, s := n.quorum.Status(), n.shown.Load().node
	s.ID, s.Role, s.PID, s.Build = n.cfg.Node, role(&q), os.Getpid(), build.Version()
	s.Term, s.Applied, s.Sync, s.Election = q.Term, q.Applied, milliseconds(q.Sync), milliseconds(q.Election)
	for _, m := range n.cfg.Members {
		if m.ID == s.ID {
			s.Raft, s.HTTP = m.Raft, n.cfg.url(m)
		}
	}
	if s.Role == web.RoleLeader {
		s.LastContact = 0
	} else {
		s.LastContact = ago(q.LastContact)
	}
	return s
}

// ago is the time since a moment in milliseconds; -1 if it never came.
func ago(t time.Time) int64 {
	if t.IsZero() {
		return -1
	}
	return time.Since(t).Milliseconds()
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }

func role(q *quorum.Status) string {
	switch {
	case q.State == raft.Leader:
		return web.RoleLeader
	case q.State == raft.Candidate:
		return web.RoleCandidate
	case q.State == raft.Shutdown:
		return web.RoleGone
	case !q.Votes:
		return web.RoleLearner
	}
	return web.RoleFollower
}

// clientsAtOnce is the number of clients that are read under one lock.
const clientsAtOnce = 1024

// clientStatus is the state of every client.
func (n *node[T]) clientStatus() []web.ClientStatus {
	all := make([]web.ClientStatus, n.cfg.Run.Clients.Count)
	for first := 0; first < len(all); first += clientsAtOnce {
		n.mu.Lock()
		for i := first; i < min(first+clientsAtOnce, len(all)); i++ {
			all[i] = n.client(uint32(i))
		}
		n.mu.Unlock()
	}
	return all
}

// client is the state of one client. The caller holds the lock.
func (n *node[T]) client(id uint32) web.ClientStatus {
	at, k := n.state.Ledger.Standing(id), n.state.Clients[id]
	s := web.ClientStatus{ID: id, State: occupation(at), Updates: at.Committed, LastLoss: math.NaN()}
	if at.Seq > 0 {
		s.Staleness = n.state.Ledger.Version() - k.Base
	}
	if k.Fates[1].Seq > 0 {
		s.LastLoss = k.Loss
	}
	if wanted := k.Computed + k.Blocked; wanted > 0 {
		s.Blocked = float64(k.Blocked) / float64(wanted)
	}
	if l := n.lead.Load(); l != nil {
		if home := l.home.of(id); home != nil {
			s.On(home.name, n.state.Ledger.Started())
		}
	}
	return s
}

func occupation(at ledger.Standing) string {
	switch {
	case !at.Present:
		return web.Absent
	case at.Awaited:
		return web.Working
	case at.Waiting:
		return web.Waiting
	}
	return web.Idle
}

// Report is this node's state for the other nodes.
func (n *node[T]) Report() web.Report {
	r := web.Report{Node: n.nodeStatus(), Alarms: n.alarms.List()}
	if r.Node.Role != web.RoleLeader {
		return r
	}
	run := n.runStatus()
	r.Time, r.Done, r.Waiting, r.Awaits, r.Workers = run.Time, run.Done, run.Waiting, run.Awaits, n.workerStatus()
	return r
}

// workerStatus is the state of the workers, by their first clients, on a leader.
func (n *node[T]) workerStatus() (all []web.WorkerStatus) {
	l := n.lead.Load()
	if l == nil {
		return nil
	}
	n.mu.Lock()
	holders := maps.Clone(n.state.Holders)
	n.mu.Unlock()
	at := map[string]int{}
	for client := range uint32(n.cfg.Run.Clients.Count) {
		w := l.home.of(client)
		if w == nil {
			continue
		}
		i, known := at[w.name]
		if !known {
			i = len(all)
			at[w.name] = i
			all = append(all, web.WorkerStatus{ID: w.name, Process: protocol.Place(w.process), Joined: float64(w.joined.Load()) / 1e9})
		}
		all[i].Clients = append(all[i].Clients, client)
	}
	for _, name := range slices.Sorted(maps.Keys(holders)) {
		if _, there := at[name]; !there {
			all = append(all, web.WorkerStatus{ID: name, Process: protocol.Place(holders[name]), Gone: true})
		}
	}
	return all
}

// SoFar is the data of the charts.
func (n *node[T]) SoFar() (*record.History, record.Summary) {
	n.mu.Lock()
	defer n.mu.Unlock()
	j, l := n.state.Journal, n.state.Ledger
	h := n.history.Clone()
	for _, o := range j.Open {
		h.Add(o.Row)
	}
	s := record.Summary{
		Name: n.cfg.Run.Name, Kind: "cluster", Versions: l.Version(), Metrics: j.Summaries(),
		Staleness: n.state.Staleness(),
	}
	return h, s
}

// Timeout and interval with which Ready waits until all committed entries are applied: under load a
// node is always a little behind.
const (
	readyWithin = 500 * time.Millisecond
	readyPoll   = 5 * time.Millisecond
)

// Ready returns why this node is not ready, or nil if there is a leader and the node is up to date.
func (n *node[T]) Ready(ctx context.Context) error {
	if err := n.quorum.Hangs(); err != nil {
		return err
	}
	if err := n.shown.Load().broken; err != nil {
		return err
	}
	q := n.quorum.Status()
	if q.Leader == "" {
		return errors.New("nobody leads: a majority of the nodes is needed")
	}
	committed := q.Committed
	for began := time.Now(); q.Applied < committed; q = n.quorum.Status() {
		if q.State == raft.Shutdown || time.Since(began) > readyWithin {
			return fmt.Errorf("catching up: %d of %d entries are applied", q.Applied, committed)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(readyPoll):
		}
	}
	return nil
}

// Started is closed when raft runs.
func (n *node[T]) Started() <-chan struct{} { return n.started }

// Measures reads the values of the metrics.
func (n *node[T]) Measures() web.Measures {
	q := n.quorum.Status()
	m := web.Measures{SyncTimes: map[float64]float64{}, Election: q.Election, Committed: q.Committed, ClockJumps: n.counts.jumps.Load()}
	if d := n.quorum.Syncs(); d.Count > 0 {
		m.Syncs, m.SyncTime, m.Syncing = d.Count, d.Sum, d.Unended
		m.SyncTimes[.5], m.SyncTimes[.99] = d.Median.Seconds(), d.P99.Seconds()
	}
	if m.Hangs = n.quorum.Hangs() != nil; m.Hangs {
		return m
	}
	m.Run, m.Node, m.Clients = n.runStatus(), n.nodeStatus(), map[string]int{}
	for _, c := range n.clientStatus() {
		m.Clients[c.State]++
	}
	if n.cfg.Keys != nil {
		m.Expires = n.cfg.Keys.Expires
	}
	m.Refusals, m.Verdicts = n.counts.refusals(), n.counts.decisions()
	m.Alarms = n.alarms.Counts()
	if n.cfg.Dir != "" {
		m.Free = freeSpace(n.cfg.Dir)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	m.Staleness = *n.state.Ledger.Staleness()
	return m
}
