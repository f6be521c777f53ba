package ledger

import (
	"math"
	"testing"

	"weir/aggregate"
	"weir/selection"
	"weir/staleness"
)

// Two clients hold a quarter and three quarters of the data. The ledger is restored from its
// snapshot between their updates.
func TestReportedSampleSizesLowerTheRate(t *testing.T) {
	shares := must(aggregate.Weightings.Get("share"))
	for _, test := range []struct {
		name           string
		rules          Rules
		effective      [2]float64
		gradient, rate float64 // the gradient's total weight, and Commit.Rate without the window's own ESS
	}{
		{"both discounted", RulesV4, [2]float64{0.01, 0.01}, 1, 0.1},
		{"weighted mean", RulesV4, [2]float64{0.04, 0.36}, 1, 0.25*0.2 + 0.75*0.6},
		{"not reported", RulesV4, [2]float64{0, 0}, 1, 1},
		{"vanishing", RulesV4, [2]float64{1e-300, 1e-300}, 0, minLearningRateDiscount},
		{"release 0.2.0", RulesV3, [2]float64{0.01, 0.01}, 0.1, 1},
	} {
		config := Config{
			Rules: test.rules, Concurrency: 2,
			Aggregate: aggregate.Config{Memory: aggregate.NoMemory{}, Policy: aggregate.FedAvg{}, Weights: shares},
			Staleness: staleness.Config{Rule: staleness.ESS{A: 0.5}},
			Selection: selection.Config{Rule: must(selection.Rules.Get("all"))},
		}
		first, second := must(New(config)), must(New(config))
		first.Apply(Command{Kind: Register, Client: 0, Samples: 1})
		first.Apply(Command{Kind: Register, Client: 1, Samples: 3})
		first.Apply(Command{Kind: Start})
		first.Apply(Command{Kind: Admit, Client: 0, Seq: 1, Value: test.effective[0]})
		if err := second.Restore(first.AppendSnapshot(nil)); err != nil {
			t.Fatal(err)
		}
		c := second.Apply(Command{Kind: Admit, Client: 1, Seq: 1, Value: test.effective[1]}).Commit
		if c == nil {
			t.Fatalf("%s: no commit", test.name)
		}
		a, b := c.Updates[0].Weight, c.Updates[1].Weight
		gradient, rate := c.Scale*(a+b), c.Rate/math.Sqrt((a+b)*(a+b)/(a*a+b*b)/2)
		if !(math.Abs(gradient-test.gradient) < 1e-12 && math.Abs(rate-test.rate) < 1e-12) {
			t.Errorf("%s: the gradient weighs %g at rate %g, want %g at rate %g", test.name, gradient, rate, test.gradient, test.rate)
		}
	}
}
