package privacy

import (
	"fmt"
	"math"
)

// The accountant of DP-SGD uses Rényi differential privacy at one order, which is fixed before
// anything is spent. At a fixed order, "stop before the sum of the costs passes the allowance" is
// valid even if later steps depend on earlier results (Feldman and Zrnic, arXiv 2008.11193).
// Choosing the best order afterwards would not be. Nothing here is replicated, so the last bits may
// differ between machines.

// The range of the Rényi orders that the accountant uses.
const (
	MinOrder = 2
	MaxOrder = 256
)

// The range in which PlanSample searches the noise multiplier.
const (
	minNoiseMultiplier = 1e-3
	maxNoiseMultiplier = 1e6
)

// roundingMargin is the share of the allowance that a plan leaves unused, so that the last round
// fits however the sum of the charges is rounded.
const roundingMargin = 1e-8

// StepCost returns the Rényi divergence of order α of one step of DP-SGD with Poisson sampling rate q
// and noise multiplier z (Mironov, Talwar and Zhang, arXiv 1908.10530, section 3.3):
//
//	r(α) = ln( Σ_{i=0..α} binom(α,i) (1−q)^(α−i) q^i exp((i²−i)/(2z²)) ) / (α−1)
func StepCost(q, z float64, order int) float64 {
	alpha := float64(order)
	if q == 1 {
		return alpha / (2 * z * z)
	}
	// The binomial weights sum to 1, so the sum is 1 + Σ weight·(exp(…) − 1). Keeping the 1 apart
	// preserves the precision of tiny costs, which are multiplied by many steps.
	logExcess, logBinomial := math.Inf(-1), math.Log(alpha)
	for i := 2.0; i <= alpha; i++ {
		logBinomial += math.Log((alpha - i + 1) / i)
		exponent := (i*i - i) / (2 * z * z)
		logExpm1 := exponent + math.Log(-math.Expm1(-exponent))
		logExcess = addLogs(logExcess, logBinomial+(alpha-i)*math.Log1p(-q)+i*math.Log(q)+logExpm1)
	}
	return addLogs(0, logExcess) / (alpha - 1)
}

// addLogs returns ln(exp(a) + exp(b)).
func addLogs(a, b float64) float64 {
	if a, b = max(a, b), min(a, b); math.IsInf(a, 0) {
		return a
	}
	return a + math.Log1p(math.Exp(b-a))
}

// Allowance returns the total cost at order α that still gives (ε, δ)-differential privacy (Canonne,
// Kamath and Steinke, arXiv 2004.00010, proposition 12). It is negative if α is too low for ε.
//
//	A(α) = ε − ln(1 − 1/α) + ln(δα)/(α−1)
func Allowance(epsilon, delta float64, order int) float64 {
	alpha := float64(order)
	return epsilon - math.Log1p(-1/alpha) + math.Log(delta*alpha)/(alpha-1)
}

// BestOrder returns the order for a budget: the one with the largest A(α)/α, since the cost of a
// step is roughly proportional to α.
func BestOrder(epsilon, delta float64) int {
	best := MinOrder
	for order := MinOrder + 1; order <= MaxOrder; order++ {
		if Allowance(epsilon, delta, order)/float64(order) > Allowance(epsilon, delta, best)/float64(best) {
			best = order
		}
	}
	return best
}

// SampleSettings are the inputs of PlanSample.
type SampleSettings struct {
	Epsilon, Delta float64 // the guarantee for one item of a client's data, over the whole run
	Clip           float64 // C: the bound on the norm of one item's gradient
	Rate           float64 // q: the probability with which an item is in a step's batch
	Steps          int     // steps in a round
	Rounds         int     // rounds that a client may begin
}

// SamplePlan is the plan of a run with record-level privacy.
type SamplePlan struct {
	SampleSettings
	Order           int     // α: the Rényi order at which the run is accounted
	NoiseMultiplier float64 // z: the noise on a step's sum of gradients has the standard deviation z·C
}

// PlanSample returns the plan with the least noise for which all rounds stay within the budget, at
// the order that suits the budget: BestOrder.
func PlanSample(s SampleSettings) (SamplePlan, error) {
	isPositive := min(s.Epsilon, s.Delta, s.Clip, s.Rate) > 0 && min(s.Steps, s.Rounds) > 0
	if !isPositive || math.IsInf(max(s.Epsilon, s.Clip), 0) || s.Delta >= 1 || s.Rate > 1 {
		return SamplePlan{}, fmt.Errorf("cannot plan DP-SGD for %+v: all must be positive, delta below 1, and the rate at most 1", s)
	}
	p, isFeasible := s.planAtOrder(BestOrder(s.Epsilon, s.Delta))
	if !isFeasible {
		return SamplePlan{}, fmt.Errorf("no amount of noise reaches epsilon %g at delta %g with this accountant: raise epsilon", s.Epsilon, s.Delta)
	}
	return p, nil
}

// PlanSampleAtBestOrder is PlanSample at the order that needs the least noise. At a low sampling rate
// a step's cost grows much faster than the order, so that order is below BestOrder. The settings are
// known before anything is spent, so the order is still fixed in advance.
func PlanSampleAtBestOrder(s SampleSettings) (SamplePlan, error) {
	best, err := PlanSample(s)
	for _, direction := range []int{-1, 1} { // the noise has one minimum over the orders
		for order := best.Order + direction; err == nil && order >= MinOrder && order <= MaxOrder; order += direction {
			p, isFeasible := s.planAtOrder(order)
			if !isFeasible || p.NoiseMultiplier >= best.NoiseMultiplier {
				break
			}
			best = p
		}
	}
	return best, err
}

func (s SampleSettings) planAtOrder(order int) (p SamplePlan, isFeasible bool) {
	perStep := Allowance(s.Epsilon, s.Delta, order) * (1 - roundingMargin) / (float64(s.Rounds) * float64(s.Steps))
	tooLow, enough := minNoiseMultiplier, maxNoiseMultiplier
	if StepCost(s.Rate, enough, order) > perStep {
		return p, false
	}
	for range 50 {
		if z := math.Sqrt(tooLow * enough); StepCost(s.Rate, z, order) <= perStep {
			enough = z
		} else {
			tooLow = z
		}
	}
	return SamplePlan{SampleSettings: s, Order: order, NoiseMultiplier: enough}, true
}

// RoundCost returns the cost of one round at an order, which need not be the plan's own.
func (p SamplePlan) RoundCost(order int) float64 {
	return float64(p.Steps) * StepCost(p.Rate, p.NoiseMultiplier, order)
}
