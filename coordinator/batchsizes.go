package coordinator

import "weir/ledger"

// batchSizes predicts how many updates can share a sum: how many are admitted in a row before a client
// or a version depends on one of them.
type batchSizes struct {
	current      int // updates since the last decision that somebody waited for
	maxInWindow  int
	maxPrevious  int // maxInWindow at the last commit
	hasCommitted bool
}

// recordDecision counts an applied decision.
func (b *batchSizes) recordDecision(d *ledger.Decision, isAdmission bool) {
	if isAdmission && d.Verdict == ledger.Admitted {
		b.current++
	}
	if b.maxInWindow = max(b.maxInWindow, b.current); isAwaited(d) {
		b.current = 0
	}
	if d.Commit != nil {
		*b = batchSizes{maxPrevious: b.maxInWindow, hasCommitted: true}
	}
}

// predictSize returns the largest batch of the previous window, or the window's expected number of
// updates if this leader has seen no commit and no sign of smaller batches.
func (b *batchSizes) predictSize(window int) int {
	switch {
	case b.hasCommitted:
		return b.maxPrevious
	case b.maxInWindow > b.current:
		return b.maxInWindow
	}
	return window
}

// isAwaited reports whether a client, or the run, waits for a decision to be in the log.
func isAwaited(d *ledger.Decision) bool {
	return d.Commit != nil || d.Stopped != "" || len(d.Assign) > 0 || len(d.Cancel) > 0
}
