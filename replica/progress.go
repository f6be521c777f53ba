package replica

import (
	"cmp"
	"fmt"
	"slices"

	"weir/internal/semantics"
	"weir/ledger"
	"weir/protocol"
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

	IsEvaluated       bool // the evaluation of the newest version is in the log, or on its way there
	HasEvaluator      bool // somebody can evaluate, or may still reconnect
	HasFinalDownloads bool // a worker's script still lacks the final model
}

func (f *Facts) isConnected(client uint32) bool { return f.IsConnected != nil && f.IsConnected(client) }

// DecideProgress decides whether a run advances, waits or ends. It takes constant time while rounds
// are in progress and no worker is missing.
func (r *Run[T]) DecideProgress(f Facts) Progress {
	l := r.Ledger
	switch {
	case l.Stopped() != "":
		return r.decideEnding(&f)
	case f.Failure != "":
		return newStop(f.Failure)
	case !l.Started():
		return Progress{Wait: r.findStartWait(&f)}
	}
	if w := cmp.Or(r.findRestartWait(&f), r.findWorkerWait(&f)); w != nil || l.Sealed() {
		return Progress{Wait: w}
	}
	if !l.HasOpenRounds() {
		return r.decideWithoutRounds(&f)
	}
	if heard, needed := l.WarmUp(); heard < needed && l.Version() > 0 {
		return Progress{Wait: &Wait{Code: WaitForWarmUp, Needed: needed - heard}}
	}
	return Progress{}
}

func newStop(why string) Progress { return Progress{Due: ledger.Command{Kind: ledger.Stop, Why: why}} }

// NeedsFinalEvaluation reports whether a stopped run has yet to evaluate its model. A finished run
// has written its rows, so a later leader cannot see that evaluation.
func (s *State[T]) NeedsFinalEvaluation(isEvaluated bool) bool {
	return !s.Finished && s.lacksFinalEvaluation(isEvaluated)
}

func (r *Run[T]) lacksFinalEvaluation(isEvaluated bool) bool {
	return r.Ledger.Stopped() != "" && r.Problem != nil && !isEvaluated
}

func (r *Run[T]) decideEnding(f *Facts) Progress {
	if r.lacksFinalEvaluation(f.IsEvaluated) {
		if w := r.findRestartWait(f); w != nil || f.HasEvaluator {
			return Progress{Wait: cmp.Or(w, &Wait{Code: WaitForEvaluation})}
		}
	}
	if f.HasFinalDownloads {
		return Progress{Wait: &Wait{Code: WaitForDownloads}}
	}
	return Progress{CanFinish: true}
}

func (r *Run[T]) findStartWait(f *Facts) *Wait {
	k := &r.config.Clients
	var missing []uint32
	for id := range uint32(k.Count) {
		if !f.isConnected(id) && !r.Ledger.Standing(id).Present {
			missing = append(missing, id)
		}
	}
	if needed := cmp.Or(k.Minimum, k.Count) - (k.Count - len(missing)); needed > 0 {
		return &Wait{Code: WaitForStart, Clients: missing, Needed: needed}
	}
	return nil
}

// findRestartWait waits for the clients that were there when the run was interrupted.
func (r *Run[T]) findRestartWait(f *Facts) *Wait {
	if !f.IsRestarting {
		return nil
	}
	lastVersionTime := 0.0
	if row := r.Journal.Newest(); row != nil {
		lastVersionTime = row.Time
	}
	var awaited []uint32
	for id := range uint32(r.Ledger.Clients()) {
		standing := r.FindStanding(id)
		at, wasStopped := r.Journal.Standings.StoppedAt[id]
		wasStopped = wasStopped && lastVersionTime < toSeconds(at+protocol.RestartTimeout)
		if standing == Present || standing == Absent && wasStopped || standing == Finished && r.config.Evaluate.By == "clients" {
			awaited = append(awaited, id)
		}
	}
	return r.newWait(WaitForRestart, awaited, f)
}

