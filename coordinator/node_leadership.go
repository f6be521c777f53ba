package coordinator

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/internal/build"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// termRetryDelay is the delay before a node that is still the raft leader restarts its leader loop.
const termRetryDelay = 10 * time.Millisecond

// watchLeadership runs the leader loop whenever raft elects this node.
func (n *node[T]) watchLeadership(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.quorum.LeaderCh():
		}
		for n.quorum.IsLeader() && ctx.Err() == nil {
			n.runLeaderTerm(ctx)
			select { // avoid spinning: during a leadership transfer every attempt fails immediately
			case <-ctx.Done():
			case <-time.After(termRetryDelay):
			}
		}
	}
}

// runLeaderTerm acts as leader until leadership is lost or an error occurs.
func (n *node[T]) runLeaderTerm(ctx context.Context) {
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
	if err := n.quorum.Barrier(); err != nil { // waits until all entries of earlier terms are applied
		return
	}
	n.log.Info("became leader", zap.Uint64("term", term))
	err := n.newLeader(term, stop).run(ctx)
	if errors.Is(err, context.Canceled) { // a requested shutdown is not an error
		err = nil
	}
	n.log.Info("no longer leader", zap.Uint64("term", term), zap.Error(err))
}

// newLeader returns the leader of one term with its components. stop ends the term.
func (n *node[T]) newLeader(term uint64, stop context.CancelCauseFunc) *leader[T] {
	l := &leader[T]{
		n: n, term: term, endTerm: stop, lastTickedWindowDeadline: -1,
		failures:        failureTracker{excludedProcesses: map[uint32]string{}},
		clientsToNotify: map[uint32]bool{},
		updates:         make(chan *update, 64),
		eventLoopCalls:  make(chan func(), 64),
		wake:            make(chan struct{}, 1),
		proposer: newBatchProposer(func(e raft.Log) raft.ApplyFuture {
			n.counters.proposedBytes.Add(uint64(len(e.Data) + len(e.Extensions)))
			return n.quorum.Propose(e)
		}),
	}
	l.sessions = newSessionTable(&n.cfg, n.log)
	l.exchanges = newExchangeTable(term, n.cfg.Run.Clients.Capacity())
	l.heartbeats.publish = func(b protocol.Beat) { n.publish(n.subjects.Beat(), protocol.Encode(b)) }
	l.attendance, l.waits = newAttendance(&n.cfg, l.sessions), waitReporter{log: n.log}
	if n.cfg.Run.Aggregate.Secure {
		l.groups = &groupTable[T]{
			cfg: &n.cfg, log: n.log, alarms: n.alarms, rateLimiter: n.rateLimiter, sessions: l.sessions, failures: &l.failures,
			attendance:      l.attendance,
			clientsToNotify: l.clientsToNotify, members: map[uint32]*groupMember{}, heldBases: map[uint32]*ledger.Version[T]{},
		}
	}
	l.standstill.log = n.log
	l.findings = findingRelay{cfg: &n.cfg, queueEntry: func(e replica.Entry) { l.pendingEntries = append(l.pendingEntries, e) }}
	l.observer = &machineObserver[T]{
		cfg: &n.cfg, log: n.log, alarms: n.alarms, monitor: n.monitor, sessions: l.sessions, stateLocked: n.stateLocked,
		toRunTimeLocked: l.toRunTimeLocked, queueEntry: l.findings.queueEntry,
		clockOffsets: map[workerProcessKey]*clockOffset{},
	}
	l.evaluator = &evaluator[T]{
		cfg: &n.cfg, problem: n.problem, loop: l, endTerm: stop, statusView: &n.statusView,
		mu: &n.mu, queue: &n.evalQueue, releaseLocked: n.releaseEvaluatedLocked,
		readParameters: func(v *ledger.Version[T]) ([]T, error) { return n.downloads.versions.readParameters(v) },
	}
	l.tasks = &taskScheduler[T]{
		cfg: &n.cfg, log: n.log, loop: l, sessions: l.sessions, attendance: l.attendance, proposer: l.proposer, evaluator: l.evaluator,
		rateLimiter: n.rateLimiter,
		mu:          &n.mu, signedVersionLocked: n.signedVersionLocked, publish: n.publish, stopNode: n.cancelWithError,
		taskTimeByWorker: map[string]time.Duration{}, revokedTasksByWorker: map[string]int{}, timeout: initialTaskTimeout,
	}
	l.rules = &ruleRunner[T]{
		cfg: &n.cfg, log: n.log, loop: l, proposer: l.proposer, endTerm: stop, mu: &n.mu, stateLocked: n.stateLocked,
		windowSealed: make(chan struct{}, 1),
	}
	l.selector = &selectionRunner[T]{
		cfg: &n.cfg, log: n.log, loop: l, mu: &n.mu, stateLocked: n.stateLocked, stateChanged: make(chan struct{}, 1),
	}
	l.updateQueue = &updateQueue[T]{
		cfg: &n.cfg, log: n.log, counters: n.counters, alarms: n.alarms, rateLimiter: n.rateLimiter, spiller: n.spiller,
		sessions: l.sessions, proposer: l.proposer, loop: l, modelBytes: n.modelBytes, attendance: l.attendance, failures: &l.failures,
		mu: &n.mu, signedVersionLocked: n.signedVersionLocked, maySumLocked: func() bool { return n.hasMemoryForSums },
		recordsFrames: n.logRecorder != nil, bufferQuota: newBufferQuota(n.modelBytes()), earlyUpdates: map[clientRound]*update{},
		proposedRoundByClient: map[uint32]uint64{}, assignmentLatencyNanos: map[uint32]int64{},
	}
	l.uploads = &uploadScheduler{quota: l.updateQueue.bufferQuota, notify: l.sendNotifications, byClient: map[uint32]*upload{}}
	l.updateQueue.phases = phaseMeter{cfg: &n.cfg, term: term, startedAt: time.Now()}
	l.rules.busy, l.selector.busy = &l.updateQueue.waits.combining, &l.updateQueue.waits.selecting
	return l
}

