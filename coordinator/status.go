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
	"weir/internal/capacity"
	"weir/ledger"
	"weir/protocol"
	"weir/record"
	"weir/replica"
)

// Status implements web.Node. It merges this node's state with the other nodes' reports.
func (n *node[T]) Status(ctx context.Context) web.Status {
	s := n.runStatus()
	s.Clients = n.clientStatuses()
	own := n.nodeStatus()
	members := n.quorum.Members()
	others := n.peerStatusPoller.Poll(ctx, n.cfg.webMembers(members))
	if leader := others.Leader(); leader != nil && (leader.Node.Term > own.Term || leader.Node.Term == own.Term && s.Leader == "") {
		s.Leader = leader.Node.ID // this node is partitioned from the leader
	}
	s.Alarms, s.Workers = n.alarms.List(), n.workerStatuses()
	for _, m := range members {
		if m.ID == n.cfg.Node {
			s.Nodes = append(s.Nodes, own)
			continue
		}
		r := others.ForMember(n.cfg.webMember(m))
		if r.Node.Role != web.RoleGone {
			s.Alarms = append(s.Alarms, r.Alarms...)
		} else {
			r.Node.LastContact = millisecondsSince(n.quorum.LastReplyTime(m.ID))
		}
		s.Nodes = append(s.Nodes, r.Node)
		if m.ID == s.Leader && r.Node.Role == web.RoleLeader {
			s.MergeLeaderReport(&r)
		}
	}
	s.States = map[string]int{}
	for i := range s.Clients {
		s.States[s.Clients[i].State]++
	}
	return s
}

// runStatus returns the status of the run, without the lists of nodes and clients.
func (n *node[T]) runStatus() web.Status {
	v := n.statusView.Load()
	s, now := v.run, v.runTime()
	s.Run, s.Node, s.Leader = n.cfg.Run.Name, n.cfg.Node, n.quorum.Status().Leader
	s.Time = float64(now) / 1e9
	s.Done = max(replica.Done(&n.cfg.Run.Stop, s.Version, now), replica.RoundsDone(&n.cfg.Run, s.Updates.Committed))
	s.Metrics = map[string]float64{}
	for _, m := range v.metrics {
		s.Metrics[m.Name] = m.Value
	}
	if l := n.leader.Load(); l != nil && !v.started {
		s.Waiting = int(l.missingClientCount.Load())
	}
	if s.Awaits = n.alarms.BlockingClients(); s.Waiting > 0 {
		s.Awaits = n.leader.Load().missingWorkers()
	}
	return s
}

// missingWorkers lists the expected workers whose clients have not connected, each with those
// clients.
func (l *leader[T]) missingWorkers() (names []string) {
	for _, w := range l.n.cfg.Workers {
		var missing []uint32
		for id := range w.Clients.All() {
			if l.clientHosts.get(id) == nil && !l.schemaAgreement.hasSummary(id) {
				missing = append(missing, id)
			}
		}
		if len(missing) > 0 {
			names = append(names, fmt.Sprintf("%s (%s)", w.ID, config.NewClientIDs(missing)))
		}
	}
	return names
}

// nodeStatus returns the status of this node.
func (n *node[T]) nodeStatus() web.NodeStatus {
	q, s := n.quorum.Status(), n.statusView.Load().node
	s.ID, s.Role, s.PID, s.Build = n.cfg.Node, roleName(&q), os.Getpid(), build.Version()
	s.Term, s.Applied, s.Sync, s.Election = q.Term, q.Applied, milliseconds(q.Sync), milliseconds(q.Election)
	s.Load = n.measureOwnLoad()
	for _, m := range n.cfg.Members {
		if m.ID == s.ID {
			s.Raft, s.HTTP = m.Raft, n.cfg.memberURL(m)
		}
	}
	if s.Role == web.RoleLeader {
		s.LastContact = 0
	} else {
		s.LastContact = millisecondsSince(q.LastContact)
	}
	return s
}

// millisecondsSince returns the milliseconds since t, or -1 if t is zero.
func millisecondsSince(t time.Time) int64 {
	if t.IsZero() {
		return -1
	}
	return time.Since(t).Milliseconds()
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }

