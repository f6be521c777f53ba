package coordinator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/finding"
	"weir/internal/phase"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/replica"
)

// workerSession is the leader's state for the process that owns a worker name. The name and process
// fields are immutable; the leader loop owns the others.
type workerSession struct {
	name, process             string
	lastHeartbeat             time.Duration // lease-clock time of the last heartbeat
	windowCountAtHeartbeat    uint64        // the ledger's window count (Ledger.Mark) at the last heartbeat
	wasUnresponsive           bool          // the previous process was unresponsive when this process took over
	isRestored                bool          // the session is from the log, and this leader has had no heartbeat yet
	leftGracefully            bool          // the worker announced a graceful shutdown
	clients                   []uint32
	hasFinishedClients        bool            // see Hello.Exhausted
	hasJoined                 bool            // this leader has answered a heartbeat of this process
	isDraining                bool            // the worker is shutting down
	joinedAt                  time.Duration   // lease-clock time at which this process joined the running run; 0 if it has kept running
	lacksFinalModel           bool            // from Hello.LacksFinalModel
	problemDigest             string          // from Hello.Problem
	fastestStepNanos          float64         // from Hello.Step
	diskError                 string          // from Hello.DiskError
	delays                    protocol.Delays // from Hello.Delays
	transferTime              time.Duration   // network time of the worker's newest round; 0 if unknown
	nanosSinceJoin            atomic.Int64    // from Hello.Joined; read by other goroutines
	hasDataSample             bool            // a reply has had protocol.Sync.DataSample
	lastReplyTime             int64           // Sync.Time of the last reply
	lastRejectedProcess       string          // the last process rejected for claiming this session's name or clients
	unreportedRejectedProcess string          // a rejected process that has not yet been reported to this worker
	joinedAtRunTime           int64           // when this process joined this leader, if it was new
	passingFindings           []finding.Finding
	scripts                   []phase.Status
	repeats                   repeatDetector
}

// hasClientData reports whether the worker can evaluate on a client's data. An exhausted client trains
// no more, but still evaluates.
func (w *workerSession) hasClientData() bool { return len(w.clients) > 0 || w.hasFinishedClients }

// withdrawal is a worker's statement that one of its clients trains no more.
type withdrawal struct {
	worker   *workerSession
	standing replica.Standing
	why      string // the reason of the Leave command
}

// sessionView is what status requests see of the leader. It is immutable.
type sessionView struct {
	wait        *replica.Wait             // nil while the run advances
	workers     map[string]*workerSession // those that have reached this leader, and whose leases last
	withdrawals map[uint32]withdrawal
	steps       problem.RoundSteps // of the workers' long rounds
	scripts     []phase.Status     // by client
	findings    []finding.Finding  // the passing ones that only the leader knows, except for alarms; some may be zero
}

// pendingJoin is a heartbeat whose reply is deferred until the log confirms the process as owner of
// its name. All updates of the previous process precede that entry, so the reply carries their
// final outcomes.
type pendingJoin struct {
	hello        *protocol.Hello
	replySubject string
}

// leaseClock measures the time during which the leader was able to receive heartbeats. Pauses of
// the leader's process are excluded, because heartbeats may be waiting unread.
type leaseClock struct {
	now      time.Duration
	lastTick time.Time
	throttle leaseThrottle
}

// maxLeaseClockStep caps how far the lease clock advances between two readings.
const maxLeaseClockStep = 2 * protocol.BeatEvery

func (c *leaseClock) tick() {
	now := time.Now()
	c.now += c.throttle.limitStep(min(now.Sub(c.lastTick), maxLeaseClockStep))
	c.lastTick = now
}

// read returns the current lease-clock time, which is comparable only with other readings.
func (c *leaseClock) read() time.Duration {
	if c.throttle.isSlowing {
		return c.now
	}
	return c.now + min(time.Since(c.lastTick), maxLeaseClockStep)
}

// clientLastSeen pairs a client with the ledger's window count (Ledger.Mark) at its last heartbeat.
type clientLastSeen struct {
	client      uint32
	windowCount uint64
	why         string // the reason of its Leave command
}

// isAbsent reports whether the client lacks only its worker.
func (c clientLastSeen) isAbsent() bool { return c.why == "" || c.why == ledger.LeftStopped }

// clientHosts maps each client id to the worker session that hosts the client.
type clientHosts []atomic.Pointer[workerSession]

// get returns the session that hosts client, or nil.
func (h clientHosts) get(client uint32) *workerSession {
	if int(client) >= len(h) {
		return nil
	}
	return h[client].Load()
}

