package coordinator

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/coordinator/quorum"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// pendingEvents holds the events that the leader loop has not processed yet. Its size is bounded by
// the proposals in flight, because only this leader's proposals are applied during its term.
type pendingEvents struct {
	effects      []appliedEffect
	digests      []replica.Digest   // digests computed by this node
	clockSamples []quorum.PeerReply // clock samples from other nodes
}

// appliedEffect is the effect of a log entry, with the local time at which the entry was applied.
type appliedEffect struct {
	replica.Effect
	appliedAt time.Time
}

// withLockedState calls do with node.mu held, after processing the pending events. Only the leader
// loop may call it.
func (l *leader[T]) withLockedState(do func(s *replica.State[T])) {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	do(l.processEventsLocked())
}

// processEventsLocked drains the pending events and returns the replicated state, with which the
// leader's own state is then consistent. Processing an event can raise alarms, queue notifications
// and exclude a client. Only the leader loop may call it.
func (l *leader[T]) processEventsLocked() *replica.State[T] {
	l.observer.isFinished = l.finishProposed || l.n.state.Finished
	for i := range l.pendingEvents.effects {
		l.processEffectLocked(&l.pendingEvents.effects[i])
	}
	for _, d := range l.pendingEvents.digests {
		l.pendingEntries = append(l.pendingEntries, d)
	}
	for _, a := range l.pendingEvents.clockSamples {
		l.observer.addClockSampleLocked(workerProcessKey{name: a.Node},
			protocol.Exchange{Time: l.toRunTimeLocked(a.Heard), Sent: a.Clock, Heard: a.Clock + int64(a.Took)})
	}
	l.pendingEvents = pendingEvents{}
	l.observer.observeMachinesLocked(false)
	return l.n.state
}

// queueEffectLocked queues the effect of an applied entry for the leader loop. It makes a deep
// copy, because e is only valid until the next entry.
func (l *leader[T]) queueEffectLocked(e *replica.Effect) {
	clone := appliedEffect{*e, time.Now()}
	if e.Version != nil {
		v := *e.Version
		clone.Version = &v
	}
	if e.Decision != nil {
		d := *e.Decision
		d.Cancel, d.Assign = slices.Clone(d.Cancel), slices.Clone(d.Assign)
		if d.Commit != nil {
			c := *d.Commit
			c.Updates = slices.Clone(c.Updates)
			d.Commit = &c
		}
		clone.Decision = &d
	}
	l.pendingEvents.effects = append(l.pendingEvents.effects, clone)
	l.wakeLoop()
	if l.n.state.Ledger.Sealed() {
		l.rules.signalSealedWindow()
	}
	if l.n.state.Ledger.AwaitsSelection() {
		l.selector.signalChange()
	}
}

// processEffectLocked updates the leader's state and alarms for one applied entry.
func (l *leader[T]) processEffectLocked(e *appliedEffect) {
	if e.Kind == replica.PlanEntry {
		l.isPlanProposed = false
	}
	if e.Kind == replica.AdmissionEntry {
		delete(l.updateQueue.proposedRoundByClient, e.Client)
	}
	if e.Version != nil && e.Version.Updates > 0 {
		l.n.alarms.RecordCommit(l.sessions.leaseClock.read())
	}
	if e.Version != nil {
		l.notifyMemoryResetLocked()
	}
	d := e.Decision
	if d == nil {
		return
	}
	l.updateQueue.preAggregator.batchSizes.recordDecision(d, e.Kind == replica.AdmissionEntry)
	if c := &e.Command; c.Kind == ledger.Register && l.groups == nil && l.sessions.clientHosts.get(c.Client) == nil {
		// The worker gave the client up while its registration was on its way into the log.
		l.sessions.scheduleDeparture(clientLastSeen{c.Client, l.n.state.Ledger.Mark(), l.sessions.withdrawals[c.Client].why})
	}
	if d.Stopped != "" {
		l.mustAnnounceStop, l.attendance.hasStopped, l.attendance.pauseDeadline = true, true, 0
		l.observer.observeMachinesLocked(true)
		l.n.log.Info("stopped", zap.String("why", d.Stopped), zap.Uint64("version", l.n.state.Ledger.Version()))
	}
	if e.Kind == replica.AdmissionEntry {
		l.clientsToNotify[e.Command.Client] = true
		l.n.alarms.RecordRoundEnd(e.Command.Client, e.Command.Seq, l.sessions.leaseClock.read())
		l.n.alarms.RecordVerdict(e.Command.Client, e.Command.Seq, d.Reason)
		l.uploads.cancelUpload(e.Command.Client, e.Command.Seq)
		l.checkOversizedLocked(e.Command.Client, d.Reason)
		l.recordRoundResult(&e.Command)
		l.n.alarms.RecordRoundResult(e.Command.Client, e.Command.Seq, roundFailureReason(&e.Command), d.Verdict == ledger.Admitted)
		if d.Verdict == ledger.Refused && e.Command.Fault == ledger.None { // invalid updates were already counted on receipt
			l.n.counters.countRejection(d.Reason.String())
		}
	}
	if d.Commit != nil {
		for _, u := range d.Commit.Updates {
			l.clientsToNotify[u.Client] = true
		}
	}
	for _, a := range d.Cancel {
		l.clientsToNotify[a.Client] = true
		if e.Command.Kind != ledger.Flush || !l.n.cfg.Run.Problem.IsAsynchronous() { // a restarting script is not late
			l.n.alarms.RecordVerdict(a.Client, a.Seq, ledger.TooOld)
		}
		l.updateQueue.dropEarlyUpdate(clientRound{a.Client, a.Seq})
		l.uploads.cancelUpload(a.Client, a.Seq)
	}
	latency := int64(0)
	if !l.runStartTime.IsZero() && !l.n.cfg.hasFixedDurations() { // otherwise timestamps do not follow the leader's clock
		latency = max(0, int64(e.appliedAt.Sub(l.runStartTime))-e.Command.Time)
	}
	l.updateQueue.waits.recordDecision(d, e.appliedAt, latency)
	for _, a := range d.Assign {
		l.clientsToNotify[a.Client] = true
		l.observer.observeHostLocked(a.Client)
		l.n.alarms.RecordRoundStart(a.Client, a.Seq, l.sessions.leaseClock.read())
		l.updateQueue.assignmentLatencyNanos[a.Client] = latency
	}
}

// notifyMemoryResetLocked notifies all clients if the newest version reset the update memory. Their
// rounds in progress still count.
func (l *leader[T]) notifyMemoryResetLocked() {
	s := l.n.state
	if epoch := s.Model.Cursor(0).Epoch; s.Model.Codec().Mean() && epoch != l.memoryEpoch {
		l.memoryEpoch = epoch
		for id := range uint32(s.Ledger.Clients()) {
			l.clientsToNotify[id] = true
		}
	}
}
