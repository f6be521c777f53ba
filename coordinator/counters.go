package coordinator

import (
	"maps"
	"sync"
	"sync/atomic"

	"weir/coordinator/web"
	"weir/ledger"
)

// counters count events that are not in the log.
type counters struct {
	mu      sync.Mutex
	refused map[string]uint64      // by reason
	decided map[web.Verdict]uint64 // not replicated: a node counts what it applies
	folded  atomic.Uint64          // updates of which this node has logged only the sum
	jumps   atomic.Uint64          // of the machine's clock
}

func newCounters() *counters {
	return &counters{refused: map[string]uint64{}, decided: map[web.Verdict]uint64{}}
}

// decide counts a verdict.
func (c *counters) decide(d *ledger.Decision) {
	by := web.Verdict{Verdict: d.Verdict.String()}
	if d.Verdict != ledger.Admitted {
		by.Reason = d.Reason.String()
	}
	c.mu.Lock()
	c.decided[by]++
	c.mu.Unlock()
}

// decisions are the counts by verdict and reason.
func (c *counters) decisions() map[web.Verdict]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.decided)
}

// refuse counts a refused message. The reasons are few and fixed, since they become labels.
func (c *counters) refuse(reason string) {
	c.mu.Lock()
	c.refused[reason]++
	c.mu.Unlock()
}

// refusals are the counts by reason.
func (c *counters) refusals() map[string]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.refused)
}
