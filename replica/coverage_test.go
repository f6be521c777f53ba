package replica

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/problem"
	"weir/record"
)

// evaluationStep is the evaluation of the next version, and what must follow from it.
type evaluationStep struct {
	losses  []float64 // of the first clients
	retires bool      // client 2 is retired before it
	best    int       // the best version; -1 for none
	decides bool      // it counts for stop.target
}

func playEvaluations(t *testing.T, rules ledger.Rules, steps []evaluationStep, sets ...string) *Run[float32] {
	t.Helper()
	c, err := config.New(append([]string{
		"problem.kind=program", "clients.count=3", "aggregate.kind=fedavg", "evaluate.by=clients",
		"checkpoint.best=loss", "stop.target={metric: loss, value: 0}",
	}, sets...)...)
	if err != nil {
		t.Fatal(err)
	}
	c = c.UnderRules(rules)
	p := &problem.Description{Dim: 1, Samples: slices.Repeat([]int{1}, c.Clients.Count), Measures: []problem.Measure{{Name: "loss"}}}
	r, err := NewRun(c, c.Ledger(), p, []float32{0}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for version, step := range steps {
		if step.retires {
			setEntry(&r.Journal.Standings.Retired, 2, true)
		}
		var all []problem.Own
		for client, loss := range step.losses {
			all = append(all, problem.Own{Client: client, Samples: 5, Metrics: problem.Metrics{{Name: "loss", Value: loss}}})
		}
		if err := r.Validated(uint64(version), all); err != nil {
			t.Fatal(err)
		}
		sum := problem.SumOf(all)
		next, err := r.Evaluated(uint64(version), sum.Mean(), 0)
		best := -1
		if kept, exists := r.Best(); exists {
			best = int(kept.Version)
		}
		if err != nil || best != step.best || (next.Kind == ledger.Measure) != step.decides {
			t.Fatalf("version %d: best %d, next %v, %v; want %+v", version, best, next.Kind, err, step)
		}
	}
	return r
}

func TestWhatAPartialEvaluationDecides(t *testing.T) {
	losses := func(values ...float64) []float64 { return values }
	for _, c := range []struct {
		name    string
		rules   ledger.Rules
		steps   []evaluationStep
		earlier string // the best versions that are kept
		warning string
	}{
		{"a shared test set, and a site that never joins", ledger.NewestRules, []evaluationStep{
			{losses(9, 9), false, 0, false}, {losses(5, 5.001), false, 1, false}, {losses(6), false, 1, false},
		}, "[]", "3 of 3 evaluations lack a site"},
		{"the same under the rules of 0.9.0", semantics.Release090, []evaluationStep{
			{losses(9, 9), false, 0, false}, {losses(5, 5.001), false, 1, true}, {losses(6), false, 1, true},
		}, "[]", ""},
		{"a shared test set, and a site that joins late and leaves", ledger.NewestRules, []evaluationStep{
			{losses(9, 9, 9), false, 0, false},
			{losses(2), false, 1, false},
			{losses(3, 3, 3), false, 1, true},
			{losses(1), false, 3, true},
		}, "[]", "1 of 4 evaluations lack a site"},
		{"the same under the rules of 0.7.0", semantics.Release070, []evaluationStep{
			{losses(9, 9), false, -1, false}, {losses(5, 5), false, -1, false},
		}, "[]", "2 of 2 evaluations lack a site"},
		{"a shared test set, and a retired site", ledger.NewestRules, []evaluationStep{
			{losses(9, 9, 9), false, 0, false}, {losses(1, 1, 1), false, 1, true}, {losses(7, 7), true, 1, true},
		}, "[]", ""},
		{"other data, and a site that is away", ledger.NewestRules, []evaluationStep{
			{losses(9, 9, 9), false, 0, false},
			{losses(2, 2, 8), false, 1, true},
			{losses(1, 1), false, 1, false},
			{losses(1, 1, 7), false, 3, true},
		}, "[]", "1 of 4 evaluations lack a site"},
		{"other data, and a site that never joins", ledger.NewestRules, []evaluationStep{
			{losses(8, 9), false, 0, false}, {losses(2, 3), false, 1, false}, {losses(4, 5), false, 1, false},
		}, "[]", "the best model is that of the other sites' data"},
		{"other data, and a site that joins late", ledger.NewestRules, []evaluationStep{
			{losses(8, 9), false, 0, false}, {losses(2, 3), false, 1, false}, {losses(2, 3, 9), false, 2, true},
		}, "[1]", "kept as models/1.safetensors"},
		{"one site gives no evidence, until another joins", ledger.NewestRules, []evaluationStep{
			{losses(9), false, 0, false}, {losses(1), false, 1, false}, {losses(1, 5, 9), false, 2, true}, {losses(0), false, 2, false},
		}, "[1]", "3 of 4 evaluations lack a site"},
		{"other data, and a retired site", ledger.NewestRules, []evaluationStep{
			{losses(7, 8, 9), false, 0, false}, {losses(1, 2, 3), false, 1, true}, {losses(7, 8), true, 2, true},
		}, "[1]", "kept as models/1.safetensors"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := playEvaluations(t, c.rules, c.steps)
			if got := fmt.Sprint(r.Journal.Membership.EarlierBests); got != c.earlier {
				t.Errorf("the earlier best versions are %s, want %s", got, c.earlier)
			}
			warnings := finalCheck{&r.config, r.Ledger, r.Journal, r.Problem, &record.Summary{}}.listFindings()
			if !strings.Contains(fmt.Sprint(warnings), c.warning) {
				t.Errorf("no warning has %q: %q", c.warning, warnings)
			}
		})
	}
}

