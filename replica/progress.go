package replica

import (
	"cmp"
	"fmt"
	"slices"

	"weir/config/advice"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/ledger"
	"weir/protocol"
	"weir/vec"
)

// Progress says what becomes of a run. The zero value means that it advances, or is over.
type Progress struct {
	Wait      *Wait          // the run stands still
	Due       ledger.Command // a Flush or a Stop for the caller to timestamp and apply; the Kind is 0 otherwise
	CanFinish bool           // the run has stopped, and the Finish entry is due
}

// Facts is what only the driver of a run knows: the simulator, or the leader of a cluster.
type Facts struct {
	// Report returns the standing of an absent client if the log lacks it, and otherwise "". It may be nil.
	Report  func(client uint32) Standing
	Failure string // the stop reason of a run whose program has failed

	// A simulation leaves the remaining fields zero.
	IsConnected  func(client uint32) bool
	Held         []uint32 // present clients without a worker, whose rounds the leader keeps open
	Overdue      []uint32 // clients whose rounds take far longer than usual, while others wait
	IsRestarting bool     // all workers were away, and the time for their return has not passed

	// These list clients whose scripts call weir.prepare.
	RestartingScripts, ScriptsWithoutCrash []uint32

	IsEvaluated       bool // the evaluation of the newest version is in the log, or on its way there
	HasEvaluator      bool // somebody can evaluate, or may still reconnect
	HasFinalDownloads bool // a worker's script still lacks the final model
}

func (f *Facts) isConnected(client uint32) bool { return f.IsConnected != nil && f.IsConnected(client) }

// DecideProgress decides whether a run advances, waits or ends. It takes constant time while rounds
// are in progress and no worker is missing.
func (r *Run[T]) DecideProgress(f Facts) Progress {
	return (&progressDecision[T]{r, f}).decideProgress()
}

// progressDecision is one decision on a run. It only reads the run.
type progressDecision[T vec.Float] struct {
	run   *Run[T]
	facts Facts
}

func (d *progressDecision[T]) decideProgress() Progress {
	l := d.run.Ledger
	switch sameBatches := d.run.FindSameBatchesFailure(); {
	case l.Stopped() != "":
		return d.decideEnding()
	case sameBatches != "":
		return newStop(Failure(sameBatches))
	case d.facts.Failure != "":
		return newStop(d.facts.Failure)
	case !l.Started():
		return Progress{Wait: d.findStartWait()}
	}
	if d.run.config.Problem.IsDDP() {
		if why := (ddpTimeline[T]{d.run}).findFailure(d.facts.Held); why != "" {
			return newStop(why)
		}
	}
	if w := cmp.Or(d.findRestartWait(), d.findWorkerWait()); w != nil || l.Sealed() {
		return Progress{Wait: w}
	}
	if !l.HasOpenRounds() {
		return d.decideWithoutRounds()
	}
	if d.awaitsOnlyRestarts() {
		return newFlush(l)
	}
	if heard, needed := l.WarmUp(); heard < needed && l.Version() > 0 {
		return Progress{Wait: &Wait{Code: WaitForWarmUp, Needed: needed - heard}}
	}
	return Progress{}
}

func newStop(why string) Progress { return Progress{Due: ledger.Command{Kind: ledger.Stop, Why: why}} }

func newFlush(l *ledger.Ledger) Progress {
	return Progress{Due: ledger.Command{Kind: ledger.Flush, Seq: l.Version() + 1}}
}

// awaitsOnlyRestarts reports whether an asynchronous round should close without its restarting scripts. They may miss a validation
// then. So it needs a script that has never crashed, whose files can be delivered in place of theirs.
func (d *progressDecision[T]) awaitsOnlyRestarts() bool {
	if len(d.facts.RestartingScripts) == 0 || !d.run.config.Problem.IsAsynchronous() {
		return false
	}
	l, restarting := d.run.Ledger, 0
	for _, client := range d.facts.RestartingScripts {
		if l.Standing(client).Awaited {
			restarting++
		}
	}
	hasSent := func(client uint32) bool { return l.Standing(client).Waiting }
	return restarting == l.CountOpenRounds() && slices.ContainsFunc(d.facts.ScriptsWithoutCrash, hasSent)
}

// NeedsFinalEvaluation reports whether a stopped run has yet to evaluate its model. A finished run
// has written its rows, so a later leader cannot see that evaluation.
func (s *State[T]) NeedsFinalEvaluation(isEvaluated bool) bool {
	return !s.Finished && s.lacksFinalEvaluation(isEvaluated)
}

func (r *Run[T]) lacksFinalEvaluation(isEvaluated bool) bool {
	return r.Ledger.Stopped() != "" && r.Problem != nil && !isEvaluated
}

func (d *progressDecision[T]) decideEnding() Progress {
	if d.run.lacksFinalEvaluation(d.facts.IsEvaluated) {
		if w := d.findRestartWait(); w != nil || d.facts.HasEvaluator {
			return Progress{Wait: cmp.Or(w, &Wait{Code: WaitForEvaluation})}
		}
	}
	if d.facts.HasFinalDownloads {
		return Progress{Wait: &Wait{Code: WaitForDownloads}}
	}
	return Progress{CanFinish: true}
}

func (d *progressDecision[T]) findStartWait() *Wait {
	k := &d.run.config.Clients
	var missing []uint32
	for id := range uint32(k.Count) {
		if !d.facts.isConnected(id) && !d.run.Ledger.Standing(id).Present {
			missing = append(missing, id)
		}
	}
	if needed := cmp.Or(k.Minimum, k.Count) - (k.Count - len(missing)); needed > 0 {
		return &Wait{Code: WaitForStart, Clients: missing, Needed: needed}
	}
	return nil
}

