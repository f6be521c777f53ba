package coordinator

import (
	"cmp"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"weir/internal/ending"
	"weir/internal/roster"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// nonFiniteReason is the failure reason for a round that produced NaN or Inf without a trainer
// error.
const nonFiniteReason = "its loss or update was NaN or infinite"

// failureTracker applies the roster's decisions on the leader.
type failureTracker struct {
	roster.Roster
	excludedProcesses map[uint32]string // by client that was excluded for oversized updates: its worker process
	stopReason        string            // why the run must stop; empty if it can continue
	stopProposed      bool              // the Stop command has been proposed
}

// recordRoundResult records whether a client's round failed, and schedules a stop if all clients
// keep failing. A single worker cannot trigger the stop: every worker that still hosts clients must
// have a failing client.
func (l *leader[T]) recordRoundResult(c *ledger.Command) {
	failed := roundFailureReason(c) != ""
	l.failures.Note(c.Client, failed)
	if failed && l.groups != nil {
		l.groups.stopIfAllGroupsFail(c)
		return
	}
	if !failed || l.failures.stopProposed || !l.failures.Hopeless(l.n.state.CountClients()) {
		return
	}
	for _, w := range l.sessions.workers {
		if len(w.clients) > 0 && !slices.ContainsFunc(w.clients, func(id uint32) bool { return l.failures.Row[id] > 0 }) {
			return
		}
	}
	l.failures.stopReason = ending.Diverged
	if c.Why != "" {
		l.failures.stopReason = replica.Failure(fmt.Sprintf("every client fails; client %d, round %d: %s", c.Client, c.Seq, c.Why))
	}
}

// roundFailureReason returns why a client's round failed, or "" if it succeeded.
func roundFailureReason(c *ledger.Command) string {
	if c.Fault != ledger.NotFinite {
		return ""
	}
	return cmp.Or(c.Why, nonFiniteReason)
}

// checkOversizedLocked raises an alarm for a client whose updates keep exceeding the norm bound,
// and removes the client once the roster excludes it.
func (l *leader[T]) checkOversizedLocked(client uint32, why ledger.Reason) {
	host := l.sessions.clientHosts.get(client)
	if host == nil && why == ledger.TooLarge { // there is no process to exclude
		return
	}
	change := l.failures.RecordDecision(client, why, l.n.state.Ledger.Clients())
	switch refused := l.failures.Oversized[client].Refused; change {
	case roster.Unchanged:
	case roster.Forgiven:
		l.n.alarms.SetOversizedAlarm(client, "", 0, false)
	case roster.Suspected:
		l.n.alarms.SetOversizedAlarm(client, host.name, refused, false)
	case roster.Excluded:
		l.n.alarms.SetOversizedAlarm(client, host.name, refused, true)
		l.failures.excludedProcesses[client] = host.process
		l.sessions.scheduleDeparture(clientLastSeen{client, l.n.state.Ledger.Mark(), ledger.LeftExcluded + host.process})
		l.n.log.Error("excluding a client whose updates keep being too large; restart its worker to readmit it",
			zap.Uint32("client", client), zap.String("worker", host.name), zap.Int("refused", refused))
	}
}

// tryReadmit reports whether a client may rejoin the run. An excluded client may rejoin only from a
// new worker process, which also clears its record.
func (f *failureTracker) tryReadmit(client uint32, process string) (admitted, forgiven bool) {
	excluded, isExcluded := f.excludedProcesses[client]
	if !isExcluded || excluded == process {
		return !isExcluded, false
	}
	delete(f.excludedProcesses, client)
	f.Readmit(client)
	return true, true
}

// restoreExclusionsLocked takes over the exclusions for oversized updates that earlier leaders have logged.
func (l *leader[T]) restoreExclusionsLocked(s *replica.State[T]) {
	for client, process := range s.Journal.Standings.Excluded {
		if process != "" {
			l.failures.excludedProcesses[client] = process
			l.failures.RestoreExclusion(client)
		}
	}
}

// recordWithdrawalsLocked notes which of a worker's clients train no more, and has the log record why.
func (l *leader[T]) recordWithdrawalsLocked(s *replica.State[T], w *workerSession, h *protocol.Hello) {
	withdraw := func(clients []uint32, standing replica.Standing, why string) {
		for _, id := range clients {
			if folder := l.n.cfg.Keys; !h.Covers(id) || folder != nil && !folder.Users.HostsClient(h.Worker, id) || !s.Ledger.Known(id) ||
				l.sessions.clientHosts.get(id) != nil || l.sessions.withdrawals[id] == (withdrawal{w, standing, why}) {
				continue
			}
			group := s.FindContributor(id) // which cannot continue without a member
			l.sessions.withdrawals[id] = withdrawal{w, standing, why}
			w.hasFinishedClients = w.hasFinishedClients || standing == replica.Finished
			if logged := s.FindStanding(group); logged == replica.Present || logged == replica.Absent {
				l.sessions.scheduleDeparture(clientLastSeen{group, w.windowCountAtHeartbeat, why})
			}
		}
	}
	withdraw(h.Exhausted, replica.Finished, ledger.LeftExhausted)
	withdraw(h.Excluded, replica.Excluded, ledger.LeftExcluded)
}
