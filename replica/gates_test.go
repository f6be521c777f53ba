package replica

import (
	"bytes"
	"math"
	"testing"

	"weir/config"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/problem"
	"weir/problem/none"
)

// These entries are rare in a log, and no stored folder of tests/upgrade has them. Each test applies one under the rules of the
// last release before its gate, and under today's.

const cycleNanos = 1e9

// startUnderRules returns a started run of three clients with 10 samples each.
func startUnderRules(t *testing.T, rules ledger.Rules, sets ...string) *Run[float32] {
	t.Helper()
	c, err := config.New(append([]string{"problem.kind=program", "clients.count=3", "clients.concurrency=3"}, sets...)...)
	if err != nil {
		t.Fatal(err)
	}
	c = c.UnderRules(rules)
	r, err := NewRun(c, c.Ledger(), &problem.Description{Dim: 1, Samples: []int{10, 10, 10}}, []float32{0}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for client := range uint32(3) {
		r.Ledger.Apply(ledger.Command{Kind: ledger.Register, Client: client, Samples: 10, Cycle: cycleNanos})
	}
	r.Ledger.Apply(ledger.Command{Kind: ledger.Start})
	return r
}

// requireGate requires that only today's rules have a behaviour.
func requireGate(t *testing.T, earlier ledger.Rules, hasBehaviour func(ledger.Rules) bool) {
	t.Helper()
	if before, today := hasBehaviour(earlier), hasBehaviour(ledger.NewestRules); before || !today {
		t.Errorf("under the rules %d: %t; under today's: %t", earlier, before, today)
	}
}

func TestAnOldLogRefusesAnUnmeasuredLoss(t *testing.T) {
	requireGate(t, semantics.Release010, func(rules ledger.Rules) bool {
		l := startUnderRules(t, rules, "aggregate.kind=fedavg").Ledger
		return l.Apply(ledger.Command{Kind: ledger.Admit, Seq: 1, Loss: math.NaN(), Norm: 1}).Verdict == ledger.Admitted
	})
}

// Client 2 is slow. Its first update is as large as those of the others were, before they shrank.
func TestAnOldLogHasOneNormBoundForSlowAndFastClients(t *testing.T) {
	requireGate(t, semantics.Release010, func(rules ledger.Rules) bool {
		l := startUnderRules(t, rules, "aggregate={kind: fedasync, max_norm: 2x}").Ledger
		admit := func(client uint32, base uint64, norm float64) ledger.Verdict {
			return l.Apply(ledger.Command{Kind: ledger.Admit, Client: client, Seq: l.Standing(client).Seq, Base: base, Norm: norm}).Verdict
		}
		for i := range uint32(40) {
			admit(i%2, l.Version(), max(1, 10-float64(i)/2))
		}
		return admit(2, 0, 10) == ledger.Admitted
	})
}

func TestAnOldLogDoesNotTakeTheLossForAnUnknownRMS(t *testing.T) {
	requireGate(t, semantics.Release030, func(rules ledger.Rules) bool {
		snapshotAfter := func(rms float64) []byte {
			l := startUnderRules(t, rules, "aggregate.kind=fedavg", "selection.kind=oort").Ledger
			l.Apply(ledger.Command{Kind: ledger.Admit, Seq: 1, Loss: 2, RMS: rms, Norm: 1})
			return l.AppendSnapshot(nil)
		}
		return bytes.Equal(snapshotAfter(0), snapshotAfter(2))
	})
}

func TestAnOldLogChangesTheTotalWithinAWindow(t *testing.T) {
	requireGate(t, semantics.Release040, func(rules ledger.Rules) bool {
		l := startUnderRules(t, rules, "aggregate={kind: fedavg, weights: share, memory: none}").Ledger
		first := l.Apply(ledger.Command{Kind: ledger.Admit, Client: 0, Seq: 1, Norm: 1}).Weight
		l.Apply(ledger.Command{Kind: ledger.Leave, Client: 2})
		l.Apply(ledger.Command{Kind: ledger.Retire, Client: 2})
		return l.Apply(ledger.Command{Kind: ledger.Admit, Client: 1, Seq: 1, Norm: 1}).Weight == first
	})
}

// The updates arrive together. If one version takes all three, no client is left for the next.
func TestAnOldLogLetsAGracePeriodTakeEveryClient(t *testing.T) {
	requireGate(t, semantics.Release050, func(rules ledger.Rules) bool {
		l := startUnderRules(t, rules, "aggregate={kind: adaptive, size: 1, separation: 2}").Ledger
		for client := range uint32(2) {
			l.Apply(ledger.Command{Kind: ledger.Admit, Client: client, Seq: 1, Norm: 1, Time: cycleNanos})
		}
		return l.Version() > 0
	})
}

func TestAnOldLogKeepsAClientsFirstSize(t *testing.T) {
	requireGate(t, semantics.Release060, func(rules ledger.Rules) bool {
		l := startUnderRules(t, rules, "aggregate.kind=fedavg").Ledger
		l.Apply(ledger.Command{Kind: ledger.Register, Samples: 40})
		return l.Samples(0) == 40
	})
}

func TestAnOldLogIgnoresAFailureAfterItsStop(t *testing.T) {
	requireGate(t, semantics.Release050, func(rules ledger.Rules) bool {
		r := startUnderRules(t, rules, "aggregate.kind=fedavg")
		r.Ledger.Apply(ledger.Command{Kind: ledger.Stop, Why: "versions"})
		s := &State[float32]{Run: r}
		return s.failAfterStop(&ledger.Command{Kind: ledger.Stop, Why: EvaluationFailure(1, "an error")}) != nil
	})
}

func TestAnOldLogCountsAPartialEvaluation(t *testing.T) {
	playEvaluations(t, semantics.Release060, []evaluationStep{{[]float64{8, 9}, false, 0, false}, {[]float64{2, 3}, false, 1, true}})
}

// Client 0 has put a far too large first update into the update memory, while no other showed the usual size.
func TestAnOldLogResetsNoMemoryAfterAPreAggregatedUpdate(t *testing.T) {
	requireGate(t, semantics.Release020, func(rules ledger.Rules) bool {
		r := startUnderRules(t, rules, "aggregate={kind: fedbuff, size: 1, memory: mean, max_norm: 12x}")
		machine := ledger.Machine[float32]{Ledger: r.Ledger, Model: r.Model}
		for i := range 30 {
			client, norm := uint32(i%3), 1.0
			if i == 0 {
				norm = 1e6
			}
			cursor := r.Model.Cursor(client)
			if cursor.Epoch > 0 {
				return true
			}
			c := ledger.Command{Kind: ledger.Admit, Client: client, Seq: r.Ledger.Standing(client).Seq, Base: r.Ledger.Version()}
			if machine.Folded(c, ledger.Trace{Norm: norm, Step: cursor.Step}) == nil {
				t.Fatalf("under the rules %d, update %d is not admitted", rules, i)
			}
		}
		return false
	})
}

// The planner is part of the state machine, so a stored log's rounds need the plans that their release made.
func TestAnOldLogPlansWithoutTheCostOfARound(t *testing.T) {
	requireGate(t, semantics.Release070, func(rules ledger.Rules) bool {
		s, err := New[float32](testConfig().UnderRules(rules), nil)
		if err != nil {
			t.Fatal(err)
		}
		opening, err := Opening(none.New(3, 5))
		if err != nil {
			t.Fatal(err)
		}
		genesis := s.Identity()
		genesis.Rules = rules
		for _, e := range append([]Entry{genesis}, opening...) {
			apply(t, s, e)
		}
		return s.Journal.Speeds.AreReal
	})
}
