package coordinator

import (
	"testing"

	"weir/internal/roster"
	"weir/ledger"
	"weir/privacy"
)

// Two clients take turns. When the first has no budget left, the second rests for ever. Only
// stop.time is then worth waiting for: the deadline of the empty round commits nothing.
func TestADeadlineDoesNotProlongARunWithoutBudget(t *testing.T) {
	for stop, want := range map[string]bool{"stop.versions=100": false, "stop.time=1h": true} {
		cfg := loadConfig(t, "clients: {count: 2, concurrency: 1}\naggregate: {kind: fedavg, deadline: 1m, separation: 2}", stop)
		state, err := ledger.New(cfg.Ledger())
		if err != nil {
			t.Fatal(err)
		}
		for id := range uint32(2) {
			state.Apply(ledger.Command{Kind: ledger.Register, Client: id, Samples: 1})
		}
		round := state.Apply(ledger.Command{Kind: ledger.Start}).Assign[0]
		for range 2 {
			round = state.Apply(ledger.Command{Kind: ledger.Admit, Client: round.Client, Seq: round.Seq, Base: round.Base}).Assign[0]
		}
		state.Apply(ledger.Command{Kind: ledger.Leave, Client: round.Client})
		var r roster.Roster
		private := privacy.Config{Kind: privacy.Sample{}}
		if _, stops := r.ResolveExhaustion(state, func(uint32) bool { return false }, private); stops {
			t.Errorf("%s: the run does not wait for a client that is merely absent", stop)
		}
		isExhausted := func(id uint32) bool { return id == round.Client }
		if _, stops := r.ResolveExhaustion(state, isExhausted, private); stops == want || state.Version() != 2 {
			t.Errorf("%s: at version %d, the run stops: %v", stop, state.Version(), stops)
		}
		if c, _ := r.ResolveExhaustion(state, isExhausted, privacy.Config{}); c.Why != ledger.StoppedByScripts {
			t.Errorf("%s: a finished script waits for %+v", stop, c)
		}
	}
}
