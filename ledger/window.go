package ledger

import (
	"cmp"
	"slices"

	"weir/aggregate"
	"weir/internal/ending"
	"weir/staleness"
)

// setCommitPeriod sets the policy's time between commits, if it has one.
func (l *Ledger) setCommitPeriod(period int64) {
	l.commitPeriod, l.policy = period, l.config.Aggregate.Policy
	if t, timed := l.policy.(aggregate.Timed); timed {
		l.policy = t.Every(period)
	}
	l.weigher = aggregate.NewWeigher(l.config.Aggregate.Weights, l.policy)
}

// hasTimedPolicy reports whether the policy commits at fixed intervals.
func (l *Ledger) hasTimedPolicy() bool {
	_, timed := l.config.Aggregate.Policy.(aggregate.Timed)
	return timed
}

// start opens the first window. With aggregate.window set to median, the commit period is the
// median of the declared cycle times.
func (l *Ledger) start(now int64) {
	if l.started {
		return
	}
	l.started, l.windowOpenTime = true, now
	switch {
	case !l.hasTimedPolicy() || l.commitPeriod > 0 || l.autoWindow != nil:
	case len(l.population().Cycles) > 0:
		l.setCommitPeriod(l.medianCycleTime(now))
	default:
		l.nextPeriodEstimateWindow = 1
	}
}

// reestimateCommitPeriod measures the commit period (aggregate.window: median) when cycle times
// become known only during the run. Workers cannot declare them in advance: a trial round on an
// idle machine, without transfers, is far too fast, and with unbiased weights too short a period
// makes the model diverge. The period is estimated after the first window, and whenever the window
// count has doubled. After a change by more than a factor of 2 it is estimated again two windows
// later, because all clients may have stalled briefly.
func (l *Ledger) reestimateCommitPeriod(now int64) {
	if l.nextPeriodEstimateWindow == 0 || l.windowCount < l.nextPeriodEstimateWindow {
		return
	}
	last, period := l.commitPeriod, max(1, l.medianCycleTime(now))
	if last > 0 { // participation must be counted in windows of the new length
		l.rescaleWindowCounts(last, period)
	}
	l.setCommitPeriod(period)
	l.populationChanged = true
	l.nextPeriodEstimateWindow = l.windowCount + 2
	if last/2 <= period && period/2 <= last {
		l.nextPeriodEstimateWindow = max(l.nextPeriodEstimateWindow, 2*l.windowCount)
	}
}

// medianCycleTime returns the median of the known cycle times, in nanoseconds. A client that is
// still in its first round counts with the time elapsed so far.
func (l *Ledger) medianCycleTime(now int64) int64 {
	var known []int64
	for i := range l.clients {
		k := &l.clients[i]
		cycle := cmp.Or(k.declaredCycleTime, k.measuredCycleTime)
		if cycle == 0 && k.phase == training {
			cycle = now - l.inFlightRounds[k.inFlightRoundIndex].assignTime
		}
		if cycle > 0 {
			known = append(known, cycle)
		}
	}
	return findMedian(known)
}

// findMedian sorts times and returns their median, or 0 if there are none.
func findMedian(times []int64) int64 {
	n := len(times)
	if n == 0 {
		return 0
	}
	slices.Sort(times)
	return times[(n-1)/2] + (times[n/2]-times[(n-1)/2])/2
}

// isRoundOpen reports whether a synchronous round is in progress, during which no further client is
// selected.
func (l *Ledger) isRoundOpen() bool {
	return l.synchronous && (l.activeClientCount > 0 || len(l.windowUpdates) > 0)
}

// startGraceOnQuorum starts the open round's grace period once a quorum of its clients has
// answered. Clients that have left are not counted.
func (l *Ledger) startGraceOnQuorum(now int64) {
	if l.quorum == 0 || l.graceDeadline != aggregate.Never || len(l.windowUpdates) == 0 {
		return
	}
	// Division is correctly rounded, so 55 of 100 clients meet a quorum of exactly 0.55.
	answered := len(l.windowUpdates) - l.carriedOverUpdateCount
	if float64(answered)/float64(answered+l.activeClientCount) >= l.quorum {
		l.graceDeadline = now + l.gracePeriod
	}
}

// windowDeadline returns the time at which the open window closes, or aggregate.Never.
func (l *Ledger) windowDeadline() int64 {
	if l.autoWindow != nil {
		return l.autoWindow.deadline
	}
	return min(l.policy.Due(l.windowOpenTime), l.graceDeadline)
}

// tick closes the window if its deadline has passed. An empty window produces no version, but
// counts as elapsed. An empty synchronous round stays open.
func (l *Ledger) tick(d *Decision, now int64) {
	if l.started && l.windowDeadline() <= now {
		if len(l.windowUpdates) > 0 && l.trySealWindow(sealedAtDeadline, now) {
			return
		}
		if len(l.windowUpdates) > 0 || !l.synchronous {
			l.windowCount++
		}
		if len(l.windowUpdates) > 0 {
			l.commitWindow(d, now)
		} else {
			l.windowOpenTime = now
		}
		l.reestimateCommitPeriod(now)
	}
	if l.config.Stop.Time > 0 && now >= l.config.Stop.Time {
		l.stop(d, ending.Time)
	}
}

