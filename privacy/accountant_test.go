package privacy

import (
	"bytes"
	"cmp"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"

	"weir/internal/json"
	"weir/internal/suite"
)

var hospitalSettings = SampleSettings{Epsilon: 2, Delta: 1e-5, Clip: 1, Rate: 0.02, Steps: 10, Rounds: 30}

// The values are those of dp-accounting 0.6.0 and Opacus 1.6.0.
func TestAccountantGoldens(t *testing.T) {
	plan, err := PlanSample(hospitalSettings)
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range [][2]float64{
		{50 * StepCost(0.01, 2.5, 5), 0.002180757},
		{50 * StepCost(0.01, 2.5, 50), 0.02384604},
		{50 * StepCost(0.01, 2.5, 100), 167.41631},
		{600 * StepCost(0.04, 2, 4), 0.5584800},
		{600 * StepCost(0.04, 2, 10), 1.5115994},
		{float64(BestOrder(2, 1e-5)), 10},
		{Allowance(2, 1e-5, 10), 1.0819894},
		{float64(BestOrder(8, 1e-5)), 4},
		{Allowance(8, 1e-5, 4), 4.9121384},
		{plan.NoiseMultiplier, 1.1671927},
		{StepCost(1, 2, 8), 1},                            // the Gaussian mechanism: α/(2z²)
		{StepCost(1e-9, 1, 2), 1e-18 * 1.718281828459045}, // q²(e − 1), which a plain sum would round to 0
	} {
		if !(math.Abs(c[0]/c[1]-1) < 1e-6) {
			t.Errorf("golden %d: got %.9g, want %.9g", i, c[0], c[1])
		}
	}
}

func drawSampleSettings(random *rand.Rand) SampleSettings {
	between := func(low, high float64) float64 { return low * math.Pow(high/low, random.Float64()) }
	return SampleSettings{
		Epsilon: between(0.2, 30), Delta: between(1e-9, 1e-3), Clip: 1, Rate: min(1, between(1e-3, 1.5)),
		Steps: int(between(1, 200)), Rounds: int(between(1, 500)),
	}
}

func TestASamplePlanPaysForExactlyItsRounds(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		p, err := PlanSample(drawSampleSettings(random))
		cost, allowance, spent := p.RoundCost(p.Order), Allowance(p.Epsilon, p.Delta, p.Order), 0.0
		for range p.Rounds {
			spent += cost
		}
		if err != nil || !(spent <= allowance && spent > allowance*(1-1e-6)) {
			t.Errorf("%+v spends %g of %g: %v", p, spent, allowance, err)
		}
	}
}

func TestImpossibleSamplePlansAreRefused(t *testing.T) {
	for _, change := range []func(*SampleSettings){
		func(s *SampleSettings) { s.Epsilon = 0.001 },
		func(s *SampleSettings) { s.Epsilon = math.NaN() },
		func(s *SampleSettings) { s.Epsilon = math.Inf(1) },
		func(s *SampleSettings) { s.Delta = 0 },
		func(s *SampleSettings) { s.Clip = 0 },
		func(s *SampleSettings) { s.Rate = 1.1 },
		func(s *SampleSettings) { s.Steps = 0 },
		func(s *SampleSettings) { s.Rounds = 0 },
	} {
		s := hospitalSettings
		change(&s)
		if p, err := PlanSample(s); err == nil {
			t.Errorf("planned %+v", p)
		}
	}
}

// dpAccountingScript prints each plan's epsilon: at the plan's order, and at the library's best one.
const dpAccountingScript = `
import json, sys
import dp_accounting as dp

def epsilon(p, orders):
    step = dp.PoissonSampledDpEvent(p["Rate"], dp.GaussianDpEvent(p["NoiseMultiplier"]))
    return dp.rdp.RdpAccountant(orders).compose(step, p["Steps"] * p["Rounds"]).get_epsilon(p["Delta"])

print(json.dumps([[epsilon(p, [p["Order"]]), epsilon(p, range(2, 65))] for p in json.load(sys.stdin)]))
`

// Google's dp-accounting must find that each plan has exactly its epsilon. It runs if WEIR_TOOLS or
// python3 has the library.
func TestAccountantAgreesWithDPAccounting(t *testing.T) {
	named := suite.FindTool("dp-accounting/bin/python")
	python := cmp.Or(named, "python3")
	if named == "" && exec.Command(python, "-c", "import dp_accounting").Run() != nil {
		t.Skip("needs dp-accounting: .ci/run --install --full brings it")
	}
	random, plans := rand.New(rand.NewPCG(2, 2)), make([]SamplePlan, 200)
	for i := range plans {
		var err error
		if plans[i], err = PlanSample(drawSampleSettings(random)); err != nil {
			t.Fatal(err)
		}
	}
	input, err := json.Marshal(plans)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(python, "-c", dpAccountingScript)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	output, err := cmd.Output()
	var epsilons [][2]float64
	if err = cmp.Or(err, json.Unmarshal(output, &epsilons)); err != nil || len(epsilons) != len(plans) {
		t.Fatalf("%d results: %v", len(epsilons), err)
	}
	worst, loosest := 0.0, 1.0
	for i, p := range plans {
		difference := math.Abs(epsilons[i][0]/p.Epsilon - 1)
		if !(difference < 1e-6) {
			t.Errorf("%+v: dp-accounting gives epsilon %.9g", p, epsilons[i][0])
		}
		worst, loosest = max(worst, difference), min(loosest, epsilons[i][1]/p.Epsilon)
	}
	t.Logf("largest relative difference: %.2g; another order would give at best %.2f of epsilon", worst, loosest)
}
