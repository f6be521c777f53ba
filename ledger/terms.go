package ledger

import (
	"cmp"
	"math"

	"weir/aggregate"
	"weir/internal/semantics"
	"weir/internal/wire"
)

// This file tracks the clients' terms in the update memory H, from RulesV4 on. The vectors h_i are
// with the clients, but their weights follow from the commands. They measure the aggregation bias,
// and show when H must forget a client: docs/algorithms.md#clients-that-stay-away.

const (
	// maxAbsentUpdateReuses is how many times over the model may apply the last update of a client
	// that is away. Parameters that no other client trains drift by that many of its updates.
	maxAbsentUpdateReuses = 2
	// toleratedAbsenceMultiplier times the longest absence from which any client has returned is
	// tolerated in any case, so that fleets with regular downtime keep their memory.
	toleratedAbsenceMultiplier = 2
	// maxAbsentShare is the data share of disconnected clients above which no absence is tolerated: the
	// others are too few to balance their stored updates.
	maxAbsentShare = 2. / 3
	// A connected client counts as away once its round has lasted hungRoundMultiplier times its usual
	// cycle and at least minHungRoundNanos. Otherwise the reuse of its last update
	// would shorten everybody's step without bound.
	hungRoundMultiplier = 10
	minHungRoundNanos   = 30e9
)

// memoryTerm describes one client's term n_i h_i in the update memory.
type memoryTerm struct {
	memoryWeightAtLastChange float64 // memoryTerms.sampleWeight when the term last changed
	weight                   float64 // weight with which the client's updates had entered the model by memoryWeightAtLastChange
	// absentSinceVersion is 1 + the version at which the client left, or at which a round of the
	// client hung or ended without a decoded update. It is 0 once an update has been decoded again.
	absentSinceVersion uint64
	inUpdateMemory     bool // H holds an update of the client
	speed              speedClass
	lateUpdates        uint64 // updates that renewed the term without being in a version
	// emaWeight is the total weight of the client's updates in its moving average h_i: 1 - (1 - u)^t
	// after t updates, or 1 if the first was sent in full.
	emaWeight   float64
	hasV3Worker bool // Command.FromV3Worker of the client's newest update
}

// memoryTerms is the ledger's account of the update memory.
type memoryTerms struct {
	byClient               []memoryTerm // empty unless Config.tracksMemoryTerms
	cumulativeMemoryWeight float64      // weight with which a sample in H has entered the model, summed over all versions
	longestAbsenceVersions uint64       // in versions, among the absences that have ended
	missingSampleCount     uint64       // samples of the clients that are away and not in H; follows from byClient

	// These fields serve the adaptive step size: stepsize.go and slow.go.
	fastSampleCount, slowSampleCount uint64  // samples of the clients of each speedClass; follow from byClient
	cumulativeFastWeight             float64 // further weight with which a fast client's sample has entered the model
	reuseNorm, fastReuseNorm         float64 // see measureReuse: over all clients, and over the fast ones as if they had all data
	displacement                     float64 // the last result of measureDisplacement
	fastCosine                       float64 // the last result of measureFastCosine
	spentBudget                      float64 // see fastStepBudget
	periodStepSum, maxGradientNorm   float64 // see recordPeriodNorm
}

// sampleWeight returns the cumulative weight of a sample in the term t.
func (terms *memoryTerms) sampleWeight(t *memoryTerm) float64 {
	if t.speed == fastClient {
		return terms.cumulativeMemoryWeight + terms.cumulativeFastWeight
	}
	return terms.cumulativeMemoryWeight
}

// sampleCounter returns the counter that includes the samples of a term's client, or nil.
func (terms *memoryTerms) sampleCounter(t *memoryTerm) *uint64 {
	switch {
	case t.speed == fastClient:
		return &terms.fastSampleCount
	case t.speed == slowClient:
		return &terms.slowSampleCount
	case t.absentSinceVersion > 0 && !t.inUpdateMemory:
		return &terms.missingSampleCount
	}
	return nil
}

func (c *Config) tracksMemoryTerms() bool {
	_, mean := c.Aggregate.Memory.(aggregate.MeanMemory)
	return mean && semantics.Has(c.Rules, semantics.MemoryTerms)
}

// lacksMemoryTerm reports whether the run tracks terms, and H holds no update of the client.
func (l *Ledger) lacksMemoryTerm(id uint32) bool {
	return len(l.clientMemoryTerms.byClient) > 0 && !l.clientMemoryTerms.byClient[id].inUpdateMemory
}

// changeMemoryTerm calls change on a client's term, if the run tracks terms, and updates the counters
// of samples.
func (l *Ledger) changeMemoryTerm(id uint32, change func(*memoryTerm)) {
	terms := &l.clientMemoryTerms
	if len(terms.byClient) == 0 {
		return
	}
	t := &terms.byClient[id]
	if counter := terms.sampleCounter(t); counter != nil {
		*counter -= l.clients[id].sampleCount
	}
	change(t)
	if counter := terms.sampleCounter(t); counter != nil {
		*counter += l.clients[id].sampleCount
	}
}

