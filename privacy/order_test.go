package privacy

import (
	"math/rand/v2"
	"testing"
)

// The oracle tries every order.
func TestNoOrderNeedsLessNoiseThanThePlanned(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 40 {
		s := drawSampleSettings(random)
		p, err := PlanSampleAtBestOrder(s)
		if err != nil {
			t.Fatal(err)
		}
		steps := float64(s.Rounds) * float64(s.Steps)
		if cost := steps * StepCost(s.Rate, p.NoiseMultiplier, p.Order); cost > Allowance(s.Epsilon, s.Delta, p.Order) {
			t.Errorf("%+v exceeds its allowance", p)
		}
		for order := MinOrder; order <= MaxOrder; order++ {
			if steps*StepCost(s.Rate, 0.9999*p.NoiseMultiplier, order) <= Allowance(s.Epsilon, s.Delta, order) {
				t.Errorf("%+v: order %d needs less noise", p, order)
			}
		}
	}
}

func TestALowSamplingRateGetsALowerOrder(t *testing.T) {
	for _, rate := range []float64{0.02, 0.001} {
		s := hospitalSettings
		s.Rate = rate
		fixed, _ := PlanSample(s)
		planned, _ := PlanSampleAtBestOrder(s)
		t.Logf("rate %g: z %.7f at order %d, %.7f at order %d", rate,
			fixed.NoiseMultiplier, fixed.Order, planned.NoiseMultiplier, planned.Order)
		if planned.Order >= fixed.Order || planned.NoiseMultiplier >= fixed.NoiseMultiplier {
			t.Errorf("rate %g: %+v is no better than %+v", rate, planned, fixed)
		}
	}
}
