package timeline

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/problem"
)

const second = 1e9

// measure returns a planner whose clients have these seconds for a step.
func measure(stepSeconds ...float64) (*Planner, []uint32) {
	p, clients := new(Planner), []uint32{}
	for i, seconds := range stepSeconds {
		p.RecordRound(Round{Client: uint32(i), Steps: 1, IsFirst: true, Metrics: report(seconds, 0)})
		clients = append(clients, uint32(i))
	}
	return p, clients
}

func report(stepSeconds, validationSeconds float64) problem.Metrics {
	return problem.Metrics{
		{Name: problem.StepSecondsMetric, Value: stepSeconds}, {Name: problem.ValidationSecondsMetric, Value: validationSeconds},
	}
}

func newRequest(clients []uint32, position uint64) Request {
	return Request{
		Timeline: problem.Timeline{Steps: 1600, Epoch: 400}, Position: position, End: position,
		Clients: clients, MaxSteps: 1000, StepFactor: 1,
	}
}

func TestARoundAdvancesByTheRootOfTheTotalSpeed(t *testing.T) {
	for _, c := range []struct {
		stepSeconds []float64
		factor      float64
		want        []int
	}{
		{[]float64{1}, 1, []int{40}},
		{[]float64{1, 1, 1, 1}, 1, []int{20, 20, 20, 20}},
		{[]float64{1, 1, 1, 1}, 1.5, []int{30, 30, 30, 30}},
		{[]float64{8, 4, 2, 1}, 1, []int{3, 7, 14, 29}},
	} {
		p, clients := measure(c.stepSeconds...)
		r := newRequest(clients, 400)
		r.StepFactor = c.factor
		if end, steps := p.Plan(r); end != 440 || !slices.Equal(steps, c.want) {
			t.Errorf("times %v, factor %v: the round ends at %d with the steps %v, want 440 and %v", c.stepSeconds, c.factor, end, steps, c.want)
		}
	}
}

func TestANewClientTakesOneStep(t *testing.T) {
	if end, steps := new(Planner).Plan(newRequest([]uint32{0, 1}, 0)); end != 1 || !slices.Equal(steps, []int{1, 1}) {
		t.Errorf("the first round ends at %d with the steps %v", end, steps)
	}
	p, _ := measure(1)
	if end, steps := p.Plan(newRequest([]uint32{0, 1}, 400)); end != 440 || !slices.Equal(steps, []int{40, 1}) {
		t.Errorf("with a new client the round ends at %d with the steps %v", end, steps)
	}
}

func TestARepeatedRoundKeepsItsEnd(t *testing.T) {
	p, _ := measure(1, 1, 1, 1)
	r := newRequest([]uint32{3}, 400)
	r.End = 433
	if end, steps := p.Plan(r); end != 433 || steps[0] != 33 {
		t.Errorf("the round ends at %d with the steps %v", end, steps)
	}
}

func TestSlowTransfersLengthenTheRounds(t *testing.T) {
	for overhead, wantSpan := range map[float64]uint64{0.1: 40, 4: 80, 1000: 100} {
		p, clients := measure(1, 1, 1, 1)
		p.RecordRound(Round{Client: 2, Steps: 20, Duration: int64((20 + overhead) * second), Metrics: report(1, 0)})
		if end, _ := p.Plan(newRequest(clients, 400)); end-400 != wantSpan {
			t.Errorf("with transfers of %v s a round spans %d steps, want %d", overhead, end-400, wantSpan)
		}
	}
}

func TestASlowValidationHoldsUpNobody(t *testing.T) {
	p, clients := measure(1, 1, 8)
	p.RecordBoundary(Boundary{Version: 10, Position: 400}, true)
	r := newRequest(clients, 400)
	if _, steps := p.Plan(r); !slices.Equal(steps, []int{28, 28, 0}) {
		t.Errorf("before any validation is measured, the steps are %v", steps)
	}
	for client := range uint32(2) {
		p.RecordRound(Round{Client: client, Steps: 28, Duration: 38 * second, Metrics: report(1, 10)})
	}
	// The slow client needs 80 s. Each round takes 28 s.
	for now, wantSteps := range map[int64]int{38: 0, 66: 1, 94: 3} {
		r.Now = now * second
		if _, steps := p.Plan(r); steps[2] != wantSteps {
			t.Errorf("after %d s the steps are %v, want %d for the slow client", now, steps, wantSteps)
		}
	}
}

