package ledger

import (
	"math"

	"weir/aggregate"
	"weir/internal/semantics"
	"weir/staleness"
)

// admitUpdate decides on an arrived update: it is a duplicate, refused, late, or added to the
// window.
func (l *Ledger) admitUpdate(d *Decision, c Command) {
	switch {
	case int(c.Client) >= len(l.clients):
		l.refuseUpdate(d, UnknownClient)
		return
	case c.Seq <= l.clients[c.Client].lastDecodedSeq: // checked first, so that it also covers a client that has since left
		d.Verdict = Duplicate
		l.verdictCounts.Duplicate++
		return
	case !l.clients[c.Client].isPresent():
		l.refuseUpdate(d, UnknownClient)
		return
	case l.isResting(c.Client): // a resting client has no round, but a privacy guarantee must not rest on selection alone
		l.refuseUpdate(d, TooSoon)
		return
	case l.clients[c.Client].phase != training && l.clients[c.Client].phase != straggling || c.Seq != l.clients[c.Client].seq:
		l.refuseUpdate(d, NotAssigned)
		return
	}
	k := &l.clients[c.Client]
	late := k.phase == straggling
	if !late {
		l.activeClientCount--
	}
	round := l.endRound(k)
	d.Choice = round.Choice
	if k.declaredCycleTime == 0 {
		k.measuredCycleTime = max(1, c.Time-round.assignTime)
	}
	reason := c.Fault
	lossNotMeasured := math.IsNaN(c.Loss) && semantics.Has(l.config.Rules, semantics.OptionalReports)
	if reason == None && (!isFinite(c.Loss) && !lossNotMeasured || !isFinite(c.Norm)) {
		reason = NotFinite
	}
	if reason == None && c.Base > l.version {
		reason = UnknownBase
	}
	norm := c.Norm
	if reason == None {
		l.forgetProbeNorms(k)
		norm = l.normForBound(&c, norm*l.memory.RecordSender(c.Client, c.FromV3Worker))
	}
	d.Regrets = l.updateNorms.Regrets(l.config.Aggregate.MaxNorm, &k.normHistory)
	isFirst := k.normHistory.Newest == 0
	if reason == None && l.checkNormBound(k, norm, c.Base) {
		reason = TooLarge
	}
	if reason == None && l.refusesAsOutlier(&c, k) {
		reason, d.IsOutlier = TooLarge, true
		k.recordOutlier()
	}
	if isFirst && k.normHistory.Newest > 0 {
		d.OversizedClients = l.recheckFirstUpdateNorms()
	}
	if reason != None {
		k.refusedUpdates++
		l.refuseUpdate(d, reason)
		l.memory.MarkAbsent(c.Client)
		l.markIdle(c.Client, k)
		return
	}
	l.resizeClient(c)
	k.lastDecodedSeq = c.Seq
	l.updateClientStats(c, round)
	if l.autoWindow != nil {
		l.autoWindow.recordCycle(c.Client, c.Time-round.assignTime)
	}
	d.Staleness = l.version - c.Base
	d.FromSlowClient = l.memory.RecordDecoded(c.Client, d.Staleness)
	scaling := l.observeNorms(&c)
	if (late && !l.carriesOverLateUpdate() || l.config.Staleness.TooOld(d.Staleness)) && !l.clientsOwnBlocks() {
		d.Verdict, d.Reason = Late, TooOld
		if late {
			d.Reason = RoundOver
		}
		l.verdictCounts.Late++
		l.memory.AddLateUpdate(c.Client)
		l.markIdle(c.Client, k)
		return
	}
	if late {
		l.carriedOverUpdateCount++
	}
	d.Scaling = scaling
	l.addToWindow(d, c, k)
}

// clientsOwnBlocks reports whether each client owns a block of the parameter vector. No other
// client changes that block, so an update is valid however stale it is. Dropping late updates would
// freeze the block of a slow client for ever, because that client is late every time.
func (l *Ledger) clientsOwnBlocks() bool {
	_, block := l.config.Aggregate.Weights.(aggregate.Block)
	return block && semantics.Has(l.config.Rules, semantics.LateBlocksCount)
}

// normForBound returns the norm that aggregate.max_norm judges. From RulesV4 on, a bound relative to
// the median allows for the client's amount of data, or for its steps if the log has them.
func (l *Ledger) normForBound(c *Command, norm float64) float64 {
	id, k := c.Client, &l.clients[c.Client]
	if !semantics.Has(l.config.Rules, semantics.NormBoundAllowsSize) || !l.config.Aggregate.MaxNorm.Medians || l.isLateProbe(k) {
		return norm
	}
	if l.allowsForSampleNoise() { // all clients take the same steps, and the small ones have the large norms
		return l.updateNorms.DiscountNoise(norm, l.Samples(id), float64(l.totalSamples)/float64(len(l.clients)))
	}
	size := l.Samples(id)
	if steps := min(c.Steps, uint64(l.config.RoundSteps)); steps > 0 {
		size = float64(steps)
	}
	return l.updateNorms.Discount(&k.normHistory, norm, max(1, size))
}

// allowsForOvershoot reports whether the norm bound follows aggregate.Overshoot. An update memory
// limits its own steps.
func (l *Ledger) allowsForOvershoot() bool {
	return semantics.Has(l.config.Rules, semantics.NormBoundAllowsSize) && l.config.Aggregate.MaxNorm.Medians && !l.updateNorms.Differences
}

