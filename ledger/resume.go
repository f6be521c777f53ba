package ledger

// Resume replaces the stop conditions at time now. A stopped run then performs the steps that the
// stop prevented: it cancels stale rounds and fills the free concurrency slots. Rounds that were in
// progress at the stop are still awaited. The decision is valid until the next call.
func (l *Ledger) Resume(stop Bounds, now int64) *Decision {
	l.decision = Decision{Assign: l.decision.Assign[:0], Cancel: l.decision.Cancel[:0]}
	stopped := l.stopReason != ""
	l.config.Stop, l.stopReason = stop, ""
	if stopped && l.started {
		l.cancelStaleRounds(&l.decision)
		if !l.isRoundOpen() {
			l.assignRounds(&l.decision, now)
		}
	}
	return &l.decision
}