// findRestartWait waits for the clients that were there when the run was interrupted.
func (d *progressDecision[T]) findRestartWait() *Wait {
	if !d.facts.IsRestarting {
		return nil
	}
	lastVersionTime := 0.0
	if row := d.run.Journal.Newest(); row != nil {
		lastVersionTime = row.Time
	}
	var awaited []uint32
	for id := range uint32(d.run.Ledger.Clients()) {
		standing := d.run.FindStanding(id)
		at, wasStopped := d.run.Journal.Standings.StoppedAt[id]
		wasStopped = wasStopped && lastVersionTime < toSeconds(at+protocol.RestartTimeout)
		isRestarting := standing == Absent && wasStopped
		stillEvaluates := standing == Finished && d.run.config.Evaluate.By == "clients"
		if standing == Present || isRestarting || stillEvaluates {
			awaited = append(awaited, id)
		}
	}
	return d.newWait(WaitForRestart, awaited)
}

// findWorkerWait returns the wait for a particular worker.
func (d *progressDecision[T]) findWorkerWait() *Wait {
	hasDurations := len(d.run.config.Clients.Durations) > 0
	awaitsEvaluation := len(d.facts.Held) > 0 && d.run.config.Evaluate.By == "clients" && hasDurations && d.run.Journal.Awaits()
	if awaitsEvaluation || slices.ContainsFunc(d.facts.Held, func(id uint32) bool { return d.run.Ledger.Standing(id).Awaited }) {
		return d.newWait(WaitForWorker, d.facts.Held)
	}
	if id, isDue := d.run.FindDueArrival(); isDue && d.facts.IsConnected != nil && hasDurations {
		return d.newWait(WaitForArrival, []uint32{id})
	}
	if len(d.facts.Overdue) > 0 {
		return &Wait{Code: WaitForRound, Clients: d.facts.Overdue}
	}
	return nil
}

// newWait returns the wait for those of the clients and their groups that are not connected, or nil if all are.
func (d *progressDecision[T]) newWait(code WaitCode, clients []uint32) *Wait {
	missing := slices.Clone(clients)
	for id, m := range d.run.Journal.GroupMembers {
		if slices.Contains(clients, m.Group) {
			missing = append(missing, id)
		}
	}
	if missing = slices.DeleteFunc(missing, d.facts.isConnected); len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return &Wait{Code: code, Clients: missing}
}

// decideWithoutRounds decides on a run in which no client trains. A present client is then in a window
// that is not full, or it rests.
func (d *progressDecision[T]) decideWithoutRounds() Progress {
	l, clients := d.run.Ledger, d.groupByStanding()
	hasPresent, hasFinished, mayReturn := len(clients[Present]) > 0, len(clients[Finished]) > 0, clients[Absent]
	if !hasFinished { // finished scripts do not wait for a site that has never joined
		mayReturn = append(mayReturn, clients[Expected]...)
	}
	haveAllFinished := hasFinished && !hasPresent && len(mayReturn) == 0
	if l.AwaitsSelection() && hasPresent || l.WillCommitByTime() && !haveAllFinished {
		return Progress{}
	}
	if len(mayReturn) > 0 {
		return Progress{Wait: d.newWait(d.findObstacle(hasPresent), mayReturn)}
	}
	_, hasBudgets := d.run.config.Privacy.Sample()
	switch {
	case hasFinished && hasBudgets && hasPresent && l.CanAdvanceByTime():
		return Progress{Wait: &Wait{Code: WaitForStopTime}}
	case hasFinished && hasBudgets:
		return newStop(ledger.StoppedByBudget)
	case l.Gathered() > 0 && !d.run.config.Privacy.Enabled():
		return newFlush(l)
	case hasFinished:
		return newStop(ledger.StoppedByScripts)
	case len(clients[Excluded]) > 0:
		return newStop(d.explainExclusions(clients[Excluded], hasPresent))
	case hasPresent:
		return newStop(ledger.StoppedByClients)
	}
	return Progress{Wait: &Wait{Code: WaitForAnyClient, Clients: append(clients[Excluded], clients[Retired]...)}}
}

func (d *progressDecision[T]) groupByStanding() map[Standing][]uint32 {
	clients := map[Standing][]uint32{}
	for id := range uint32(d.run.Ledger.Clients()) {
		standing := d.run.FindStanding(id)
		if d.facts.Report != nil && standing != Present && standing != Finished {
			standing = cmp.Or(d.facts.Report(id), standing)
		}
		if d.run.isMember(id) {
			clients[standing] = append(clients[standing], id)
		}
	}
	return clients
}

// findObstacle returns what keeps the present clients from making a version.
func (d *progressDecision[T]) findObstacle(hasPresent bool) WaitCode {
	switch {
	case !hasPresent:
		return WaitForAbsent
	case d.run.Ledger.ClientsNeededForSeparation() > 0:
		return WaitForSeparation
	case d.run.Ledger.IsSelectionStalled():
		return WaitForSelection
	}
	return WaitForBuffer
}

// explainExclusions returns the stop reason of a run that cannot go on without its excluded clients.
func (d *progressDecision[T]) explainExclusions(excluded []uint32, hasPresent bool) string {
	why := cmp.Or(d.run.Journal.Failed[excluded[0]].Why, "its updates are too large; "+advice.NameSizeRemedy(d.run.config))
	if len(excluded) == d.run.CountClients() && why == notFiniteFailure {
		return ending.Diverged
	}
	return Failure(fmt.Sprintf("%s without the excluded %s; client %d: %s",
		describeObstacle(&d.run.config, d.findObstacle(hasPresent)), finding.ListClients(excluded), excluded[0], why))
}
