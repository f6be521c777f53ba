package coordinator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/internal/finding"
	"weir/internal/phase"
	"weir/keys"
	"weir/ledger"
	"weir/replica"
)

// replica.Run.DecideProgress decides whether the run advances, waits or ends. The leader supplies the
// facts that are not in the log, proposes what is due, and publishes the wait.

// decideProgressLocked returns the decision on the current state.
func (l *leader[T]) decideProgressLocked(s *replica.State[T]) replica.Progress {
	if s.Finished {
		return replica.Progress{}
	}
	f := replica.Facts{
		Report: func(id uint32) replica.Standing { return l.findReportedStanding(s, id) }, IsConnected: l.sessions.isConnected,
		Held: l.attendance.listHeld(), Overdue: l.waits.overdueClients, IsRestarting: l.attendance.isPaused(),
		Failure: l.failures.stopReason,
	}
	for _, script := range l.sessions.readView().scripts {
		if script.Name == phase.Restarting {
			f.RestartingScripts = append(f.RestartingScripts, script.Client)
		} else if script.Crashes == 0 {
			f.ScriptsWithoutCrash = append(f.ScriptsWithoutCrash, script.Client)
		}
	}
	if s.Ledger.Stopped() != "" {
		f.IsEvaluated, f.HasFinalDownloads = l.n.evalQueue.isEvaluatedLocked(s.Ledger.Version()), l.finalDownloads.arePending.Load()
		f.HasEvaluator = l.n.problem != nil || l.sessions.hasEvaluator() && (s.Ledger.Started() || l.n.cfg.Run.Evaluate.By != "clients")
	}
	return s.DecideProgress(f)
}

// findReportedStanding returns what workers and keys say about a client that is not present.
func (l *leader[T]) findReportedStanding(s *replica.State[T], id uint32) replica.Standing {
	_, hasBudgets := l.n.cfg.Run.Privacy.Sample()
	hasFinished := len(s.Journal.Exhausted) > 0
	reported := l.sessions.withdrawals[id].standing
	for member, m := range s.Journal.GroupMembers {
		if m.Group == id {
			reported = cmp.Or(reported, l.sessions.withdrawals[member].standing)
		}
	}
	switch _, isOversized := l.failures.excludedProcesses[id]; {
	case s.FindStanding(id) == replica.Retired:
		return ""
	case reported != "":
		return reported
	case isOversized:
		return replica.Excluded
	// A client without a key and without a round may be at a site that has yet to join.
	case !hasFinished && s.Ledger.Standing(id).Seq == 0 || !l.isRevoked(id):
		return ""
	case hasBudgets:
		return replica.Finished
	}
	return replica.Retired
}

// isRevoked reports whether no worker may host a client. A service withdraws the key of a site that
// has left it, or that refuses the run, as after its limits.time.
func (l *leader[T]) isRevoked(id uint32) bool {
	folder := l.n.cfg.Keys
	hostsClient := func(u keys.User) bool { return u.Role == keys.Worker && u.Clients.Has(id) }
	return folder != nil && !slices.ContainsFunc(folder.Users.All(), hostsClient)
}

// endPauseIfDueLocked ends the pause after a restart once nobody is missing, or enough clients are back.
func (l *leader[T]) endPauseIfDueLocked(s *replica.State[T]) {
	if !l.attendance.isPaused() {
		return
	}
	w := l.decideProgressLocked(s).Wait
	if w == nil || w.Code != replica.WaitForRestart || s.Ledger.Stopped() == "" && l.attendance.hasEnoughClients() {
		l.attendance.endOutage()
	}
}

// followPause stops the run's clock during a pause, and sets the workers going after it.
func (l *leader[T]) followPause(ctx context.Context) error {
	if !l.isClockPaused && !l.attendance.isPaused() {
		return nil
	}
	now := l.nextTimestamp()
	l.withLockedState(l.endPauseIfDueLocked)
	l.isClockPaused = l.attendance.isPaused()
	if l.isClockPaused {
		return nil
	}
	for id := range uint32(len(l.sessions.clientHosts)) {
		l.clientsToNotify[id] = true
	}
	hasStopped := l.n.statusView.Load().run.Stopped != ""
	if err := l.registerClients(ctx, func() int64 { return now }); err != nil || l.n.cfg.hasFixedDurations() || hasStopped {
		return err
	}
	// A second Start decides nothing. It sets the clocks of the followers, which have not paused.
	return l.proposeCommand(ctx, ledger.Command{Kind: ledger.Start, Time: l.nextTimestamp()})
}

