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

// ResumeAfterFailure is Resume for a run that the error of a program has stopped.
func (l *Ledger) ResumeAfterFailure(stop Bounds, now int64) *Decision {
	l.decision = Decision{Assign: l.decision.Assign[:0], Cancel: l.decision.Cancel[:0]}
	// No snapshot has the seal. A window that is not full is sealed again by its Tick or Flush.
	l.config.Stop, l.stopReason, l.sealState = stop, "", unsealed
	if !l.started || l.isWindowFull() && l.trySealWindow(sealedWhenFull, now) {
		return &l.decision
	}
	if l.synchronous && len(l.windowUpdates) == 0 { // the clients that have failed join the open round again
		l.windowOpenTime = now
	}
	l.cancelStaleRounds(&l.decision)
	if !l.synchronous || len(l.windowUpdates) == 0 {
		l.assignRounds(&l.decision, now)
	}
	return &l.decision
}

// ReplaceStopReason changes why a stopped run has stopped.
func (l *Ledger) ReplaceStopReason(why string) *Decision {
	l.stopReason, l.decision = why, Decision{Stopped: why}
	return &l.decision
}