// flushWindow commits a window that the remaining clients cannot fill.
func (l *Ledger) flushWindow(d *Decision, c Command) {
	if c.Seq == l.version+1 && len(l.windowUpdates) > 0 && !l.trySealWindow(sealedWhenFull, c.Time) {
		l.windowCount++
		l.commitWindow(d, c.Time)
		l.cancelScriptRounds(d)
	}
}

// commitWindow commits the open window and opens the next.
func (l *Ledger) commitWindow(d *Decision, now int64) {
	intervention := l.guardWindow()
	l.version++
	l.lastCommit = l.buildCommit(now)
	if l.lastCommit.Guard = intervention; intervention.RestoresGood || intervention.Outliers != nil {
		l.lastCommit.Scale = 0
	}
	if l.HasExploded() {
		l.stop(d, ending.Diverged)
	}
	l.rotateRestingClients()
	for _, e := range l.windowUpdates {
		k := &l.clients[e.Client]
		k.committedUpdates++
		k.committedWeight += l.lastCommit.Weight(e)
		if l.allowsForOvershoot() {
			norm := l.updateNorms.Clamp(l.config.Aggregate.MaxNorm, e.Norm)
			l.overshoot.RecordUpdate(e.Client, l.version-1-e.Staleness, l.version, l.lastCommit.Weight(e), norm)
		}
		switch k.phase {
		case awaitingCommit:
			l.markIdle(e.Client, k)
		case absentWithUpdate:
			k.phase = absent
		}
	}
	l.verdictCounts.Committed += uint64(len(l.windowUpdates))
	l.advancePacer()
	l.refreshWeigher(len(l.windowUpdates))
	for _, id := range l.roundClients {
		if k := &l.clients[id]; k.phase == training {
			k.phase = straggling
			l.activeClientCount--
		}
	}
	l.roundClients = l.roundClients[:0]
	d.Commit = &l.lastCommit
	l.windowUpdates, l.spareUpdates = l.spareUpdates[:0], l.windowUpdates
	l.weightNormaliser, l.undiscountedWeight, l.carriedOverUpdateCount = 0, 0, 0
	l.windowOpenTime, l.graceDeadline, l.scriptWindow = now, aggregate.Never, ScriptWindow{}
	if l.autoWindow != nil {
		l.autoWindow.closeWindow(l.countSlots(), (*memoryView)(l).IsPresent)
	}
	if l.hasFrozenTotal() {
		l.windowTotalSamples = 0
	}
	if bound := l.config.Stop.Versions; bound > 0 && l.version >= bound {
		l.stop(d, ending.Versions)
	}
	if bound := l.config.Stop.Updates; bound > 0 && l.verdictCounts.Committed >= bound {
		l.stop(d, ending.Rounds)
	}
	if l.budget != nil {
		l.budget.recordCommit(l.lastCommit.Updates)
		if l.budget.isSpent(l.config.Stop.Steps) {
			l.stop(d, ending.Steps)
		}
	}
}

// buildCommit returns the Commit for the open window, numbered with the current l.version.
func (l *Ledger) buildCommit(now int64) Commit {
	scale, fastFraction := l.weigher.Scale(l.weightNormaliser), 0.0
	if _, ok := l.config.Aggregate.Memory.(aggregate.MeanMemory); ok {
		scale, fastFraction = l.memory.NextStep()
		scale = float64(aggregate.Gain(l.policy) * scale)
	}
	scale = l.limitScaleToShares(scale)
	var w staleness.Window
	for _, e := range l.windowUpdates {
		w.Add(e.Weight, e.Staleness)
	}
	discount := l.learningRateDiscount(w)
	scale, rate := scale/discount, l.config.Staleness.Rate(w)*discount
	weights := l.memory.RecordCommit(scale, rate, fastFraction, now)
	return Commit{
		Version: l.version, Time: now, Scale: scale, Rate: rate, Discount: l.config.Staleness.Rate(w), Updates: l.windowUpdates,
		InFlight: len(l.inFlightRounds) - len(l.freeInFlightIndices), Forgotten: weights.Forgotten,
		MemorySamples: weights.MemorySamples, Uptake: weights.Uptake, Fresh: weights.Fresh,
		FastFraction: fastFraction, FastSamples: weights.FastSamples,
	}
}

// Due returns the time at which the ledger needs its next Tick command, or aggregate.Never.
func (l *Ledger) Due() int64 {
	due := int64(aggregate.Never)
	if l.stopReason != "" {
		return due
	}
	if l.started {
		due = l.windowDeadline()
	}
	if bound := l.config.Stop.Time; bound > 0 {
		due = min(due, bound)
	}
	return due
}

// Period returns the time between commits in nanoseconds. It is 0 if the policy is not
// aggregate.Timed, or if the period has not been measured yet.
func (l *Ledger) Period() int64 {
	if !l.hasTimedPolicy() {
		return 0
	}
	if l.autoWindow != nil {
		return l.autoWindow.period
	}
	return l.commitPeriod
}
