package ledger

import (
	"math"

	"weir/compress"
	"weir/vec"
)

// A slow client with much data limits the step along the update memory H, and with it everybody's
// progress. The model therefore also keeps the slow clients' part of H, and takes a further step along
// the rest: docs/algorithms.md#slow-clients.

const (
	// A client is slow if its data share, times the length of its first round in mean rounds (at least
	// 1), exceeds slowClientThreshold. Its updates are not pre-aggregated, which costs little because
	// few clients can be slow.
	slowClientThreshold = .67
	// fastReuseFactor multiplies maxReuse for fast clients, because the step scale reacts to their updates.
	fastReuseFactor = 6
	// fastStepBudget is the total step along H after which the fast clients get no further step. From
	// then on a run is unbiased, also under noise.
	fastStepBudget = 100
	// conflictCost makes the budget run out sooner while the fast clients oppose H. They have then reached
	// their own optimum, and their further step would only make the model oscillate.
	conflictCost = 3
	// maxSlowFreshWeight limits the weight that freshWeight gives to the slow clients together.
	maxSlowFreshWeight = .6
)

// speedClass tells which part of the update memory holds a client's term.
type speedClass uint8

const (
	unclassified speedClass = iota
	fastClient
	slowClient
)

// classifyClient records the speed class of a client at its first update since the memory was reset.
// The class cannot change afterwards, because only the client knows its term. It reports whether the
// model must add the update to the slow clients' part.
func (l *Ledger) classifyClient(id uint32, staleness uint64) (isInSlowPart bool) {
	if !l.config.limitsReuse() {
		return false
	}
	l.changeMemoryTerm(id, func(t *memoryTerm) {
		if t.speed != unclassified {
			return
		}
		updatesPerVersion := float64(l.verdictCounts.Committed) / float64(max(1, l.version))
		rounds := float64(float64(staleness)*updatesPerVersion) / float64(min(l.config.Concurrency, len(l.clients)))
		if t.speed = fastClient; l.Share(id)*max(1, rounds) > slowClientThreshold {
			t.speed = slowClient
		}
	})
	return l.clientMemoryTerms.byClient[id].speed == slowClient && l.favoursFastClients()
}

func (l *Ledger) favoursFastClients() bool { return l.clientMemoryTerms.spentBudget < fastStepBudget }

// nextFastStep returns the further step along the fast clients' part of H, given the step along all of H
// and the step that the slow clients have cost. It is 0 if that part is opposite to H, as it would be at
// any fixed point other than H = 0.
func (l *Ledger) nextFastStep(step, lost float64) float64 {
	terms := &l.clientMemoryTerms
	if terms.slowSampleCount == 0 || terms.fastSampleCount == 0 || !l.favoursFastClients() {
		lost = 0
	}
	conflict, remaining := min(1, max(0, -terms.fastCosine)), max(0, 1-terms.spentBudget/fastStepBudget)
	terms.spentBudget += step + float64(conflictCost*conflict*conflict*lost)
	return float64(lost * (1 - conflict) * remaining)
}

// freshWeight returns the weight of a commit's differences delta_i - h_i. A slow client shortens the
// step so much that its own difference would hardly count. The model would then follow that client two
// of its rounds late, and oscillate. So its window gets the weight with which its stored update has
// been applied, up to its share among the slow clients of maxSlowFreshWeight.
func (l *Ledger) freshWeight(c *Commit, configured float64) float64 {
	weight := configured
	if !l.config.limitsReuse() || configured == 0 || c.Scale == 0 {
		return weight
	}
	for _, e := range c.Updates {
		if l.clientMemoryTerms.byClient[e.Client].speed == slowClient {
			share := float64(maxSlowFreshWeight*l.Samples(e.Client)) / float64(max(1, l.clientMemoryTerms.slowSampleCount))
			weight = max(weight, min(share, l.lastUpdateReuseCount(e.Client))/c.Scale)
		}
	}
	return weight
}

// addToSlowPart adds a slow client's difference to the slow clients' part of the update memory.
func (m *Model[T]) addToSlowPart(frames []compress.Frame, samples float64) {
	m.copyOnWrite()
	u := m.updateMemory
	if u.slowEstimateSum == nil {
		u.slowEstimateSum = make([]T, m.codec.Dim())
	}
	differences, _ := m.splitFrames(frames)
	for _, f := range differences {
		m.codec.Add(u.slowEstimateSum, T(samples), f)
	}
}

// measureFastCosine returns the cosine similarity of the update memory and the fast clients' part of it,
// on the given coordinates, or 0 if there is none.
func (u *updateMemory[T]) measureFastCosine(sample []int) float64 {
	if u.slowEstimateSum == nil {
		return 0
	}
	all, fast := u.tileBuffer[:len(sample)], u.tileBuffer[maxSampledParams:][:len(sample)]
	for k, i := range sample {
		all[k], fast[k] = u.weightedEstimateSum[i], u.slowEstimateSum[i]
	}
	vec.Sub(fast, all, fast)
	if cosine := cosineSimilarity(all, fast); !math.IsNaN(cosine) && !math.IsInf(cosine, 0) {
		return cosine
	}
	return 0
}
