package simulate

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"

	"weir/config"
	"weir/fleet"
	"weir/internal/suite"
	"weir/ledger"
	"weir/problem"
	"weir/record"
	"weir/vec"
)

var attacks = flag.Int("attacks", 1, "seeds with which every policy is attacked")

var often = flag.Float64("often", 0.3, "share of the rounds in which a client of an attack fails")

// misled is a problem that the first three clients solve wrongly at random moments: their work is
// -30 times what it should be.
type misled struct {
	problem.Problem[float32]
	seed  uint64
	often float64
}

func (f misled) fails(client uint32, seq uint64) bool {
	return client < 3 && fleet.Fate(f.seed+99, client, seq).Float64() < f.often
}

// countWrongUpdates returns how many wrong updates passed the norm bound, and how many were sent.
func (f misled) countWrongUpdates(updates []record.UpdateRow) (admitted, sent int) {
	for _, u := range updates {
		if !f.fails(uint32(u.Client), u.Seq) {
			continue
		}
		if sent++; u.Reason != ledger.TooLarge.String() {
			admitted++
		}
	}
	return admitted, sent
}

func (f misled) Operator() problem.Operator[float32] { return misledWork{f.Problem.Operator(), f} }

type misledWork struct {
	problem.Operator[float32]
	misled misled
}

func (o misledWork) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	report, err := o.Operator.Work(ctx, r, x, delta)
	if o.misled.fails(uint32(r.Client), r.Number) {
		vec.Scale(delta, -30)
	}
	return report, err
}

// attack runs a config in which three clients fail.
func attack(t *testing.T, cfg config.Config, often float64) (accuracy float64, f misled, updates []record.UpdateRow) {
	t.Helper()
	accuracy, f, updates, err := tryAttack(t, cfg, often)
	if err != nil {
		t.Fatal(err)
	}
	return accuracy, f, updates
}

// tryAttack is attack for a run that may diverge.
func tryAttack(t *testing.T, cfg config.Config, often float64) (accuracy float64, f misled, updates []record.UpdateRow, err error) {
	t.Helper()
	opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	all := &rows{}
	f = misled{opened.(problem.Problem[float32]), cfg.Seed, often}
	r, err := newRun(t.Context(), cfg, Options{Rows: all}, problem.Problem[float32](f))
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	if err = r.startRun(); err == nil {
		err = r.runEventLoop(t.Context())
	}
	return r.result(err).Summary.Metrics["test_accuracy"].Last10Mean, f, all.updates, err
}

// Three of nine clients whose update is at random moments -30 times what it should be cost at most
// two points of accuracy, and these updates are refused by name. Without a bound the model is lost.
func TestWrongUpdatesCostLittle_Long(t *testing.T) {
	suite.Long(t)
	for policy, stop := range map[string]string{ // after about as many updates each
		"fedavg": "360s", "fedbuff, size: 4": "120s", "fedfix": "120s", "fedasync": "120s", "default": "120s",
	} {
		if policy != "default" && !suite.IsFull() {
			continue
		}
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			for seed := 3; seed < 3+*attacks; seed++ {
				sets := []string{fmt.Sprintf("seed=%d", seed), "stop.time=" + stop}
				if policy != "default" {
					sets = append(sets, "aggregate={kind: "+policy+"}")
				}
				cfg := load(t, "attacked.yaml", sets...)
				result, err := Run(context.Background(), cfg, Options{})
				if err != nil {
					t.Fatal(err)
				}
				honest := result.Summary.Metrics["test_accuracy"].Last10Mean
				attacked, f, updates := attack(t, cfg, *often)
				passed, wrong := f.countWrongUpdates(updates)
				unbounded, _, _, err := tryAttack(t, load(t, "attacked.yaml", append(sets, "aggregate.max_norm=0")...), *often)
				if diverged := (*DivergedError)(nil); !errors.As(err, &diverged) && (err != nil || unbounded > 0.5) {
					t.Errorf("seed %d: without a bound the accuracy is %.3f and the error %v, want a lost model", seed, unbounded, err)
				}
				t.Logf(policy+", seed %d: accuracy %.3f, attacked %.3f; %d of %d wrong updates admitted", seed, honest, attacked, passed, wrong)
				if honest-attacked > 0.02 || 10*passed > wrong {
					t.Errorf("seed %d: accuracy %.3f, attacked %.3f, with %d of %d wrong updates admitted", seed, honest, attacked, passed, wrong)
				}
			}
		})
	}
}

// With unbiased weights a slow client overshoots, which raises the norm bound. Wrong updates must not
// pass for the rest of its long round, whether that client is an attacker (0) or honest (3).
func TestAnOvershootAdmitsFewWrongUpdates_Long(t *testing.T) {
	suite.Long(t)
	for _, durations := range []string{"[20, 1, 1, 1, 1, 1, 1, 1, 1]", "[1, 1, 1, 20, 1, 1, 1, 1, 1]"} {
		cfg := load(t, "attacked.yaml", "aggregate={kind: fedasync, weights: unbiased}", "clients.durations="+durations,
			"stop.time=90s", "evaluate.every=1000", "seed=3")
		_, f, updates := attack(t, cfg, .3)
		if !slices.ContainsFunc(updates, func(u record.UpdateRow) bool { return u.Weight > 2 }) {
			t.Errorf("durations %s: no update overshoots", durations)
		}
		if admitted, wrong := f.countWrongUpdates(updates); wrong < 40 || 20*admitted > wrong {
			t.Errorf("durations %s: %d of %d wrong updates admitted", durations, admitted, wrong)
		}
	}
}