func (h clientHosts) set(client uint32, w *workerSession) { h[client].Store(w) }

// unresponsiveTimeout is the time without a heartbeat after which a worker counts as unresponsive.
// Its clients keep their rounds until the lease expires, but the windows that pass meanwhile do not
// count for them.
const unresponsiveTimeout = 3 * protocol.HelloEvery

// Only one process at a time may use a worker's name; otherwise two processes would mistake each
// other's rounds for their own. The log records the owner of each name, so ownership survives a
// failover. A process acquires a name if the name is free, if its folder proves that it is the
// owner's successor, or if the owner's lease has expired.

// sessionTable knows which workers are alive, and which clients they host.
type sessionTable struct {
	cfg *Config
	log *zap.Logger

	// Only the leader loop accesses these fields, except for schemaAgreement.hasSummary.
	workers                   map[string]*workerSession // by worker name
	leaseClock                leaseClock
	pendingJoins              []pendingJoin
	joiningClients            map[uint32]protocol.Member // connected clients that are not yet registered in the ledger
	withdrawals               map[uint32]withdrawal
	departedClients           []clientLastSeen  // clients to remove from the run at the next lease check
	returnedClients           []clientLastSeen  // clients whose worker was unresponsive and returned within its lease
	lastCheckedClient         uint32            // the client most recently checked for an overdue round
	lastDownloadRoundByClient map[uint32]uint64 // newest round whose base model each client has downloaded
	reconnectGracePeriodOver  bool              // the first lease period, for workers to reclaim their clients, is over
	windowCountAtTermStart    uint64            // the ledger's window count (Ledger.Mark) at the start of the term
	wasLastExitGraceful       bool              // the newest session to end was that of a worker which announced its exit
	schemaAgreement           schemaAgreement

	// Other goroutines may read these fields.
	clientHosts        clientHosts // written only by the leader loop
	stretch            fleetStretch
	view               atomic.Pointer[sessionView]
	missingClientCount atomic.Int64 // clients still needed to start the run; written only by the leader loop
}

func newSessionTable(cfg *Config, log *zap.Logger) *sessionTable {
	return &sessionTable{
		cfg: cfg, log: log, workers: map[string]*workerSession{}, leaseClock: leaseClock{lastTick: time.Now()},
		joiningClients: map[uint32]protocol.Member{}, lastDownloadRoundByClient: map[uint32]uint64{},
		clientHosts: make(clientHosts, cfg.Run.Clients.Capacity()), withdrawals: map[uint32]withdrawal{},
	}
}

// leaseDuration returns how long a worker may stay silent.
func (t *sessionTable) leaseDuration() time.Duration {
	return t.stretch.lengthenDuration(protocol.Lease)
}

// isInFirstLease reports whether the workers of the previous leader may still be reconnecting.
func (t *sessionTable) isInFirstLease() bool { return t.leaseClock.now < t.leaseDuration() }

// isConnected reports whether the worker of a client has joined this leader, and is staying.
func (t *sessionTable) isConnected(client uint32) bool {
	w := cmp.Or(t.clientHosts.get(client), t.withdrawals[client].worker)
	return w != nil && t.workers[w.name] == w && w.hasJoined && !w.isDraining && !t.isUnresponsive(w)
}

// hasEvaluator reports whether a worker could evaluate, or may still reconnect.
func (t *sessionTable) hasEvaluator() bool {
	for _, w := range t.workers {
		if t.cfg.Run.Evaluate.By != "clients" || w.hasClientData() || len(t.pendingJoins) > 0 {
			return true
		}
	}
	return t.isInFirstLease()
}

// maxShownPassingFindings bounds the workers' passing findings in a status.
const maxShownPassingFindings = 10

// newView returns the sessions and the run's wait, for status requests.
func (t *sessionTable) newView(wait *replica.Wait) *sessionView {
	view := &sessionView{wait: wait, workers: maps.Clone(t.workers), withdrawals: maps.Clone(t.withdrawals)}
	maps.DeleteFunc(view.workers, func(_ string, w *workerSession) bool { return !w.hasJoined })
	var delayed []string
	for name, w := range view.workers {
		steps := t.readDelays(w).Steps
		view.steps.Done, view.steps.Planned = view.steps.Done+steps.Done, view.steps.Planned+steps.Planned
		view.scripts = append(view.scripts, t.readScripts(w)...)
		if w.passingFindings != nil {
			delayed = append(delayed, name)
		}
	}
	slices.SortFunc(view.scripts, func(a, b phase.Status) int { return cmp.Compare(a.Client, b.Client) })
	slices.Sort(delayed)
	for _, name := range delayed[:min(len(delayed), maxShownPassingFindings)] {
		view.findings = append(view.findings, view.workers[name].passingFindings...)
	}
	return view
}

