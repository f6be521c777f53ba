package coordinator

import (
	"time"

	"weir/internal/busytime"
	"weir/ledger"
	"weir/protocol"
)

// waitTracker completes the waits of each round for the record. The runners of the user's functions
// write the two logs, and only the leader loop uses the rest.
type waitTracker struct {
	combining, selecting busytime.Log

	lastCommitAt          time.Time
	functionNanosByClient map[uint32]int64 // for each client's newest assignment
}

// recordDecision notes how long the functions have delayed a decision's assignments since the newest
// version. The decision was applied latency nanoseconds after its timestamp. A slow selection delays that
// timestamp, and a slow aggregation also the application.
func (w *waitTracker) recordDecision(d *ledger.Decision, appliedAt time.Time, latency int64) {
	decidedAt := appliedAt.Add(-time.Duration(latency))
	if d.Commit != nil || w.lastCommitAt.IsZero() {
		w.lastCommitAt = decidedAt
	}
	delay := w.combining.MeasureOverlap(w.lastCommitAt, appliedAt) + w.selecting.MeasureOverlap(w.lastCommitAt, decidedAt)
	if w.functionNanosByClient == nil {
		if delay == 0 {
			return
		}
		w.functionNanosByClient = map[uint32]int64{}
	}
	for _, a := range d.Assign {
		w.functionNanosByClient[a.Client] = int64(delay)
	}
}

// collectWaits returns the waits to log with a client's report.
func (w *waitTracker) collectWaits(client uint32, r *protocol.Report) protocol.Waits {
	return protocol.Waits{Process: r.ProcessWait, Evaluation: r.EvaluationWait, Function: w.functionNanosByClient[client]}
}
