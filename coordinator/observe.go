package coordinator

import (
	"context"
	"maps"
	"slices"
	"time"

	"weir/internal/semantics"
	"weir/record"
	"weir/replica"
)

// The leader logs which worker hosts each client, the load on the nodes, and events, so that every
// node's record has them (replica.Observation).

const (
	nodeLoadPollInterval     = 2 * time.Second
	maxNodeLoadLogInterval   = time.Minute // early measurements are logged more often
	maxClientsPerObservation = 10_000
)

// machineObserver holds what a leader has logged about the machines in its term.
type machineObserver struct {
	hostByClient    map[uint32]string
	sessions        map[string]*workerSession // the workers at the last check; nil before the first
	lastCheck       time.Duration             // by the lease clock
	nodes           []record.Node             // the newest measurements
	nextNodeLogTime time.Duration             // by the lease clock
}

// recordsMachinesLocked reports whether the run's log takes observations. With fixed durations the
// machines have no effect on the run's times.
func (l *leader[T]) recordsMachinesLocked() bool {
	s := l.n.state
	return s.Genesis != nil && semantics.Has(s.Genesis.Rules, semantics.RecordedMachines) && !l.n.cfg.hasFixedDurations() && !l.finishProposed
}

// observeHostLocked logs all clients of a client's worker, unless the log has that client's host.
func (l *leader[T]) observeHostLocked(client uint32) {
	o, w := &l.observer, l.sessions.clientHosts.get(client)
	if w == nil || o.hostByClient[client] == w.name || !l.recordsMachinesLocked() {
		return
	}
	if o.hostByClient == nil {
		o.hostByClient = map[uint32]string{}
	}
	var moved []uint32
	for _, id := range append([]uint32{client}, w.clients...) {
		if l.sessions.clientHosts.get(id) == w && o.hostByClient[id] != w.name {
			o.hostByClient[id], moved = w.name, append(moved, id)
		}
	}
	for clients := range slices.Chunk(moved, maxClientsPerObservation) {
		l.pendingEntries = append(l.pendingEntries, replica.Observation{Worker: w.name, Clients: clients})
	}
}

// observeMachinesLocked logs new events and, when due, the nodes' load. It does so once per tick of
// the lease clock while the run is in progress, and a last time when isFinal is set.
func (l *leader[T]) observeMachinesLocked(isFinal bool) {
	o, now, ledger := &l.observer, l.sessions.leaseClock.now, l.n.state.Ledger
	if !isFinal && (now == o.lastCheck || ledger.Stopped() != "") || !ledger.Started() || !l.recordsMachinesLocked() {
		return
	}
	o.lastCheck = now
	entry := replica.Observation{Events: append(l.collectMembershipEvents(), l.n.alarms.DrainEvents()...)}
	for i := range entry.Events {
		entry.Events[i].Time = float64(max(l.toRunTimeLocked(time.Now()), l.n.state.Time)/1e6) / 1e3
	}
	if isFinal && len(o.nodes) == 0 { // the run was too short to poll the other nodes
		o.nodes = []record.Node{l.n.monitor.measureOwnLoad()}
	}
	if len(o.nodes) > 0 && (isFinal || now >= o.nextNodeLogTime) {
		entry.Nodes, o.nextNodeLogTime = o.nodes, now+min(now, maxNodeLoadLogInterval)
	}
	if len(entry.Events)+len(entry.Nodes) > 0 {
		l.pendingEntries = append(l.pendingEntries, entry)
	}
}

// collectMembershipEvents returns the changes of leader and workers since the last call.
func (l *leader[T]) collectMembershipEvents() (events []record.Event) {
	before := l.observer.sessions
	if before != nil && maps.Equal(before, l.sessions.workers) {
		return nil
	}
	l.observer.sessions = maps.Clone(l.sessions.workers)
	if before == nil {
		return []record.Event{{Kind: record.LeaderElected, Machine: l.n.cfg.Node}}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		switch old, current := before[name], l.sessions.workers[name]; {
		case current != nil && current.process == old.process:
		case old.leftGracefully:
			events = append(events, record.Event{Kind: record.WorkerLeft, Machine: name})
		default:
			events = append(events, record.Event{Kind: record.WorkerLost, Machine: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.sessions.workers)) {
		if old := before[name]; old == nil || old.process != l.sessions.workers[name].process {
			events = append(events, record.Event{Kind: record.WorkerJoined, Machine: name})
		}
	}
	return events
}

// pollNodeLoads passes the load of all nodes that answer to the leader loop, until ctx is done.
func (l *leader[T]) pollNodeLoads(ctx context.Context) {
	n := l.n
	tick := time.NewTicker(nodeLoadPollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var loads []record.Node
		for id, r := range n.monitor.pollPeers(ctx, n.quorum.Members()) {
			if load := r.Node.Load; load.Name == id && id != n.cfg.Node { // earlier releases report no load
				load.IsLeader = false
				loads = append(loads, load)
			}
		}
		loads = append(loads, n.monitor.measureOwnLoad())
		l.runOnLoop(ctx, func() { l.observer.nodes = loads })
	}
}