// findWorkerWait returns the wait for a particular worker.
func (r *Run[T]) findWorkerWait(f *Facts) *Wait {
	awaitsEvaluation := len(f.Held) > 0 && r.config.Evaluate.By == "clients" && len(r.config.Clients.Durations) > 0 && r.Journal.Awaits()
	if awaitsEvaluation || slices.ContainsFunc(f.Held, func(id uint32) bool { return r.Ledger.Standing(id).Awaited }) {
		return r.newWait(WaitForWorker, f.Held, f)
	}
	if id, isDue := r.FindDueArrival(); isDue && f.IsConnected != nil && len(r.config.Clients.Durations) > 0 {
		return r.newWait(WaitForArrival, []uint32{id}, f)
	}
	if len(f.Overdue) > 0 {
		return &Wait{Code: WaitForRound, Clients: f.Overdue}
	}
	return nil
}

// newWait returns the wait for those of the clients and their groups that are not connected, or nil if all are.
func (r *Run[T]) newWait(code WaitCode, clients []uint32, f *Facts) *Wait {
	missing := slices.Clone(clients)
	for id, m := range r.Journal.GroupMembers {
		if slices.Contains(clients, m.Group) {
			missing = append(missing, id)
		}
	}
	if missing = slices.DeleteFunc(missing, f.isConnected); len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return &Wait{Code: code, Clients: missing}
}

// decideWithoutRounds decides on a run in which no client trains. A present client is then in a window
// that is not full, or it rests.
func (r *Run[T]) decideWithoutRounds(f *Facts) Progress {
	l, clients := r.Ledger, r.groupByStanding(f)
	hasPresent, hasFinished, mayReturn := len(clients[Present]) > 0, len(clients[Finished]) > 0, clients[Absent]
	if !hasFinished { // finished scripts do not wait for a site that has never joined
		mayReturn = append(mayReturn, clients[Expected]...)
	}
	if l.AwaitsSelection() && hasPresent || l.WillCommitByTime() && (hasPresent || !hasFinished || len(mayReturn) > 0) {
		return Progress{}
	}
	if len(mayReturn) > 0 {
		return Progress{Wait: r.newWait(r.findObstacle(hasPresent), mayReturn, f)}
	}
	_, hasBudgets := r.config.Privacy.Sample()
	isCorrected := semantics.Has(l.Rules(), semantics.LoggedStandings)
	switch {
	case hasFinished && hasBudgets && hasPresent && l.CanAdvanceByTime():
		return Progress{Wait: &Wait{Code: WaitForStopTime}}
	case hasFinished && hasBudgets:
		return newStop(ledger.StoppedByBudget)
	case (hasFinished || isCorrected) && l.Gathered() > 0 && !r.config.Privacy.Enabled():
		return Progress{Due: ledger.Command{Kind: ledger.Flush, Seq: l.Version() + 1}}
	case hasFinished:
		return newStop(ledger.StoppedByScripts)
	case isCorrected && len(clients[Excluded]) > 0:
		return newStop(r.explainExclusions(clients[Excluded], hasPresent))
	case isCorrected && hasPresent:
		return newStop(ledger.StoppedByClients)
	}
	return Progress{Wait: &Wait{Code: WaitForAnyClient, Clients: append(clients[Excluded], clients[Retired]...)}}
}

func (r *Run[T]) groupByStanding(f *Facts) map[Standing][]uint32 {
	clients := map[Standing][]uint32{}
	for id := range uint32(r.Ledger.Clients()) {
		standing := r.FindStanding(id)
		if f.Report != nil && standing != Present && standing != Finished {
			standing = cmp.Or(f.Report(id), standing)
		}
		if r.isMember(id) {
			clients[standing] = append(clients[standing], id)
		}
	}
	return clients
}

// findObstacle returns what keeps the present clients from making a version.
func (r *Run[T]) findObstacle(hasPresent bool) WaitCode {
	switch {
	case !hasPresent:
		return WaitForAbsent
	case r.Ledger.ClientsNeededForSeparation() > 0:
		return WaitForSeparation
	case r.Ledger.IsSelectionStalled():
		return WaitForSelection
	}
	return WaitForBuffer
}

// explainExclusions returns the stop reason of a run that cannot go on without its excluded clients.
func (r *Run[T]) explainExclusions(excluded []uint32, hasPresent bool) string {
	why := cmp.Or(r.Journal.Failed[excluded[0]].Why, "its updates exceed aggregate.max_norm")
	if len(excluded) == r.CountClients() && why == notFiniteFailure {
		return "diverged"
	}
	return Failure(fmt.Sprintf("%s without the excluded %s; client %d: %s",
		r.describeObstacle(r.findObstacle(hasPresent)), listClients(excluded), excluded[0], why))
}
