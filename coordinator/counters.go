package coordinator

import (
	"maps"
	"sync"
	"sync/atomic"

	"weir/coordinator/linkmeter"
	"weir/coordinator/web"
	"weir/ledger"
)

// counters holds this node's local event counts, which are not replicated.
type counters struct {
	mu                   sync.Mutex
	rejectedByReason     map[string]uint64      // rejected messages by reason
	verdicts             map[web.Verdict]uint64 // verdicts of the entries that this node has applied
	preAggregatedUpdates atomic.Uint64          // updates that this node proposed only as part of a pre-aggregated sum
	clockJumps           atomic.Uint64          // jumps of the wall clock
	link                 linkmeter.Meter        // traffic of this node's machine
}

func newCounters() *counters {
	return &counters{rejectedByReason: map[string]uint64{}, verdicts: map[web.Verdict]uint64{}}
}

// countVerdict counts the ledger's verdict on an update.
func (c *counters) countVerdict(d *ledger.Decision) {
	by := web.Verdict{Verdict: d.Verdict.String()}
	if d.Verdict != ledger.Admitted {
		by.Reason = d.Reason.String()
	}
	c.mu.Lock()
	c.verdicts[by]++
	c.mu.Unlock()
}

// verdictCounts returns a copy of the counts by verdict and reason.
func (c *counters) verdictCounts() map[web.Verdict]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.verdicts)
}

// countRejection counts a rejected message. Reasons must come from a small fixed set, because they
// become metric labels.
func (c *counters) countRejection(reason string) {
	c.mu.Lock()
	c.rejectedByReason[reason]++
	c.mu.Unlock()
}

// rejectionCounts returns a copy of the rejection counts by reason.
func (c *counters) rejectionCounts() map[string]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.rejectedByReason)
}
