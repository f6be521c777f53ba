package timeline

import (
	"math"
	"testing"

	"weir/problem"
)

func TestLockstepFollowsTheSlowestMachine(t *testing.T) {
	p := Planner{Clients: []Client{{Step: 1e8, Overheads: []float64{16e8}}, {Step: 2e8, Overheads: []float64{4e8}}}}
	for position, want := range map[uint64][2]int{3: {2, 0}, 20: {10, 0}, 99: {16, 0}, 100: {16, 8}} {
		plan := p.PlanLockstep(Request{Position: position, Clients: []uint32{0, 1}, MaxSteps: 1000, Overlaps: true, Agreement: 1}, true)
		if got := [2]int{plan.Steps, plan.Overlap}; got != want {
			t.Errorf("at step %d, the steps and the overlap are %v, want %v", position, got, want)
		}
	}
}

func TestRateAndMomentumMakeTheDistanceOfDDP(t *testing.T) {
	const gain = 4
	for _, c := range []struct {
		steps          float64
		isAdaptive     bool
		rate, momentum float64
	}{{1, true, 1, 0.5}, {4, false, 1, 0}, {8, false, 0.5, 0.5}, {16, true, 0.5, 0.75}, {64, false, 0.25, 0.75}} {
		rate, ofOuter := findRateFactors(gain, c.steps, c.isAdaptive, true)
		if momentum := 1 - ofOuter/gain; math.Abs(rate-c.rate) > 1e-9 || math.Abs(momentum-c.momentum) > 1e-9 {
			t.Errorf("%+v: got the rate %v and the momentum %v", c, rate, momentum)
		}
	}
}

func TestClockIsThatOfTheMachineThatLags(t *testing.T) {
	var p Planner
	for client, clock := range []float64{9, 5, 7} {
		p.RecordRound(Round{Client: uint32(client), AssumedStep: 1})
		p.RecordPosition(uint32(client), problem.Metrics{{Name: problem.ClockMetric, Value: clock}})
	}
	all, some, unknown := p.FindClock([]uint32{0, 1, 2}), p.FindClock([]uint32{0, 2}), p.FindClock([]uint32{0, 3})
	if all != 5 || some != 7 || unknown != 0 {
		t.Errorf("got %d, %d and %d, want 5, 7 and 0", all, some, unknown)
	}
}
