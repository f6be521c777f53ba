package ledger

import (
	"math"

	"weir/aggregate"
	"weir/internal/wire"
)

// This file tracks the clients' terms in the update memory H, from RulesV4 on. The vectors h_i are
// with the clients, but their weights follow from the commands. They measure the aggregation bias,
// and show when H must forget a client: docs/algorithms.md#clients-that-stay-away.

const (
	// maxRepeats is how many times over the model may apply the last update of a client that is away.
	// Parameters that no other client trains drift by that many of its updates.
	maxRepeats = 2
	// absenceFactor times the longest absence from which any client has returned is tolerated in any
	// case, so that fleets with regular downtime keep their memory.
	absenceFactor = 2
)

// memoryTerm describes one client's term n_i h_i in the update memory.
type memoryTerm struct {
	changedAt float64 // memoryTerms.clock when the term last changed
	weight    float64 // weight with which the client's updates had entered the model by changedAt
	// awaySince is 1 + the version at which the client left, or at which a round of the client ended
	// without a decoded update. It is 0 once an update has been decoded again.
	awaySince uint64
	inMemory  bool // H holds an update of the client
}

// memoryTerms is the ledger's account of the update memory.
type memoryTerms struct {
	byClient       []memoryTerm // empty unless Config.tracksMemoryTerms
	clock          float64      // weight with which a sample in H has entered the model, summed over all versions
	longestAbsence uint64       // in versions, among the absences that have ended
	missingSamples uint64       // samples of the clients that are away and not in H; follows from byClient
}

func (c *Config) tracksMemoryTerms() bool {
	_, mean := c.Aggregate.Memory.(aggregate.MeanMemory)
	return mean && c.Rules >= RulesV4
}

// lacksTerm reports whether the run tracks terms, and H holds no update of the client.
func (l *Ledger) lacksTerm(id uint32) bool {
	return len(l.terms.byClient) > 0 && !l.terms.byClient[id].inMemory
}

// changeTerm calls change on a client's term, if the run tracks terms, and updates missingSamples.
func (l *Ledger) changeTerm(id uint32, change func(*memoryTerm)) {
	if len(l.terms.byClient) > 0 {
		l.terms.missingSamples -= l.missingSamples(id)
		change(&l.terms.byClient[id])
		l.terms.missingSamples += l.missingSamples(id)
	}
}

func (l *Ledger) missingSamples(id uint32) uint64 {
	if t := &l.terms.byClient[id]; t.awaySince == 0 || t.inMemory {
		return 0
	}
	return l.clients[id].sampleCount
}

// resizeTerm sets a client's sample count, which is the factor of its term.
func (l *Ledger) resizeTerm(id uint32, samples uint64) {
	l.changeTerm(id, func(t *memoryTerm) {
		t.weight, t.changedAt = l.enteredWeight(id), l.terms.clock
		l.clients[id].sampleCount = samples
	})
	l.clients[id].sampleCount = samples // also in a run that tracks no terms
}

// markAway records that a client has left, or that its round has ended without a decoded update.
func (l *Ledger) markAway(id uint32) {
	l.changeTerm(id, func(t *memoryTerm) {
		if t.awaySince == 0 {
			t.awaySince = l.version + 1
		}
	})
}

// markHeard records that an update of the client was decoded.
func (l *Ledger) markHeard(id uint32) {
	l.changeTerm(id, func(t *memoryTerm) {
		if t.awaySince > 0 {
			l.terms.longestAbsence = max(l.terms.longestAbsence, l.version+1-t.awaySince)
		}
		t.awaySince = 0
	})
}

// repeats returns how many times over the model has applied a client's h_i since it last changed.
func (l *Ledger) repeats(id uint32) float64 {
	if l.lacksTerm(id) {
		return 0
	}
	return float64(l.Samples(id) * (l.terms.clock - l.terms.byClient[id].changedAt))
}