// Whatever the machines and the script, rounds end at every boundary and at the end, and somebody trains in each.
func TestRoundsTileTheTimeline(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		times := make([]float64, 1+random.IntN(6))
		for i := range times {
			times[i] = math.Exp(3 * random.NormFloat64())
		}
		p, clients := measure(times...)
		r := newRequest(clients, 0)
		r.Timeline = problem.Timeline{Steps: 1 + random.Uint64N(3000), Epoch: 1 + random.Uint64N(500), InEpoch: random.Uint64N(100)}
		r.Timeline.Intervals, r.MaxSteps = []uint64{1 + random.Uint64N(700)}, 1+random.IntN(100)
		r.MeasuresGain = random.IntN(2) == 0
		r.RaisesRate, r.Agreement = r.MeasuresGain && random.IntN(2) == 0, 2*random.Float64()
		for r.Position < r.Timeline.Steps {
			end, steps := p.Plan(r)
			if end <= r.Position || end > r.Timeline.FindBoundary(r.Position) || slices.Max(steps) < 1 || slices.Max(steps) > r.MaxSteps {
				t.Fatalf("%+v with the times %v: the round ends at %d with the steps %v", r, times, end, steps)
			}
			for i, n := range steps {
				if n > 0 {
					p.RecordRound(Round{Client: clients[i], Steps: n, Metrics: report(times[i], random.Float64()*times[i]*50)})
				}
			}
			if r.Position, r.End = end, end; r.Timeline.IsBoundary(end) {
				p.RecordBoundary(Boundary{Position: end}, true)
			}
		}
	}
}

func TestClientsWithTheSameFirstBatchesAreFoundOnce(t *testing.T) {
	p, _ := measure(1, 1, 1)
	for _, c := range []struct {
		client   uint32
		checksum float64
		other    int
	}{{0, 0, -1}, {1, 0, -1}, {0, 7, -1}, {0, 7, -1}, {1, math.NaN(), -1}, {1, 8, -1}, {2, 7, 0}, {2, 7, -1}} {
		other, isFound := p.RecordFirstBatches(c.client, problem.Metrics{{Name: problem.FirstBatchesMetric, Value: c.checksum}})
		if isFound != (c.other >= 0) || isFound && other != c.other {
			t.Errorf("%+v: found %d, %v", c, other, isFound)
		}
	}
}

func TestAWindowLetsEveryPlannedUpdateArrive(t *testing.T) {
	if quorum, _ := new(Planner).PlanWindow([]uint32{0, 1}, []int{1, 1}, make([]int, 2)); quorum != 0 {
		t.Error("the first round has a window")
	}
	p, clients := measure(1, 1, 1, 1)
	if quorum, grace := p.PlanWindow(clients, []int{20, 20, 20, 20}, make([]int, 4)); quorum != 27 || grace != 6*second {
		t.Errorf("equal machines get %d ns after %d steps, want a quarter of the round and a step", grace, quorum)
	}
	p, _ = measure(1)
	if _, grace := p.PlanWindow([]uint32{0, 1, 2}, []int{4, 1, 1}, make([]int, 3)); grace < 4*second {
		t.Errorf("the first steps of new machines close the round after %d ns", grace)
	}
}

func TestTheSpeedDoesNotLagBehindTheGain(t *testing.T) {
	p, clients := measure(2, 2, 2, 2)
	for _, agreement := range []float64{1, 0.8, 0.6, 0.4} {
		r := newRequest(clients, 0)
		r.MeasuresGain, r.Agreement = true, agreement
		span, steps := p.Plan(r)
		if got, want := p.Speed.FindStepSeconds(), 2*float64(steps[0])/float64(span); math.Abs(got-want) > 1e-9 {
			t.Errorf("at an agreement of %g, a step of the timeline takes %g s, and by the plan %g s", agreement, got, want)
		}
	}
}
