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
	// maxAbsentUpdateReuses is how many times over the model may apply the last update of a client
	// that is away. Parameters that no other client trains drift by that many of its updates.
	maxAbsentUpdateReuses = 2
	// toleratedAbsenceMultiplier times the longest absence from which any client has returned is
	// tolerated in any case, so that fleets with regular downtime keep their memory.
	toleratedAbsenceMultiplier = 2
)

// memoryTerm describes one client's term n_i h_i in the update memory.
type memoryTerm struct {
	memoryWeightAtLastChange float64 // memoryTerms.cumulativeMemoryWeight when the term last changed
	weight                   float64 // weight with which the client's updates had entered the model by memoryWeightAtLastChange
	// absentSinceVersion is 1 + the version at which the client left, or at which a round of the
	// client ended without a decoded update. It is 0 once an update has been decoded again.
	absentSinceVersion uint64
	inUpdateMemory     bool // H holds an update of the client
}

// memoryTerms is the ledger's account of the update memory.
type memoryTerms struct {
	byClient               []memoryTerm // empty unless Config.tracksMemoryTerms
	cumulativeMemoryWeight float64      // weight with which a sample in H has entered the model, summed over all versions
	longestAbsenceVersions uint64       // in versions, among the absences that have ended
	missingSampleCount     uint64       // samples of the clients that are away and not in H; follows from byClient
}

func (c *Config) tracksMemoryTerms() bool {
	_, mean := c.Aggregate.Memory.(aggregate.MeanMemory)
	return mean && c.Rules >= RulesV4
}

// lacksMemoryTerm reports whether the run tracks terms, and H holds no update of the client.
func (l *Ledger) lacksMemoryTerm(id uint32) bool {
	return len(l.clientMemoryTerms.byClient) > 0 && !l.clientMemoryTerms.byClient[id].inUpdateMemory
}

// changeMemoryTerm calls change on a client's term, if the run tracks terms, and updates
// missingSampleCount.
func (l *Ledger) changeMemoryTerm(id uint32, change func(*memoryTerm)) {
	if len(l.clientMemoryTerms.byClient) > 0 {
		l.clientMemoryTerms.missingSampleCount -= l.missingSamples(id)
		change(&l.clientMemoryTerms.byClient[id])
		l.clientMemoryTerms.missingSampleCount += l.missingSamples(id)
	}
}

func (l *Ledger) missingSamples(id uint32) uint64 {
	if t := &l.clientMemoryTerms.byClient[id]; t.absentSinceVersion == 0 || t.inUpdateMemory {
		return 0
	}
	return l.clients[id].sampleCount
}

// resizeMemoryTerm sets a client's sample count, which is the factor of its term.
func (l *Ledger) resizeMemoryTerm(id uint32, samples uint64) {
	l.changeMemoryTerm(id, func(t *memoryTerm) {
		t.weight, t.memoryWeightAtLastChange = l.totalAppliedWeight(id), l.clientMemoryTerms.cumulativeMemoryWeight
		l.clients[id].sampleCount = samples
	})
	l.clients[id].sampleCount = samples // also in a run that tracks no terms
}

// markClientAbsent records that a client has left, or that its round has ended without a decoded
// update.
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
	return float64(l.Samples(id) * (l.clientMemoryTerms.cumulativeMemoryWeight - l.clientMemoryTerms.byClient[id].memoryWeightAtLastChange))
}

// totalAppliedWeight returns the total weight with which a client's updates have entered the model.
func (l *Ledger) totalAppliedWeight(id uint32) float64 {
	if len(l.clientMemoryTerms.byClient) == 0 {
		return l.clients[id].committedWeight
	}
	return l.clientMemoryTerms.byClient[id].weight + l.lastUpdateReuseCount(id)
}

// addUpdateToMemoryTerm records that an update has entered the client's h_i. freshWeight is the
// weight of delta_i - h_i in the newest version, or 0 for a late update. That difference adds to
// the client's weight only while h_i is 0; later it replaces an old update by a new one.
func (l *Ledger) addUpdateToMemoryTerm(id uint32, freshWeight float64) {
	l.changeMemoryTerm(id, func(t *memoryTerm) {
		t.weight, t.memoryWeightAtLastChange = l.totalAppliedWeight(id), l.clientMemoryTerms.cumulativeMemoryWeight
		if !t.inUpdateMemory {
			t.weight, t.inUpdateMemory = t.weight+freshWeight, true
		}
	})
}