// enteredWeight returns the total weight with which a client's updates have entered the model.
func (l *Ledger) enteredWeight(id uint32) float64 {
	if len(l.terms.byClient) == 0 {
		return l.clients[id].committedWeight
	}
	return l.terms.byClient[id].weight + l.repeats(id)
}

// addToTerm records that an update has entered the client's h_i. freshWeight is the weight of
// delta_i - h_i in the newest version, or 0 for a late update. That difference adds to the client's
// weight only while h_i is 0; later it replaces an old update by a new one.
func (l *Ledger) addToTerm(id uint32, freshWeight float64) {
	l.changeTerm(id, func(t *memoryTerm) {
		t.weight, t.changedAt = l.enteredWeight(id), l.terms.clock
		if !t.inMemory {
			t.weight, t.inMemory = t.weight+freshWeight, true
		}
	})
}

// recordMemoryStep completes the newest commit with what the update memory needs, accounts for its
// step, and decides whether H must forget any clients.
func (l *Ledger) recordMemoryStep(c *Commit) {
	// A client that is away and has no term would only shorten the others' steps.
	c.MemorySamples, c.Uptake = float64(max(1, l.totalSamples-l.terms.missingSamples)), l.Uptake()
	if len(l.terms.byClient) == 0 {
		return
	}
	var windowSamples, firstSamples float64
	for _, e := range c.Updates {
		if windowSamples += l.Samples(e.Client); l.lacksTerm(e.Client) {
			firstSamples += l.Samples(e.Client)
		}
	}
	windowSamples = max(1, windowSamples)
	c.Uptake += float64((1-c.Uptake)*firstSamples) / windowSamples // first updates are sent in full
	step, fresh := float64(c.Scale*c.Rate), l.config.Aggregate.Memory.(aggregate.MeanMemory).Fresh
	l.terms.clock += step / c.MemorySamples
	for _, e := range c.Updates {
		l.addToTerm(e.Client, float64(step*fresh*l.Samples(e.Client))/float64(c.Uptake*windowSamples))
	}
	// One scan per n updates costs O(1) per update.
	if n, before := uint64(len(l.clients)), l.verdictCounts.Committed; before/n != (before+uint64(len(c.Updates)))/n {
		c.Forgotten = l.findOverdueClients()
	}
}

// findOverdueClients returns the clients that have been away for too long to stay in H.
func (l *Ledger) findOverdueClients() (overdue []uint32) {
	for i, t := range l.terms.byClient {
		if t.awaySince > 0 && l.repeats(uint32(i)) > maxRepeats && l.version+1-t.awaySince > absenceFactor*l.terms.longestAbsence {
			overdue = append(overdue, uint32(i))
		}
	}
	return overdue
}

// clearTerms records that the model has reset the update memory.
func (l *Ledger) clearTerms() {
	for i := range uint32(len(l.terms.byClient)) {
		l.changeTerm(i, func(t *memoryTerm) { t.weight, t.changedAt, t.inMemory = l.enteredWeight(i), l.terms.clock, false })
	}
}

func (l *Ledger) appendTerms(w *snapshotWriter) {
	w.putUints(math.Float64bits(l.terms.clock), l.terms.longestAbsence)
	for _, t := range l.terms.byClient {
		w.putUints(math.Float64bits(t.changedAt), math.Float64bits(t.weight), t.awaySince<<1|boolToUint(t.inMemory))
	}
}

// restoreTerms decodes the output of appendTerms. The clients must already be restored.
func (l *Ledger) restoreTerms(r *wire.Reader) {
	l.terms = memoryTerms{clock: r.Float(), longestAbsence: r.Uint64(), byClient: make([]memoryTerm, len(l.clients))}
	for i := range l.terms.byClient {
		t := &l.terms.byClient[i]
		t.changedAt, t.weight = r.Float(), r.Float()
		bits := r.Uint64()
		t.awaySince, t.inMemory = bits>>1, bits&1 != 0
		l.terms.missingSamples += l.missingSamples(uint32(i))
	}
}