// readView returns the newest view. It is empty on a follower, whose table is nil.
func (t *sessionTable) readView() *sessionView {
	if t == nil {
		return new(sessionView)
	}
	return cmp.Or(t.view.Load(), new(sessionView))
}

// findShownHost returns the live worker of a client, also of one that trains no more. Any goroutine may call it.
func (t *sessionTable) findShownHost(client uint32) *workerSession {
	view := t.readView()
	if w := view.withdrawals[client].worker; w != nil && view.workers[w.name] == w {
		return w
	}
	return t.clientHosts.get(client)
}

// endSession makes the lease of a worker that has announced its exit expire now.
func (t *sessionTable) endSession(w *workerSession) {
	w.lastHeartbeat, w.leftGracefully = t.leaseClock.now-t.leaseDuration(), true
	t.wasLastExitGraceful = true
}

// scheduleDeparture makes a client leave the run at the next lease check.
func (t *sessionTable) scheduleDeparture(c clientLastSeen) {
	t.departedClients = append(t.departedClients, c)
}

// isLeaseExpired reports whether w has sent no heartbeat for a whole lease period.
func (t *sessionTable) isLeaseExpired(w *workerSession) bool {
	return t.leaseClock.now-w.lastHeartbeat >= t.leaseDuration()
}

// holdsName reports whether w still keeps another process from its name and clients. That process
// waits for one plain lease, whatever the stretch.
func (t *sessionTable) holdsName(w *workerSession) bool {
	return t.leaseClock.now-w.lastHeartbeat < protocol.Lease
}

// isUnresponsive reports whether w has missed several heartbeats in a row.
func (t *sessionTable) isUnresponsive(w *workerSession) bool {
	return t.leaseClock.now-w.lastHeartbeat >= t.stretch.lengthenDuration(unresponsiveTimeout)
}

// hasSuccessor reports whether another session has the name or a client of one that has ended.
func (t *sessionTable) hasSuccessor(w *workerSession) bool {
	return t.workers[w.name] != nil || slices.ContainsFunc(w.clients, func(id uint32) bool { return t.clientHosts.get(id) != nil })
}

// readDelays returns what w has lately reported of its rounds.
func (t *sessionTable) readDelays(w *workerSession) protocol.Delays {
	if t.isUnresponsive(w) || !w.hasJoined {
		return protocol.Delays{}
	}
	return w.delays
}

// recordScripts keeps the phases of a heartbeat, as far as they are those of the worker's own clients.
func (w *workerSession) recordScripts(stated []phase.Status) {
	w.scripts = nil
	for _, s := range stated[:min(len(stated), len(w.clients))] {
		if slices.Contains(w.clients, s.Client) {
			s.Name, s.Reason = phase.Name(problem.Brief(string(s.Name))), problem.Brief(s.Reason)
			w.scripts = append(w.scripts, s)
		}
	}
}

// readScripts returns the phases that w has lately reported.
func (t *sessionTable) readScripts(w *workerSession) []phase.Status {
	if t.isUnresponsive(w) || !w.hasJoined {
		return nil
	}
	return w.scripts
}

// restoreSessionsLocked rebuilds the worker sessions from the replicated state at the start of a
// term. Each session gets a fresh lease.
func (t *sessionTable) restoreSessionsLocked(holders map[string]string) {
	t.stretch.raiseForWorkers(max(len(holders), len(t.cfg.Workers)))
	for _, name := range slices.Sorted(maps.Keys(holders)) {
		t.workers[name] = &workerSession{
			name: name, process: holders[name], windowCountAtHeartbeat: t.windowCountAtTermStart, isRestored: true,
		}
	}
}

// findConflictingSession returns another live session that already owns h's worker name or one of
// its clients, and describes the contested resource. It returns nil if there is no conflict.
func (t *sessionTable) findConflictingSession(h *protocol.Hello) (w *workerSession, what string) {
	if w := t.workers[h.Worker]; w != nil && w.process != h.Process && !slices.Contains(h.After, w.process) && t.holdsName(w) {
		return w, "the name " + w.name
	}
	for _, m := range h.Clients {
		if w := t.clientHosts.get(m.Client); w != nil && w.name != h.Worker && t.holdsName(w) {
			return w, fmt.Sprintf("client %d", m.Client)
		}
	}
	return nil, ""
}