// Clients whose updates have grown past the bound take part again.
func TestClientsThatAreTooLargeAreHeardAgain_Long(t *testing.T) {
	suite.Long(t)
	cfg := load(t, "attacked.yaml", "aggregate={kind: fedbuff, size: 4, max_norm: 0.5}") // most updates are larger
	rows := &rows{}
	result, err := Run(context.Background(), cfg, Options{Rows: rows})
	if err != nil {
		t.Fatal(err)
	}
	refused, last := 0, make([]uint64, cfg.Clients.Count) // version that a client was last heard in
	for _, u := range rows.updates {
		if u.Reason == ledger.TooLarge.String() {
			refused++
		}
		last[u.Client] = max(last[u.Client], u.Version)
	}
	if versions := result.Summary.Versions; refused < len(rows.updates)/4 || slices.Min(last) < versions*3/4 {
		t.Errorf("%d of %d updates refused, clients last heard in versions %v of %d", refused, len(rows.updates), last, versions)
	}
}

// Work that is always wrong does not get in by parts. What the run loses is these clients' data.
func TestWorkThatIsAlwaysWrongStaysOut_Long(t *testing.T) {
	suite.Long(t)
	for _, policy := range []string{"aggregate={kind: fedbuff, size: 4}", "aggregate={}"} {
		_, _, updates := attack(t, load(t, "attacked.yaml", policy, "stop.time=60s", "seed=3"), 1)
		wrong := slices.DeleteFunc(updates, func(u record.UpdateRow) bool { return u.Client >= 3 })
		all := len(wrong)
		passed := len(slices.DeleteFunc(wrong, func(u record.UpdateRow) bool { return u.Reason == ledger.TooLarge.String() }))
		if all < 100 || 10*passed > all {
			t.Errorf("%s: %d of %d wrong updates admitted", policy, passed, all)
		}
	}
}

// With this seed a wrong update comes before there is anything to compare it with. It must not stay
// in the update memory, where it would move every version: the accuracy is 0.69 then.
func TestTheMemoryForgetsAWrongFirstUpdate_Long(t *testing.T) {
	suite.Long(t)
	for _, rules := range []ledger.Rules{ledger.RulesV3, ledger.RulesV4} {
		if accuracy := attackAlways(t, rules, "seed=7"); accuracy < 0.8 {
			t.Errorf("rules %d: accuracy %.3f", rules, accuracy)
		}
	}
}

// Today's defaults begin with longer steps than those of 0.2.0, so a wrong first update moves the
// model further. Single seeds differ by over ten points either way, and the mean must not be worse.
func TestLongerFirstStepsDoNotHelpAttackers_Full(t *testing.T) {
	suite.Full(t)
	var before, now float64
	const seeds = 12
	for seed := 1; seed <= seeds; seed++ {
		before += attackAlways(t, ledger.RulesV3, fmt.Sprint("seed=", seed)) / seeds
		now += attackAlways(t, ledger.RulesV4, fmt.Sprint("seed=", seed)) / seeds
	}
	if now < before {
		t.Errorf("mean accuracy %.3f, and %.3f under the rules of 0.2.0", now, before)
	}
}

// attackAlways returns the accuracy under the given rules if three clients send only wrong updates.
func attackAlways(t *testing.T, rules ledger.Rules, sets ...string) float64 {
	t.Helper()
	if rules == ledger.RulesV3 { // the defaults of that release
		sets = append(sets, "aggregate.fresh=0.5", "selection.kind=random")
	}
	accuracy, _, _ := attack(t, load(t, "attacked.yaml", sets...).UnderRules(rules), 1)
	return accuracy
}

// Under ordered error feedback a refusal also invalidates the pipelined updates behind the refused
// one. The client repeats their rounds, so the coordinator must not see the old ones.
func TestARefusalRecallsPipelinedUpdates(t *testing.T) {
	for _, feedback := range []string{"ef21", "econtrol"} {
		cfg := load(t, "attacked.yaml", "aggregate={kind: fedbuff, size: 4}", "local.pipeline=1", "stop.time=60s",
			"compress={kind: topk, density: 0.3, feedback: "+feedback+"}", "clients.link={latency: 1s}")
		_, _, updates := attack(t, cfg, .3)
		reasons := map[string]int{}
		for _, u := range updates {
			reasons[u.Reason]++
		}
		if len(reasons) != 2 || reasons[ledger.TooLarge.String()] == 0 {
			t.Errorf("%s: the reasons are %v, want none but too large", feedback, reasons)
		}
	}
}
