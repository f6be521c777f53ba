package simulate

import (
	"testing"

	"weir/client"
	"weir/ledger"
)

// admittingLedger is a roundLedger that admits every update, and notes the virtual time of each.
type admittingLedger struct {
	roundLedger[float32]
	clock    *timeline
	arrivals []int64
}

func (l *admittingLedger) admit(*flight[float32]) (*ledger.Decision, error) {
	l.arrivals = append(l.arrivals, l.clock.now/1e9)
	return &ledger.Decision{Verdict: ledger.Admitted}, nil
}

func (*admittingLedger) recordOutcome(*flight[float32], *ledger.Decision) error { return nil }
func (*admittingLedger) executeDecision(*ledger.Decision) error                 { return nil }
func (*admittingLedger) removeIfExcluded(uint32) error                          { return nil }

// newTestRoundParts returns the parts of a run whose two clients train for 3 and 5 seconds.
func newTestRoundParts(t *testing.T, sets ...string) (roundParts[float32], *admittingLedger) {
	t.Helper()
	cfg, m, p := newTestReplica(t, append(sets, "clients.durations=[3,5]")...)
	l := &admittingLedger{clock: new(timeline)}
	parts := roundParts[float32]{
		config: cfg, fleet: m.Fleet, codec: m.Model.Codec(), roundRules: client.NewRules(cfg.Ledger(), cfg.Seed, cfg.Local.StepRule()),
		replica:  m,
		timeline: l.clock, counters: &tally{Published: []uint64{0}}, clients: newClientStore(cfg, Options{}, m), ledger: l,
	}
	parts.links = newLinks(cfg, m, l.clock, parts.counters)
	parts.pool = newPool(t.Context(), func() *workspace[float32] {
		return &workspace[float32]{p.Operator(), parts.codec, parts.codec.NewEncoder(), parts.roundRules}
	}, parts.codec.Dim(), 1, true)
	t.Cleanup(parts.clients.close)
	return parts, l
}

// handleAllEvents advances the clock until no event is left.
func handleAllEvents(t *testing.T, r rounds[float32], clock *timeline) {
	t.Helper()
	for len(clock.events) > 0 {
		e := clock.events.pop()
		clock.now = e.Time
		if err := r.handleEvent(e); err != nil {
			t.Fatal(err)
		}
	}
}