// proposeProgress proposes the command or the Finish entry that is due.
func (l *leader[T]) proposeProgress(ctx context.Context) error {
	// A registration that is on its way into the log may yet let the run advance.
	isSettled := l.proposer.isIdle() && len(l.sessions.pendingJoins) == 0
	var p replica.Progress
	var lacksEvaluation bool
	l.withLockedState(func(s *replica.State[T]) {
		p, lacksEvaluation = l.decideProgressLocked(s), l.n.needsFinalEvaluationLocked()
	})
	switch c := p.Due; {
	case c.Kind != 0 && !l.failures.stopProposed && (isSettled || l.failures.stopReason != ""):
		l.failures.stopProposed, c.Time = c.Kind == ledger.Stop, l.nextTimestamp()
		return l.proposeCommand(ctx, c)
	case !p.CanFinish || l.finishProposed:
		return nil
	case lacksEvaluation:
		l.n.log.Warn("skipping the final evaluation: no workers are left")
	}
	l.finishProposed, l.evaluator.isFinished = true, true
	l.findings.relayPrograms()
	l.findings.isLogging = false
	l.observer.finish()
	if err := l.proposePendingEntries(ctx); err != nil {
		return err
	}
	return l.updateQueue.flushAndPropose(ctx, replica.Finish{})
}

// publishProgress updates what status requests see of the run's wait and its workers.
func (l *leader[T]) publishProgress() {
	l.findings.relayPrograms()
	l.waits.overdueClients = l.n.alarms.ListBlockingIDs()
	l.withLockedState(func(s *replica.State[T]) {
		describe := func(w replica.Wait) *replica.Wait { return s.DescribeWait(w, l.n.cfg.Workers) }
		now := l.sessions.leaseClock.now
		view := l.sessions.newView(l.waits.trackWait(l.decideProgressLocked(s).Wait, now, describe))
		listOpen := func() finding.Evidence { return l.listOpenWorkLocked(s, view.wait) }
		if slices.ContainsFunc(view.scripts, phase.Status.IsAdvancing) {
			l.standstill.recordAdvance(now)
		}
		if !s.Finished {
			view.findings = append(view.findings, l.standstill.findStandstill(markProgress(s, view.steps), now, listOpen))
		}
		l.sessions.view.Store(view)
	})
}

// minStatedWait keeps the brief waits of a healthy run out of its log and status.
const minStatedWait = time.Second

// waitReporter states a wait once it has lasted for a while.
type waitReporter struct {
	log            *zap.Logger
	overdueClients []uint32

	current *replica.Wait // nil while the run advances
	since   time.Duration
	stated  *replica.Wait // the newest wait in the node's log, until it ends
}

// trackWait takes the run's wait, which may be nil, and returns the wait to show.
func (r *waitReporter) trackWait(w *replica.Wait, now time.Duration, describe func(replica.Wait) *replica.Wait) *replica.Wait {
	if w == nil || r.current == nil || w.Code != r.current.Code {
		r.since = now
	}
	r.current = w
	switch {
	case w == nil && r.stated != nil:
		r.log.Info("the wait is over", zap.String("code", string(r.stated.Code)))
		r.stated = nil
	case w == nil || now-r.since < minStatedWait:
	case r.stated == nil || r.stated.Code != w.Code || r.stated.Needed != w.Needed || !slices.Equal(r.stated.Clients, w.Clients):
		level := zap.WarnLevel
		r.stated = describe(*w)
		if w.Code == replica.WaitForStart || len(w.Clients) == 0 {
			level = zap.InfoLevel
		}
		r.log.Log(level, r.stated.String(), zap.String("code", string(w.Code)))
	}
	return r.stated
}

// countMissingClients returns how many more clients must join before the run can start.
func countMissingClients(p replica.Progress) int {
	if w := cmp.Or(p.Wait, new(replica.Wait)); w.Code == replica.WaitForStart {
		return w.Needed
	}
	return 0
}
