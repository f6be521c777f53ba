package timeline

import (
	"math"
	"slices"
	"testing"
)

func newGainRequest(clients []uint32, agreement float64) Request {
	r := newRequest(clients, 400)
	r.MeasuresGain, r.RaisesRate, r.Agreement = true, true, agreement
	return r
}

func TestARoundAdvancesByTheMeasuredGain(t *testing.T) {
	for _, c := range []struct {
		stepSeconds       []float64
		agreement, factor float64
		span              uint64
		steps             []int
	}{
		{[]float64{1, 1, 1, 1}, 1, 1, 4, []int{4, 4, 4, 4}},
		{[]float64{1, 1, 1, 1}, 0.5, 2, 8, []int{4, 4, 4, 4}},
		{[]float64{1, 1.1, 1.1, 1.1}, 0.5, 2, 8, []int{4, 4, 4, 4}}, // rounding down would give three steps
		{[]float64{1, 1}, 0.1, 2, 8, []int{4, 4}},                   // the other machines are lost
		{[]float64{1}, 0.1, 1, 40, []int{40}},                       // short rounds would gain nothing
	} {
		p, clients := measure(c.stepSeconds...)
		r := newGainRequest(clients, c.agreement)
		end, steps := p.Plan(r)
		if factor := r.FindRateFactor(steps); end-400 != c.span || !slices.Equal(steps, c.steps) || math.Abs(factor-c.factor) > 1e-9 {
			t.Errorf("%+v: the round spans %d with the steps %v, at %v times the rate", c, end-400, steps, factor)
		}
	}
}

func TestAFixedRateKeepsLongRounds(t *testing.T) {
	p, clients := measure(1, 1, 1, 1)
	r := newGainRequest(clients, 0.5)
	r.RaisesRate = false
	if end, steps := p.Plan(r); end != 440 || steps[0] != 21 || r.FindRateFactor(steps) != 1 {
		t.Errorf("the round ends at %d with the steps %v", end, steps)
	}
}

func TestTheForecastCountsTheCostOfRounds(t *testing.T) {
	for _, c := range []struct {
		agreement, cost, speedUp, doubled float64
		isCostly                          bool
	}{
		{0.25, 0, 3.5, 6.5, false}, // pure noise
		{1, 0, 1, 1, false},        // the gain may still grow
		{0.25, 1000, 0.1, 0.18, true},
	} {
		p, clients := measure(1, 1, 1, 1)
		for range settlingRounds + minJudgedRounds {
			p.RecordRound(Round{Client: 1, Steps: 4, Duration: int64((4 + c.cost) * second), Metrics: report(1, 0)})
			p.RecordRound(Round{Client: 2, Steps: 4, Metrics: report(1, 0)}) // a round without any time must not count as a cost
			p.Plan(newGainRequest(clients, c.agreement))
		}
		speedUp, doubled := p.Forecast.EstimateSpeedUp()
		_, _, isCostly := p.Forecast.FindCostlyRound()
		if math.Abs(speedUp/c.speedUp-1) > 0.05 || math.Abs(doubled/c.doubled-1) > 0.05 || isCostly != c.isCostly {
			t.Errorf("%+v: the estimates are %v and %v, and costly is %v", c, speedUp, doubled, isCostly)
		}
	}
}