// findSessions returns the leader's sessions, or nil if this node is not the leader.
func (n *node[T]) findSessions() *sessionTable {
	if l := n.leader.Load(); l != nil {
		return l.sessions
	}
	return nil
}

// findGroupBaseLocked returns a version that this node holds for a group's round, or nil.
func (n *node[T]) findGroupBaseLocked(number uint64) *ledger.Version[T] {
	if l := n.leader.Load(); l != nil && l.groups != nil {
		for _, v := range l.groups.heldBases {
			if v.Number == number {
				return v
			}
		}
	}
	return nil
}

// newHeartbeatLocked builds the leader's heartbeat message.
func (n *node[T]) newHeartbeatLocked(term uint64) protocol.Beat {
	b := protocol.Beat{
		Evaluating: n.needsFinalEvaluationLocked(), Newest: n.signedVersionLocked(), Run: n.state.Genesis.Run, Node: n.cfg.Node, Term: term,
		Stopped: n.state.Ledger.Stopped(), Listening: !n.nameIsUnique, Release: build.Number,
		RunRules: n.state.Genesis.Rules, Evaluated: n.state.Journal.Evaluated, SilentNodes: n.listSilentNodes(),
	}
	if l := n.leader.Load(); l != nil {
		b.Evaluating = b.Evaluating || b.Stopped != "" && l.finalDownloads.arePending.Load()
		b.Stretch = l.sessions.stretch.read()
	}
	if best, ok := n.state.Best(); ok {
		b.Best = best.Version + 1
	}
	return b
}

// minSilentNodeTimeout is how long a node may leave the leader's heartbeats unanswered before workers
// avoid it. A mistake only moves load to the other nodes.
const minSilentNodeTimeout = 400 * time.Millisecond

// listSilentNodes returns protocol.Beat.SilentNodes.
func (n *node[T]) listSilentNodes() string {
	var silent []string
	for _, m := range n.cfg.Members {
		if m.ID != n.cfg.Node && time.Since(n.quorum.FindLastAnswer(m.ID)) > max(minSilentNodeTimeout, n.cfg.Timeouts.Heartbeat) {
			silent = append(silent, m.ID)
		}
	}
	return strings.Join(silent, " ")
}

// needsFinalEvaluationLocked reports whether a worker still has to evaluate the final model.
func (n *node[T]) needsFinalEvaluationLocked() bool {
	return n.leader.Load() != nil && n.problem == nil &&
		n.state.NeedsFinalEvaluation(n.evalQueue.isEvaluatedLocked(n.state.Ledger.Version()))
}
