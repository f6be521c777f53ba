package timeline

import (
	"slices"
	"testing"

	"weir/problem"
)

func TestARoundHidesItsTransfersBehindHalfOfItsSteps(t *testing.T) {
	for name, c := range map[string]struct {
		stepSeconds       []float64
		overhead, copying float64
		position          uint64
		steps, overlap    []int
	}{
		"fast links":     {[]float64{1, 1}, 0.25, 0, 400, []int{4, 4}, []int{0, 0}},
		"slow links":     {[]float64{1, 1}, 8, 0, 400, []int{16, 16}, []int{8, 8}},
		"a slow machine": {[]float64{1, 8}, 2, 0, 400, []int{10, 1}, []int{2, 0}},
		"slow copies":    {[]float64{1, 1}, 5, 2, 400, []int{20, 20}, []int{3, 3}},
		"a validation":   {[]float64{1, 1}, 8, 0, 784, []int{16, 16}, []int{0, 0}},
		"one machine":    {[]float64{1}, 8, 0, 400, []int{80}, []int{0}},
	} {
		p, clients := measure(c.stepSeconds...)
		for i, seconds := range c.stepSeconds {
			metrics := append(problem.Metrics{{Name: problem.ExchangeSecondsMetric, Value: c.copying}}, report(seconds, 0)...)
			p.RecordRound(Round{Client: uint32(i), Steps: 1, Metrics: metrics, Duration: int64((seconds + c.overhead) * second)})
		}
		r := newRequest(clients, c.position)
		r.MeasuresGain, r.RaisesRate, r.Agreement, r.Overlaps = true, true, 1, true
		end, steps := p.Plan(r)
		if overlap := p.PlanOverlap(r, end, steps); !slices.Equal(steps, c.steps) || !slices.Equal(overlap, c.overlap) {
			t.Errorf("%s: of the steps %v, %v follow the update; want %v and %v", name, steps, overlap, c.steps, c.overlap)
		}
	}
}
