package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"weir/internal/roster"
	"weir/ledger"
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

	hasExhaustedClients bool   // a worker has reported any
	flushedVersion      uint64 // the version for which the newest Flush command was proposed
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
	if !failed || l.failures.stopProposed || !l.failures.Hopeless(l.n.cfg.Run.Clients.Count) {
		return
	}
	for _, w := range l.sessions.workers {
		if len(w.clients) > 0 && !slices.ContainsFunc(w.clients, func(id uint32) bool { return l.failures.Row[id] > 0 }) {
			return
		}
	}
	l.failures.stopReason = "diverged"
	if c.Why != "" {
		l.failures.stopReason = replica.Failure(fmt.Sprintf("every client fails; client %d, round %d: %s", c.Client, c.Seq, c.Why))
	}
}

// stopIfAllClientsFail proposes a Stop command if recordRoundResult has found that all clients keep
// failing.
func (l *leader[T]) stopIfAllClientsFail(ctx context.Context) error {
	why := l.failures.stopReason
	if l.failures.stopReason = ""; why == "" {
		return nil
	}
	l.failures.stopProposed = true
	return l.proposeCommand(ctx, ledger.Command{Kind: ledger.Stop, Time: l.nextTimestamp(), Why: why})
}

// roundFailureReason returns why a client's round failed, or "" if it succeeded.
func roundFailureReason(c *ledger.Command) string {
	if c.Fault != ledger.NotFinite {
		return ""
	}
	return cmp.Or(c.Why, nonFiniteReason)
}