// recordMemoryStep completes the newest commit with what the update memory needs, accounts for its
// step, and decides whether H must forget any clients.
func (l *Ledger) recordMemoryStep(c *Commit) {
	// A client that is away and has no term would only shorten the others' steps.
	c.MemorySamples, c.Uptake = float64(max(1, l.totalSamples-l.clientMemoryTerms.missingSampleCount)), l.Uptake()
	c.Fresh = l.freshWeight(c)
	if len(l.clientMemoryTerms.byClient) == 0 {
		return
	}
	var windowSamples, firstSamples float64
	for _, e := range c.Updates {
		if windowSamples += l.Samples(e.Client); l.lacksMemoryTerm(e.Client) {
			firstSamples += l.Samples(e.Client)
		}
	}
	windowSamples = max(1, windowSamples)
	c.Uptake += float64((1-c.Uptake)*firstSamples) / windowSamples // first updates are sent in full
	step := float64(c.Scale * c.Rate)
	l.clientMemoryTerms.cumulativeMemoryWeight += step / c.MemorySamples
	for _, e := range c.Updates {
		l.addUpdateToMemoryTerm(e.Client, float64(step*c.Fresh*l.Samples(e.Client))/float64(c.Uptake*windowSamples))
	}
	// One scan per n updates costs O(1) per update.
	if n, before := uint64(len(l.clients)), l.verdictCounts.Committed; before/n != (before+uint64(len(c.Updates)))/n {
		c.Forgotten = l.findLongAbsentClients()
	}
}

// findLongAbsentClients returns the clients that have been away for too long to stay in H.
func (l *Ledger) findLongAbsentClients() (overdue []uint32) {
	for i, t := range l.clientMemoryTerms.byClient {
		if t.absentSinceVersion > 0 && l.lastUpdateReuseCount(uint32(i)) > maxAbsentUpdateReuses &&
			l.version+1-t.absentSinceVersion > toleratedAbsenceMultiplier*l.clientMemoryTerms.longestAbsenceVersions {
			overdue = append(overdue, uint32(i))
		}
	}
	return overdue
}

// clearMemoryTerms records that the model has reset the update memory.
func (l *Ledger) clearMemoryTerms() {
	for i := range uint32(len(l.clientMemoryTerms.byClient)) {
		l.changeMemoryTerm(i, func(t *memoryTerm) {
			t.weight, t.memoryWeightAtLastChange, t.inUpdateMemory =
				l.totalAppliedWeight(i), l.clientMemoryTerms.cumulativeMemoryWeight, false
		})
	}
}

func (l *Ledger) appendMemoryTerms(w *snapshotWriter) {
	w.putUints(math.Float64bits(l.clientMemoryTerms.cumulativeMemoryWeight), l.clientMemoryTerms.longestAbsenceVersions)
	for _, t := range l.clientMemoryTerms.byClient {
		w.putUints(math.Float64bits(t.memoryWeightAtLastChange), math.Float64bits(t.weight),
			t.absentSinceVersion<<1|boolToUint(t.inUpdateMemory))
	}
}

// restoreMemoryTerms decodes the output of appendMemoryTerms. The clients must already be restored.
func (l *Ledger) restoreMemoryTerms(r *wire.Reader) {
	l.clientMemoryTerms = memoryTerms{
		cumulativeMemoryWeight: r.Float(), longestAbsenceVersions: r.Uint64(), byClient: make([]memoryTerm, len(l.clients)),
	}
	for i := range l.clientMemoryTerms.byClient {
		t := &l.clientMemoryTerms.byClient[i]
		t.memoryWeightAtLastChange, t.weight = r.Float(), r.Float()
		bits := r.Uint64()
		t.absentSinceVersion, t.inUpdateMemory = bits>>1, bits&1 != 0
		l.clientMemoryTerms.missingSampleCount += l.missingSamples(uint32(i))
	}
}
