package ledger

import (
	"testing"

	"weir/aggregate"
	"weir/selection"
	"weir/staleness"
)

// A slow client with nearly all data gets a weight far above 1. The large update that answers it passes
// the norm bound, also after a restore, but not in a run that a release began.
func TestAnswerToAnOvershootIsAdmitted(t *testing.T) {
	for rules, want := range map[Rules]Reason{RulesV3: TooLarge, RulesV4: None} {
		config := Config{
			Rules: rules, Concurrency: 3,
			Aggregate: aggregate.Config{
				Memory: aggregate.NoMemory{}, Policy: aggregate.FedAsync{Alpha: 1}, Weights: aggregate.Unbiased{Cap: 100},
				MaxNorm: aggregate.NormBound{Value: 12, Medians: true},
			},
			Staleness: staleness.Config{Rule: must(staleness.Rules.Get("constant"))},
			Selection: selection.Config{Rule: must(selection.Rules.Get("all"))},
		}
		first, second := must(New(config)), must(New(config))
		first.Apply(Command{Kind: Register, Client: 0, Samples: 400, Cycle: 20})
		first.Apply(Command{Kind: Register, Client: 1, Samples: 4, Cycle: 1})
		first.Apply(Command{Kind: Register, Client: 2, Samples: 4, Cycle: 1})
		first.Apply(Command{Kind: Start})
		first.Apply(Command{Kind: Admit, Client: 1, Seq: 1, Norm: 1})
		first.Apply(Command{Kind: Admit, Client: 2, Seq: 1, Norm: 1})
		if d := first.Apply(Command{Kind: Admit, Client: 0, Seq: 1, Norm: 2}); d.Weight < 20 {
			t.Fatalf("rules %d: the slow client has the weight %g, want at least 20", rules, d.Weight)
		}
		if d := first.Apply(Command{Kind: Admit, Client: 2, Seq: 2, Base: 2, Norm: 30}); d.Reason != TooLarge {
			t.Errorf("rules %d: a large update from before the overshoot has the verdict %v", rules, d.Verdict)
		}
		if err := second.Restore(first.AppendSnapshot(nil)); err != nil {
			t.Fatal(err)
		}
		if d := second.Apply(Command{Kind: Admit, Client: 1, Seq: 2, Base: 3, Norm: 30}); d.Reason != want {
			t.Errorf("rules %d: the verdict is %v with the reason %v, want the reason %v", rules, d.Verdict, d.Reason, want)
		}
	}
}
