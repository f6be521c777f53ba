package coordinator

import (
	"testing"

	"weir/ledger"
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
		l := &leader[float32]{workers: map[string]*workerSession{}}
		if !l.canAnyClientTrain(state) {
			t.Errorf("%s: the run does not wait for a client that is merely absent", stop)
		}
		l.workers["worker"] = &workerSession{exhaustedClients: []uint32{round.Client}}
		if got := l.canAnyClientTrain(state); got != want || state.Version() != 2 {
			t.Errorf("%s: at version %d, canAnyClientTrain is %v", stop, state.Version(), got)
		}
	}
}
