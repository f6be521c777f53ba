package coordinator

import (
	"go.uber.org/zap"

	"weir/internal/roster"
	"weir/ledger"
)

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
		l.sessions.departedClients = append(l.sessions.departedClients, clientLastSeen{client: client, windowCount: l.n.state.Ledger.Mark()})
		l.n.log.Error("excluding a client whose updates keep exceeding aggregate.max_norm; restart its worker to readmit it",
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