// replaceSession moves a worker's clients from the old session to w. This fences the old process:
// none of its further updates are proposed.
func (t *sessionTable) replaceSession(old, w *workerSession, clients []protocol.Member) {
	t.workers[w.name] = w
	if old != nil {
		w.windowCountAtHeartbeat, w.wasUnresponsive, w.clients = old.windowCountAtHeartbeat, t.isUnresponsive(old), old.clients
		w.hasFinishedClients, w.isRestored = old.hasFinishedClients, old.isRestored
	}
	for _, client := range w.clients {
		if t.clientHosts.get(client) == old {
			t.clientHosts.set(client, w)
		}
	}
	for _, m := range clients {
		t.clientHosts.set(m.Client, w)
	}
}

// dropUnhostedClients schedules the removal of clients that w no longer hosts.
func (t *sessionTable) dropUnhostedClients(w *workerSession, h *protocol.Hello) {
	if slices.EqualFunc(w.clients, h.Clients, func(id uint32, m protocol.Member) bool { return id == m.Client }) {
		return
	}
	hosted := make(map[uint32]bool, len(h.Clients))
	for _, m := range h.Clients {
		hosted[m.Client] = true
	}
	for _, client := range w.clients {
		if h.Covers(client) && !hosted[client] && t.clientHosts.get(client) == w {
			t.clientHosts.set(client, nil)
			delete(t.joiningClients, client)
			if !slices.Contains(h.Exhausted, client) && !slices.Contains(h.Excluded, client) {
				t.scheduleDeparture(clientLastSeen{client, w.windowCountAtHeartbeat, ledger.LeftStopped})
			}
		}
	}
}

// removeExpiredSessionsLocked deletes the sessions whose lease has expired, and returns the clients
// that have lost their workers or train no more.
func (t *sessionTable) removeExpiredSessionsLocked(run *ledger.Ledger, isFinished bool) []clientLastSeen {
	gone := t.departedClients
	t.departedClients = nil
	for name, w := range t.workers {
		if !t.isLeaseExpired(w) {
			continue
		}
		if w.leftGracefully || isFinished { // workers exit silently at the end, long before a large final snapshot is written
			t.log.Info("worker left", zap.String("worker", name))
		} else {
			t.log.Warn("worker lost: no heartbeat for "+t.leaseDuration().String(), zap.String("worker", name),
				zap.Int("clients", len(w.clients)))
			t.wasLastExitGraceful = false
		}
		why := ""
		delete(t.workers, name)
		if w.isDraining && !(t.cfg.AwaitsWorkers && t.cfg.hasFixedDurations()) {
			why = ledger.LeftStopped
		}
		for _, client := range w.clients {
			if t.clientHosts.get(client) == w {
				t.clientHosts.set(client, nil)
				delete(t.joiningClients, client)
				gone = append(gone, clientLastSeen{client, w.windowCountAtHeartbeat, why})
			}
		}
	}
	if !t.reconnectGracePeriodOver && !t.isInFirstLease() {
		t.reconnectGracePeriodOver = true
		for i := range uint32(run.Clients()) {
			if t.clientHosts.get(i) == nil && t.withdrawals[i].worker == nil {
				gone = append(gone, clientLastSeen{client: i, windowCount: t.windowCountAtTermStart})
			}
		}
	}
	return slices.DeleteFunc(gone, func(c clientLastSeen) bool {
		if !run.Standing(c.client).Present { // the log may still lack the reason
			return c.isAbsent()
		}
		// planPresenceLocked lets the group of an exhausted member leave.
		return !run.Started() || c.why == ledger.LeftExhausted && t.cfg.Run.Aggregate.Secure
	})
}

// fastestStepTime returns the shortest local step time that any worker has reported, in
// nanoseconds, or 0 if none has.
func (t *sessionTable) fastestStepTime() (step float64) {
	if t.cfg.Run.Local.StepsBySpeed == 0 {
		return 0
	}
	for _, w := range t.workers {
		if w.fastestStepNanos > 0 && (step == 0 || w.fastestStepNanos < step) {
			step = w.fastestStepNanos
		}
	}
	return step
}

// missingWorkers lists the expected workers whose clients have not connected, each with those
// clients.
func (t *sessionTable) missingWorkers() (names []string) {
	for _, w := range t.cfg.Workers {
		var missing []uint32
		for id := range w.Clients.All() {
			if t.clientHosts.get(id) == nil && !t.schemaAgreement.hasSummary(id) {
				missing = append(missing, id)
			}
		}
		if len(missing) > 0 {
			names = append(names, fmt.Sprintf("%s (%s)", w.ID, config.NewClientIDs(missing)))
		}
	}
	return names
}
