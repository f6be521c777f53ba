package privacy

import (
	"math"
	"math/bits"
	"strings"
	"testing"
)

// documentedTarget is the run of configs/fashion-client-privacy.yaml.
var documentedTarget = NoiseTarget{Epsilon: 2, Delta: 1e-5, Clip: 0.25, Versions: 140, Separation: 14, Dim: 7850}

func mustPlanNoise(t testing.TB, target NoiseTarget) NoisePlan {
	t.Helper()
	plan, err := PlanNoise(target)
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

// The expected values come from dp-accounting 0.6.0 (mu and epsilon), jax_privacy 2.0.0 (sensitivity
// and error), and a planner written with SciPy (the plan).
func TestNoisePlanGoldens(t *testing.T) {
	plan := mustPlanNoise(t, documentedTarget)
	for name, c := range map[string]struct{ got, want float64 }{
		"1/mu at epsilon 1":      {1 / GaussianMu(1, 1e-5), 3.7306316},
		"1/mu at epsilon 2":      {1 / GaussianMu(2, 1e-5), 1.9938124},
		"1/mu at epsilon 8":      {1 / GaussianMu(8, 1e-5), 0.6002291},
		"epsilon at mu 1":        {GaussianEpsilon(1, 1e-5), 4.3771781},
		"epsilon at mu 2":        {GaussianEpsilon(2, 0.01), 5.9978925},
		"sensitivity, T = 200":   {toeplitzSensitivity(200, 15, 10, 0.875, 0.5), 5.0185820},
		"error, T = 200":         {accumulatedError(200, 0.875, 0.5), 2.2966458},
		"sensitivity, T = 1000":  {toeplitzSensitivity(1000, 100, 10, 0.96875, 0.25), 4.5991450},
		"error, T = 1000":        {accumulatedError(1000, 0.96875, 0.25), 2.9175882},
		"planned decay":          {plan.Decay, 0.875},
		"planned scale":          {plan.Scale, 0.6187184},
		"planned sensitivity":    {plan.Sensitivity, 5.8127319},
		"planned sigma":          {plan.Sigma, 2.8973885},
		"replacement, times 100": {math.Round(100 * documentedTarget.ReplacementEpsilon()), 439},
	} {
		if !(math.Abs(c.got/c.want-1) <= 1e-6) {
			t.Errorf("%s: got %.9g, want %.9g", name, c.got, c.want)
		}
	}
}

func TestGaussianDeltaAgreesWithErfc(t *testing.T) {
	cdf := func(x float64) float64 { return math.Erfc(-x/math.Sqrt2) / 2 }
	for epsilon := 0.01; epsilon <= 100; epsilon *= 1.3 {
		for _, delta := range []float64{0.5, 1e-2, 1e-5, 1e-9, 1e-15} {
			mu := GaussianMu(epsilon, delta)
			got := cdf(mu/2-epsilon/mu) - math.Exp(epsilon)*cdf(-mu/2-epsilon/mu)
			if back := GaussianEpsilon(mu, delta); !(math.Abs(got/delta-1) < 1e-8 && math.Abs(back/epsilon-1) < 1e-8) {
				t.Errorf("epsilon %g, delta %g: mu %g gives delta %g and epsilon %g", epsilon, delta, mu, got, back)
			}
		}
	}
}

// An exhaustive search over the patterns, with M as a plain matrix, finds the planned sensitivity.
func TestNoPatternExceedsThePlannedSensitivity(t *testing.T) {
	const versions = 14
	for _, separation := range []int{1, 2, 3, 5, 14, 20} {
		for _, independent := range []bool{false, true} {
			target := documentedTarget
			target.Versions, target.Separation, target.Independent = versions, separation, independent
			plan := mustPlanNoise(t, target)
			column := [versions]float64{1}
			for i := 1; i < versions; i++ {
				column[i] = plan.Scale * math.Pow(plan.Decay, float64(i-1))
			}
			largest, maxOnes := 0.0, 0
		patterns:
			for pattern := range uint(1 << versions) {
				for gap := 1; gap < separation; gap++ {
					if pattern&(pattern>>gap) != 0 {
						continue patterns
					}
				}
				squares := 0.0
				for row := range versions {
					sum := 0.0
					for j := range row + 1 {
						sum += column[row-j] * float64(pattern>>j&1)
					}
					squares += sum * sum
				}
				largest, maxOnes = max(largest, math.Sqrt(squares)), max(maxOnes, bits.OnesCount(pattern))
			}
			if math.Abs(largest/plan.Sensitivity-1) > 1e-12 || maxOnes != target.Participations() || independent && plan.Scale != 0 {
				t.Errorf("%+v: the search found sensitivity %g and %d participations, but the plan is %+v", target, largest, maxOnes, plan)
			}
		}
	}
}

func TestImpossibleNoiseTargetsNameTheirKey(t *testing.T) {
	for want, change := range map[string]func(*NoiseTarget){
		"privacy.epsilon: must be above":          func(t *NoiseTarget) { t.Epsilon = math.NaN() },
		"privacy.epsilon: must be larger":         func(t *NoiseTarget) { t.Epsilon, t.Delta = 1e-9, 1e-12 },
		"privacy.clip: must":                      func(t *NoiseTarget) { t.Clip = 1e-200 },
		"stop.versions: must":                     func(t *NoiseTarget) { t.Versions = 0 },
		"stop.versions: must be from 1 to 100000": func(t *NoiseTarget) { t.Versions = maxPlannedVersions + 1 },
		"aggregate.separation: must":              func(t *NoiseTarget) { t.Separation = -1 },
	} {
		target := documentedTarget
		change(&target)
		if _, err := PlanNoise(target); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got error %v, want %s", err, want)
		}
	}
}