// recheckFirstUpdateNorms judges the updates in the update memory again while the median is
// forming, and returns the clients whose update is too large. Otherwise a wrong update that was
// admitted for lack of a median would move the model until its sender's next update.
func (l *Ledger) recheckFirstUpdateNorms() (oversized []uint32) {
	if !l.memory.TracksTerms() || !l.updateNorms.IsMedianForming() {
		return nil
	}
	for i := range l.clients {
		history := &l.clients[i].normHistory
		if l.updateNorms.HasOrdinarySize(history) && l.updateNorms.Regrets(l.config.Aggregate.MaxNorm, history) {
			oversized = append(oversized, uint32(i))
		}
	}
	return oversized
}

// checkNormBound records the update's norm and reports whether it exceeds aggregate.max_norm. A
// client is lagging if its number of rounds is less than half the mean number of committed updates
// per client. Refused rounds count too: otherwise an attacker would eventually qualify as lagging
// and get a higher bound.
func (l *Ledger) checkNormBound(k *clientState, norm float64, base uint64) bool {
	bound := l.config.Aggregate.MaxNorm
	if l.isLateProbe(k) {
		limit := l.updateNorms.Clamp(bound, norm)
		return limit > 0 && norm > limit
	}
	if !semantics.Has(l.config.Rules, semantics.NormBoundAllowsLag) {
		return l.updateNorms.TooLarge(bound, &k.normHistory, norm)
	}
	lagging := 2*k.seq*uint64(len(l.clients)) < l.verdictCounts.Committed
	return l.updateNorms.RefusesBeyond(bound, &k.normHistory, norm, lagging, l.overshoot.Allowance(base))
}

// addToWindow computes the aggregation weight of an update and appends it to the open window.
func (l *Ledger) addToWindow(d *Decision, c Command, k *clientState) {
	k.phase = awaitingCommit
	if l.autoWindow != nil {
		l.autoWindow.scheduleDeadline(l.windowOpenTime, c.Time)
	}
	if l.budget != nil {
		l.budget.recordAdmission(c.Client, c.Steps)
	}
	l.refreshWeigher(0)
	age := staleness.Age{Versions: d.Staleness}
	if l.modelPath != nil {
		age.Gap = l.modelPath.Since(c.Base)
	}
	if semantics.Has(l.config.Rules, semantics.OptionalReports) {
		age.Effective = c.Value
	}
	committed, windows := l.participationCounts(int(c.Client))
	discount := l.memory.DiscountUpdate(c.Client, l.config.Staleness.Rule, age)
	weight, part := l.weigher.Weight(aggregate.Update{
		Client:    int(c.Client),
		Share:     l.dataShareInWindow(c.Client),
		Clients:   len(l.clients),
		Committed: committed + 1,
		Windows:   windows + 1,
		Factor:    discount,
		Score:     d.Choice.Score,
		Samples:   float64(c.Samples),
		Steps:     float64(c.Steps),
	})
	if d.Scaling.Applied {
		weight = float64(weight * d.Scaling.Weight)
	}
	// The update of a late verdict would return with the client's error feedback, so an outdated one counts with the weight 0.
	if k.isTainted = l.isOutdated(c.Base); k.isTainted {
		weight, part, discount, c.Steps, d.IsOutdated = 0, 0, 0, 0, true
	}
	d.Verdict, d.Weight, d.Discount = Admitted, weight, discount
	l.weightNormaliser += part
	l.recordStalenessDiscount(weight, discount)
	update := Update{Client: c.Client, Seq: c.Seq, Staleness: d.Staleness, Weight: weight, Loss: c.Loss, Norm: c.Norm}
	if l.config.WeighsSteps { // only then does a snapshot have them
		update.Steps = c.Steps
	}
	l.windowUpdates = append(l.windowUpdates, update)
	l.verdictCounts.Admitted++
	l.stalenessHistogram.Add(d.Staleness)
}

// refreshWeigher recomputes the participation estimates after the client population has changed,
// which costs O(n log n). newlyCommitted is the number of updates committed since the last call.
func (l *Ledger) refreshWeigher(newlyCommitted int) {
	if !l.weigher.Unbiased() {
		return
	}
	if l.populationChanged {
		l.populationChanged = false
		l.weigher.Reset(len(l.clients), l.population())
	}
	l.weigher.Median(newlyCommitted, l.participationCounts)
}

func (l *Ledger) population() aggregate.Population {
	// Like a dropout, a rest keeps a client's participation rate from following its cycle time.
	// A selection program may prefer any client, so the rates must be counted under it too.
	isIrregular := l.config.Dropouts || l.config.separates() || l.config.Selection.UsesProgram()
	p := aggregate.Population{Concurrency: min(l.countSlots(), len(l.clients)), Dropouts: isIrregular}
	if l.autoWindow != nil { // the rates are counted by versions, which no change of speed distorts
		return p
	}
	cycles := make([]float64, len(l.clients))
	for i := range l.clients {
		if l.clients[i].declaredCycleTime <= 0 {
			return p
		}
		cycles[i] = float64(l.clients[i].declaredCycleTime)
	}
	p.Cycles = cycles
	return p
}

func (l *Ledger) refuseUpdate(d *Decision, reason Reason) {
	d.Verdict, d.Reason = Refused, reason
	l.verdictCounts.Refused++
}