// settleMemoryTerm adds the weight that a client's term has had since its last change to t.weight.
func (l *Ledger) settleMemoryTerm(id uint32, t *memoryTerm) {
	t.weight, t.memoryWeightAtLastChange = l.totalAppliedWeight(id), l.clientMemoryTerms.sampleWeight(t)
}

// resizeMemoryTerm sets a client's sample count, which is the factor of its term.
func (l *Ledger) resizeMemoryTerm(id uint32, samples uint64) {
	l.changeMemoryTerm(id, func(t *memoryTerm) {
		l.settleMemoryTerm(id, t)
		l.clients[id].sampleCount = samples
	})
	l.clients[id].sampleCount = samples // also in a run that tracks no terms
}

// markClientAbsent records that a client has left, or that its round hangs or has ended without a
// decoded update.
func (l *Ledger) markClientAbsent(id uint32) {
	l.changeMemoryTerm(id, func(t *memoryTerm) {
		if t.absentSinceVersion == 0 {
			t.absentSinceVersion = l.version + 1
		}
	})
}

// markUpdateReceived records that an update of the client was decoded.
func (l *Ledger) markUpdateReceived(id uint32) {
	l.changeMemoryTerm(id, func(t *memoryTerm) {
		if t.absentSinceVersion > 0 {
			l.clientMemoryTerms.longestAbsenceVersions = max(l.clientMemoryTerms.longestAbsenceVersions, l.version+1-t.absentSinceVersion)
		}
		t.absentSinceVersion = 0
	})
}

// lastUpdateReuseCount returns how many times over the model has applied a client's h_i since it
// last changed.
func (l *Ledger) lastUpdateReuseCount(id uint32) float64 {
	if l.lacksMemoryTerm(id) {
		return 0
	}
	t := &l.clientMemoryTerms.byClient[id]
	return float64(l.Samples(id) * (l.clientMemoryTerms.sampleWeight(t) - t.memoryWeightAtLastChange))
}

// totalAppliedWeight returns the total weight with which a client's updates have entered the model.
func (l *Ledger) totalAppliedWeight(id uint32) float64 {
	if len(l.clientMemoryTerms.byClient) == 0 {
		return l.clients[id].committedWeight
	}
	t := &l.clientMemoryTerms.byClient[id]
	return t.weight + float64(t.emaWeight*l.lastUpdateReuseCount(id))
}

// addUpdateToMemoryTerm records that an update has entered the client's h_i. freshWeight is the
// weight of the sent difference in the newest version, or 0 for a late update. That difference adds to
// the client's weight only as far as it fills h_i; the rest replaces old updates by a new one.
func (l *Ledger) addUpdateToMemoryTerm(id uint32, freshWeight float64) {
	isFirst := l.lacksMemoryTerm(id)
	l.changeMemoryTerm(id, func(t *memoryTerm) {
		l.settleMemoryTerm(id, t)
		added := float64(l.clientUptake(id) * (1 - t.emaWeight))
		t.weight, t.emaWeight, t.inUpdateMemory = t.weight+float64(freshWeight*added), t.emaWeight+added, true
	})
	if isFirst && l.clientMemoryTerms.byClient[id].speed == slowClient { // its reuse must limit the very next step
		l.measureReuse()
	}
}

// memoryDivisor returns Commit.MemorySamples. A client without a term would only shorten the others'
// steps, so it does not count while it is away. With an adaptive step size it counts in part while it is
// awaited: the mean of the first few terms alone would be too noisy. It counts in full during the first
// updates of a run, which the norm bound cannot judge yet.
func (l *Ledger) memoryDivisor() float64 {
	terms := &l.clientMemoryTerms
	expected := float64(max(1, l.totalSamples-terms.missingSampleCount))
	isStarting := l.verdictCounts.Committed < uint64(min(l.config.Concurrency, len(l.clients)))
	if heard := float64(terms.fastSampleCount + terms.slowSampleCount); heard > 0 && heard < expected && !isStarting {
		return math.Sqrt(heard * expected)
	}
	return expected
}

// recordMemoryStep completes the newest commit with what the update memory needs, accounts for its
// step, and decides whether H must forget any clients.
func (l *Ledger) recordMemoryStep(c *Commit) {
	c.MemorySamples, c.Uptake = l.memoryDivisor(), l.Uptake()
	memory, _ := l.config.Aggregate.Memory.(aggregate.MeanMemory)
	c.Fresh, c.FastSamples = l.freshWeight(c, memory.Fresh), float64(l.clientMemoryTerms.fastSampleCount)
	if len(l.clientMemoryTerms.byClient) == 0 {
		return
	}
	var windowSamples, excessUptake float64
	for _, e := range c.Updates {
		windowSamples += l.Samples(e.Client)
		excessUptake += float64(l.Samples(e.Client) * (l.clientUptake(e.Client) - c.Uptake))
	}
	windowSamples = max(1, windowSamples)
	c.Uptake += excessUptake / windowSamples
	step := float64(c.Scale * c.Rate)
	l.clientMemoryTerms.cumulativeMemoryWeight += float64(step*(1-c.FastFraction)) / c.MemorySamples
	l.clientMemoryTerms.cumulativeFastWeight += float64(step*c.FastFraction) / max(1, c.FastSamples)
	for _, e := range c.Updates {
		l.addUpdateToMemoryTerm(e.Client, float64(step*c.Fresh*l.Samples(e.Client))/float64(c.Uptake*windowSamples))
	}
	if l.crossesMultipleOf(len(l.clients)) { // one scan per n updates costs O(1) per update
		l.markHungClientsAbsent(c.Time)
		c.Forgotten = l.findLongAbsentClients()
	}
}