func roleName(q *quorum.Status) string {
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

// maxClientStatusesPerLockHold bounds the number of clients that are read while node.mu is held.
const maxClientStatusesPerLockHold = 1024

// clientStatuses returns the status of every client.
func (n *node[T]) clientStatuses() []web.ClientStatus {
	all := make([]web.ClientStatus, n.cfg.Run.Clients.Count)
	for first := 0; first < len(all); first += maxClientStatusesPerLockHold {
		n.mu.Lock()
		for i := first; i < min(first+maxClientStatusesPerLockHold, len(all)); i++ {
			all[i] = n.clientStatusLocked(uint32(i))
		}
		n.mu.Unlock()
	}
	return all
}

// clientStatusLocked returns the status of one client.
func (n *node[T]) clientStatusLocked(id uint32) web.ClientStatus {
	contributor := n.state.FindContributor(id)
	clientState, k := n.state.Ledger.Standing(contributor), n.state.Clients[contributor]
	s := web.ClientStatus{ID: id, State: clientStateName(clientState), Updates: clientState.Committed, LastLoss: math.NaN()}
	if clientState.Seq > 0 {
		s.Staleness = n.state.Ledger.Version() - k.Base
	}
	if k.Fates[1].Seq > 0 {
		s.LastLoss = k.Loss
	}
	if wanted := k.Computed + k.Blocked; wanted > 0 {
		s.Blocked = float64(k.Blocked) / float64(wanted)
	}
	if l := n.leader.Load(); l != nil {
		if host := l.clientHosts.get(id); host != nil {
			s.SetWorker(host.name, n.state.Ledger.Started())
		}
	}
	return s
}

func clientStateName(state ledger.Standing) string {
	switch {
	case !state.Present:
		return web.Absent
	case state.Awaited:
		return web.Working
	case state.Waiting:
		return web.Waiting
	}
	return web.Idle
}

// Report implements web.Node. It returns the status that this node shares with the other nodes.
func (n *node[T]) Report() web.Report {
	r := web.Report{Node: n.nodeStatus(), Alarms: n.alarms.List()}
	if r.Node.Role != web.RoleLeader {
		return r
	}
	run := n.runStatus()
	r.Time, r.Done, r.Waiting, r.Awaits, r.Workers = run.Time, run.Done, run.Waiting, run.Awaits, n.workerStatuses()
	return r
}

// workerStatuses returns the status of all workers, ordered by their first client. It returns nil
// on a follower.
func (n *node[T]) workerStatuses() (all []web.WorkerStatus) {
	l := n.leader.Load()
	if l == nil {
		return nil
	}
	n.mu.Lock()
	holders, totals := maps.Clone(n.state.Holders), slices.Clone(n.state.Journal.Machines.Workers)
	n.mu.Unlock()
	indexByName := map[string]int{}
	for client := range uint32(n.cfg.Run.Clients.Count) {
		w := l.clientHosts.get(client)
		if w == nil {
			continue
		}
		i, known := indexByName[w.name]
		if !known {
			i = len(all)
			indexByName[w.name] = i
			joined := float64(w.nanosSinceJoin.Load()) / 1e9
			all = append(all, web.WorkerStatus{ID: w.name, Process: protocol.Place(w.process), Joined: joined})
		}
		all[i].Clients = append(all[i].Clients, client)
	}
	for _, name := range slices.Sorted(maps.Keys(holders)) {
		if _, listed := indexByName[name]; !listed {
			indexByName[name] = len(all)
			all = append(all, web.WorkerStatus{ID: name, Process: protocol.Place(holders[name]), Gone: true})
		}
	}
	for _, w := range totals {
		if i, listed := indexByName[w.Name]; listed {
			all[i].Totals = w
		}
	}
	return all
}

// ChartData implements web.Node. It returns the history and summary for the live page's charts.
func (n *node[T]) ChartData() (*record.History, record.Summary) {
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

// Timeout and polling interval with which Ready waits for committed entries to be applied. Ready
// has to wait, because a node under load always lags slightly.
const (
	readinessCheckTimeout = 500 * time.Millisecond
	readyPollInterval     = 5 * time.Millisecond
)

// Ready returns why this node is not ready, or nil if there is a leader and the node is up to date.
func (n *node[T]) Ready(ctx context.Context) error {
	if err := n.quorum.CheckDisk(); err != nil {
		return err
	}
	if err := n.statusView.Load().fatalErr; err != nil {
		return err
	}
	q := n.quorum.Status()
	if q.Leader == "" {
		return errors.New("no leader: a majority of the nodes must be running and connected")
	}
	committed := q.Committed
	for began := time.Now(); q.Applied < committed; q = n.quorum.Status() {
		if q.State == raft.Shutdown || time.Since(began) > readinessCheckTimeout {
			return fmt.Errorf("catching up: %d of %d entries are applied", q.Applied, committed)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(readyPollInterval):
		}
	}
	return nil
}

// Started returns a channel that is closed once raft has started.
func (n *node[T]) Started() <-chan struct{} { return n.raftStarted }

// MetricValues implements web.Node. It collects the current values of the Prometheus metrics.
func (n *node[T]) MetricValues() web.MetricValues {
	q := n.quorum.Status()
	m := web.MetricValues{
		SyncTimes: map[float64]float64{}, Election: q.Election, Committed: q.Committed, ClockJumps: n.counters.clockJumps.Load(),
	}
	if d := n.quorum.SyncStats(); d.Count > 0 {
		m.Syncs, m.SyncTime, m.Syncing = d.Count, d.Sum, d.Unended
		m.SyncTimes[.5], m.SyncTimes[.99] = d.Median.Seconds(), d.P99.Seconds()
	}
	if m.Hangs = n.quorum.CheckDisk() != nil; m.Hangs {
		return m
	}
	m.Run, m.Node, m.Clients = n.runStatus(), n.nodeStatus(), map[string]int{}
	_, m.HidesSizes = n.cfg.Run.Privacy.Client()
	for _, c := range n.clientStatuses() {
		m.Clients[c.State]++
	}
	if n.cfg.Keys != nil {
		m.Expires = n.cfg.Keys.Expires
	}
	m.Refusals, m.Verdicts = n.counters.rejectionCounts(), n.counters.verdictCounts()
	m.Alarms = n.alarms.Counts()
	if n.cfg.Dir != "" {
		m.Free = capacity.FreeDiskBytes(n.cfg.Dir)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	m.Staleness = *n.state.Ledger.Staleness()
	return m
}
