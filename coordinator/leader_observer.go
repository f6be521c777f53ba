package coordinator

import (
	"context"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/coordinator/alarms"
	"weir/protocol"
	"weir/record"
	"weir/replica"
	"weir/vec"
)

// The leader logs which worker hosts each client, the load on the nodes, and events, so that every
// node's record has them (replica.Observation).

const (
	nodeLoadPollInterval     = 2 * time.Second
	maxNodeLoadLogInterval   = time.Minute // early measurements are logged more often
	maxClientsPerObservation = 10_000
)

// machineObserver holds what a leader has logged about the machines in its term.
type machineObserver[T vec.Float] struct {
	cfg             *Config
	log             *zap.Logger
	alarms          *alarms.Board
	monitor         *nodeMonitor
	sessions        *sessionTable
	stateLocked     func() *replica.State[T]
	toRunTimeLocked func(time.Time) int64
	queueEntry      func(replica.Entry) // queues an entry for the log

	clockOffsets    map[workerProcessKey]*clockOffset // clock offsets of workers and nodes
	isFinished      bool                              // the log takes no further observations
	hostByClient    map[uint32]string
	lastWorkers     map[string]*workerSession // the workers at the last check; nil before the first
	hasResumedRun   bool                      // the workers of the log have exited, and their successors may be slow to start
	lastCheck       time.Duration             // by the lease clock
	nodeLosses      *nodeLossTracker          // nil before the first check
	nodes           []record.Node             // the newest measurements
	nextNodeLogTime time.Duration             // by the lease clock
}

// recordsMachinesLocked reports whether the run's log takes observations. With fixed durations the
// machines have no effect on the run's times.
func (o *machineObserver[T]) recordsMachinesLocked() bool {
	s := o.stateLocked()
	return s.Genesis != nil && !o.cfg.hasFixedDurations() && !o.isFinished
}

// observeHostLocked logs all clients of a client's worker, unless the log has that client's host.
func (o *machineObserver[T]) observeHostLocked(client uint32) {
	w := o.sessions.clientHosts.get(client)
	if w == nil || o.hostByClient[client] == w.name || !o.recordsMachinesLocked() {
		return
	}
	if o.hostByClient == nil {
		o.hostByClient = map[uint32]string{}
	}
	var moved []uint32
	for _, id := range append([]uint32{client}, w.clients...) {
		if o.sessions.clientHosts.get(id) == w && o.hostByClient[id] != w.name {
			o.hostByClient[id], moved = w.name, append(moved, id)
		}
	}
	for clients := range slices.Chunk(moved, maxClientsPerObservation) {
		o.queueEntry(replica.Observation{Worker: w.name, Clients: clients})
	}
}

// observeMachinesLocked logs new events and, when due, the nodes' load. It does so once per tick of
// the lease clock while the run is in progress, and a last time when isFinal is set.
func (o *machineObserver[T]) observeMachinesLocked(isFinal bool) {
	now, ledger := o.sessions.leaseClock.now, o.stateLocked().Ledger
	isDue := isFinal || now != o.lastCheck && ledger.Stopped() == ""
	if !isDue || !ledger.Started() || !o.recordsMachinesLocked() {
		return
	}
	o.lastCheck = now
	entry := replica.Observation{Events: slices.Concat(o.collectMembershipEvents(), o.collectNodeEventsLocked(), o.alarms.DrainEvents())}
	for i := range entry.Events {
		entry.Events[i].Time = float64(max(o.toRunTimeLocked(time.Now()), o.stateLocked().Time)/1e6) / 1e3
	}
	if isFinal && len(o.nodes) == 0 { // the run was too short to poll the other nodes
		o.nodes = []record.Node{o.monitor.measureOwnLoad()}
	}
	if len(o.nodes) > 0 && (isFinal || now >= o.nextNodeLogTime) {
		entry.Nodes, o.nextNodeLogTime = o.nodes, now+min(now, maxNodeLoadLogInterval)
	}
	if len(entry.Events)+len(entry.Nodes) > 0 {
		o.queueEntry(entry)
	}
}