// markHungClientsAbsent records the clients whose rounds are far longer than usual at time now as away.
func (l *Ledger) markHungClientsAbsent(now int64) {
	for i := range l.clients {
		k := &l.clients[i]
		cycle := cmp.Or(k.declaredCycleTime, k.measuredCycleTime)
		if cycle == 0 || k.phase != training && k.phase != straggling {
			continue
		}
		elapsed := now - l.inFlightRounds[k.inFlightRoundIndex].assignTime
		if elapsed > minHungRoundNanos && elapsed/hungRoundMultiplier > cycle {
			l.markClientAbsent(uint32(i))
		}
	}
}

// findLongAbsentClients returns the clients that have been away for too long to stay in H.
func (l *Ledger) findLongAbsentClients() (overdue []uint32) {
	var absent []uint32
	var absentShare, absentReuses float64
	for i, t := range l.clientMemoryTerms.byClient {
		id := uint32(i)
		reuses := l.lastUpdateReuseCount(id)
		if t.absentSinceVersion == 0 || !t.inUpdateMemory {
			continue
		}
		if !l.clients[i].isPresent() {
			absent, absentShare, absentReuses = append(absent, id), absentShare+l.Share(id), absentReuses+reuses
		}
		if reuses > maxAbsentUpdateReuses &&
			l.version+1-t.absentSinceVersion > toleratedAbsenceMultiplier*l.clientMemoryTerms.longestAbsenceVersions {
			overdue = append(overdue, id)
		}
	}
	if absentShare > maxAbsentShare && absentReuses > maxAbsentUpdateReuses {
		return absent
	}
	return overdue
}

// clearMemoryTerms records that the model has reset the update memory.
func (l *Ledger) clearMemoryTerms() {
	// A forgotten update may have been a wrong one, whose norm would shorten all later steps.
	l.clientMemoryTerms.periodStepSum, l.clientMemoryTerms.maxGradientNorm = 0, 0
	for i := range uint32(len(l.clientMemoryTerms.byClient)) {
		l.changeMemoryTerm(i, func(t *memoryTerm) {
			l.settleMemoryTerm(i, t)
			t.inUpdateMemory, t.speed, t.emaWeight = false, unclassified, 0
		})
	}
}

// storedFloats lists the floating-point fields that a snapshot stores.
func (terms *memoryTerms) storedFloats() []*float64 {
	return []*float64{
		&terms.cumulativeMemoryWeight, &terms.cumulativeFastWeight, &terms.reuseNorm, &terms.fastReuseNorm,
		&terms.fastCosine, &terms.spentBudget, &terms.periodStepSum, &terms.maxGradientNorm, &terms.displacement,
	}
}

func (l *Ledger) appendMemoryTerms(w *snapshotWriter) {
	for _, v := range l.clientMemoryTerms.storedFloats() {
		w.putUints(math.Float64bits(*v))
	}
	w.putUints(l.clientMemoryTerms.longestAbsenceVersions)
	for _, t := range l.clientMemoryTerms.byClient {
		w.putUints(math.Float64bits(t.memoryWeightAtLastChange), math.Float64bits(t.weight), math.Float64bits(t.emaWeight), t.lateUpdates,
			t.absentSinceVersion<<4|boolToUint(t.hasV3Worker)<<3|uint64(t.speed)<<1|boolToUint(t.inUpdateMemory))
	}
}

// restoreMemoryTerms decodes the output of appendMemoryTerms. The clients must already be restored.
func (l *Ledger) restoreMemoryTerms(r *wire.Reader) {
	l.clientMemoryTerms = memoryTerms{byClient: make([]memoryTerm, len(l.clients))}
	for _, v := range l.clientMemoryTerms.storedFloats() {
		*v = r.Float()
	}
	l.clientMemoryTerms.longestAbsenceVersions = r.Uint64()
	for i := range uint32(len(l.clients)) {
		l.changeMemoryTerm(i, func(t *memoryTerm) {
			t.memoryWeightAtLastChange, t.weight, t.emaWeight, t.lateUpdates = r.Float(), r.Float(), r.Float(), r.Uint64()
			bits := r.Uint64()
			t.absentSinceVersion, t.hasV3Worker, t.speed, t.inUpdateMemory = bits>>4, bits>>3&1 != 0, speedClass(bits>>1&3), bits&1 != 0
		})
	}
}
