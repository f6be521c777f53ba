package ledger

// Resume replaces the stop conditions at time now. A run that has stopped continues with what the
// stop has prevented: it cancels rounds that are too old and fills the free slots. Rounds that were
// in progress at the stop are still awaited. The decision is valid until the next call.
func (l *Ledger) Resume(stop Bounds, now int64) *Decision {
	l.decision = Decision{Assign: l.decision.Assign[:0], Cancel: l.decision.Cancel[:0]}
	stopped := l.stopped != ""
	l.config.Stop, l.stopped = stop, ""
	if stopped && l.started {
		l.cancel(&l.decision)
		if !l.underway() {
			l.assign(&l.decision, now)
		}
	}
	return &l.decision
}