// collectMembershipEvents returns the changes of leader and workers since the last call.
func (o *machineObserver[T]) collectMembershipEvents() (events []record.Event) {
	before := o.lastWorkers
	if before != nil && maps.Equal(before, o.sessions.workers) {
		return nil
	}
	o.lastWorkers = maps.Clone(o.sessions.workers)
	if before == nil {
		return []record.Event{{Kind: record.LeaderElected, Machine: o.cfg.Node}}
	}
	isRestart := o.hasResumedRun || o.cfg.Resume && !o.sessions.hasAttendingWorker()
	for _, name := range slices.Sorted(maps.Keys(before)) {
		switch old, current := before[name], o.sessions.workers[name]; {
		case current != nil && current.process == old.process:
		case old.isRestored && (current != nil || isRestart): // the process ended under an earlier leader, perhaps as planned
		case old.leftGracefully:
			events = append(events, record.Event{Kind: record.WorkerLeft, Machine: name})
		default:
			events = append(events, record.Event{Kind: record.WorkerLost, Machine: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.sessions.workers)) {
		if old := before[name]; old == nil || old.process != o.sessions.workers[name].process {
			events = append(events, record.Event{Kind: record.WorkerJoined, Machine: name})
		}
	}
	return events
}

// collectNodeEventsLocked returns the other nodes that were lost or have returned since the last call.
func (o *machineObserver[T]) collectNodeEventsLocked() (events []record.Event) {
	if o.nodeLosses == nil {
		o.nodeLosses = newNodeLossTracker(o.stateLocked().Journal.Machines.Events)
	}
	q := o.monitor.quorum
	timeout := minNodeLossTimeout + q.Status().Election
	for _, m := range q.Members() {
		lastAnswer := time.Now()
		if m.ID != o.cfg.Node {
			lastAnswer = q.FindLastAnswer(m.ID)
		}
		events = append(events, o.nodeLosses.checkNode(m.ID, lastAnswer, timeout)...)
	}
	return events
}

// pollNodeLoads passes the load of all nodes that answer to the leader loop, until ctx is done.
func (o *machineObserver[T]) pollNodeLoads(ctx context.Context, runOnLoop func(context.Context, func())) {
	tick := time.NewTicker(nodeLoadPollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var loads []record.Node
		for id, r := range o.monitor.pollPeers(ctx, o.monitor.quorum.Members()) {
			if load := r.Node.Load; load.Name == id && id != o.cfg.Node {
				load.IsLeader = false
				loads = append(loads, load)
			}
		}
		loads = append(loads, o.monitor.measureOwnLoad())
		runOnLoop(ctx, func() { o.nodes = loads })
	}
}

// The leader estimates the offset of every machine's wall clock from the run time, and stores the
// results in the log. It samples workers through their heartbeats, and nodes when it polls their
// disk latency (watchNodes). A new leader starts afresh, because its run time differs slightly from
// the previous leader's.

// maxClockLogInterval is the longest interval between two log entries for one clock. New estimates
// are logged more often.
const maxClockLogInterval = int64(time.Minute)

// workerProcessKey identifies the process that a clock belongs to. The name alone is ambiguous,
// because a worker and a node may share it.
type workerProcessKey struct{ name, process string }

// clockOffset is the offset estimate for one machine, with the run time at which it is next logged.
type clockOffset struct {
	protocol.Clock
	nextLogTime int64
}

// addClockSampleLocked refines a machine's clock offset with one request-reply sample, and queues
// the estimate for the log when due.
func (o *machineObserver[T]) addClockSampleLocked(who workerProcessKey, e protocol.Exchange) {
	if e.Time <= 0 || o.isFinished {
		return
	}
	c := o.clockOffsets[who]
	isFirstOwnSample := c == nil && who == workerProcessKey{name: o.cfg.Node}
	if c == nil {
		c = &clockOffset{Clock: protocol.Clock{Name: who.name, Process: who.process}}
		o.clockOffsets[who] = c
	}
	if last := c.Add(e); last != nil {
		o.queueEntry(replica.Clock(*last))
		c.nextLogTime = 0
	}
	if isFirstOwnSample { // earlier samples had nothing to be compared with
		for _, other := range o.clockOffsets {
			o.warnIfClockSkewed(other)
		}
	} else if e.Time == c.From {
		o.warnIfClockSkewed(c)
	}
	if e.Time >= c.nextLogTime && c.High != 0 {
		o.queueEntry(replica.Clock(c.Clock))
		c.nextLogTime = e.Time + min(int64(time.Second)+e.Time-c.From, maxClockLogInterval)
	}
}

// warnIfClockSkewed logs a warning if c certainly differs from this node's clock by more than a
// second.
func (o *machineObserver[T]) warnIfClockSkewed(c *clockOffset) {
	own := o.clockOffsets[workerProcessKey{name: o.cfg.Node}]
	if own == nil || c.High == 0 { // no valid sample yet
		return
	}
	if skew := time.Duration(max(c.Low-own.High, own.Low-c.High)); skew > time.Second {
		o.log.Warn("clocks differ between machines; this affects log timestamps and certificates, but not the run", zap.String("of", c.Name),
			zap.Duration("by", skew))
	}
}

// finish queues the final estimate of every clock for the log, and ends the
// observations.
func (o *machineObserver[T]) finish() {
	o.isFinished = true
	for _, c := range o.clockOffsets {
		o.queueEntry(replica.Clock(c.Clock))
	}
}