func TestAPartialEvaluationOfManyClientsDoesNotStop(t *testing.T) {
	steps := []evaluationStep{{losses: []float64{8, 9}}, {losses: []float64{2, 3}, best: 1}}
	playEvaluations(t, ledger.NewestRules, steps, fmt.Sprint("clients.count=", maxSites+1))
}

func TestPatienceWaitsForASiteThatHasNotJoined(t *testing.T) {
	for rules, want := range map[ledger.Rules]ledger.Kind{ledger.NewestRules: 0, semantics.Release090: ledger.Stop} {
		steps := []evaluationStep{{losses: []float64{8, 9}}, {losses: []float64{2, 3}, best: 1}}
		r := playEvaluations(t, rules, steps, "stop.patience=1")
		worse, worst := problem.Metrics{{Name: "loss", Value: 5}}, problem.Metrics{{Name: "loss", Value: 6}}
		both := []problem.Own{{Client: 0, Samples: 5, Metrics: worse}, {Client: 1, Samples: 5, Metrics: worst}}
		if err := r.Validated(2, both); err != nil {
			t.Fatal(err)
		}
		if next, err := r.Evaluated(2, worse, 0); err != nil || next.Kind != want {
			t.Errorf("rules %d, after a worse evaluation: %v, %v", rules, next.Kind, err)
		}
	}
}

func TestOneSiteDoesNotReachTheTarget(t *testing.T) {
	playEvaluations(t, ledger.NewestRules, []evaluationStep{{losses: []float64{8}}, {losses: []float64{2}, best: 1}})
	playEvaluations(t, ledger.NewestRules, []evaluationStep{
		{losses: []float64{8}, best: -1}, {losses: []float64{2}, best: -1}, {losses: []float64{2, 9, 9}, best: 2, decides: true},
	}, "clients.own_data=true")
}

func TestFinalIsNeverAnEarlierVersionsValue(t *testing.T) {
	r := playEvaluations(t, ledger.NewestRules, []evaluationStep{{losses: []float64{8, 8, 8}}})
	if _, err := r.Evaluated(1, problem.Metrics{{Name: "error", Value: 1}}, 0); err != nil {
		t.Fatal(err)
	}
	if all := r.Journal.Summaries(); !math.IsNaN(all["loss"].Final) || all["loss"].Best != 8 || all["error"].Final != 1 {
		t.Errorf("got %+v", all)
	}
}
