package timeline

import (
	"math"

	"weir/portable"
	"weir/problem"
)

// The ranks of a script for torchrun take equal steps, so the slowest machine sets the pace. The script's length is unknown, and
// it ends a round early when it validates or saves: see docs/ddp.md#how-it-works.

const (
	// During its first steps a model changes so fast that long rounds and steps from an outdated version do lasting harm.
	firstOverlappedStep = 100
	// From rounds of MinRoundSteps to those of longRoundSteps, a lower rate with more momentum replaces the script's rate.
	longRoundSteps = 16
)

// Reported is how far a script for torchrun has come on one machine.
type Reported struct {
	Position, Clock   uint64
	Collectives       uint64
	CollectiveSeconds float64
}

// RecordPosition notes the metrics of a round that RecordRound has seen.
func (p *Planner) RecordPosition(client uint32, metrics problem.Metrics) {
	p.Clients[client].Reported = Reported{
		Position: uint64(readMetric(metrics, problem.EndMetric)), Clock: uint64(readMetric(metrics, problem.ClockMetric)),
		Collectives:       uint64(readMetric(metrics, problem.CollectivesMetric)),
		CollectiveSeconds: readMetric(metrics, problem.CollectiveSecondsMetric),
	}
}

// FindClock returns the point of the script up to which the newest version has the steps of all given clients.
func (p *Planner) FindClock(clients []uint32) uint64 {
	clock := uint64(math.MaxUint32)
	for _, id := range clients {
		if int(id) >= len(p.Clients) {
			return 0
		}
		clock = min(clock, p.Clients[id].Reported.Clock)
	}
	return clock
}

// Lockstep is the plan of a round that is the same for all machines.
type Lockstep struct {
	Steps   int // of the update, with those that the machines have taken early
	Overlap int // the most steps that may follow the update
	// RateFactor multiplies the script's rates. OuterRateFactor is the factor with which outer.Gain has the momentum for it.
	RateFactor, OuterRateFactor float64
}

// PlanLockstep returns the plan of a round. isAdaptive is that of problem.DDP.
func (p *Planner) PlanLockstep(r Request, isAdaptive bool) Lockstep {
	machines := p.listMachines(r.Clients, r.Now)
	if len(machines) == 0 {
		return Lockstep{Steps: 1, RateFactor: 1, OuterRateFactor: 1}
	}
	slowest := machines[len(machines)-1].step
	for i, m := range machines {
		machines[i] = machine{step: 1, overhead: m.overhead / slowest, copying: m.copying / slowest}
	}
	steps := max(MinRoundSteps, math.Ceil(r.findShortestRound(machines)))
	steps = min(steps, float64(r.MaxSteps), max(2, float64(r.Position/2)))
	plan := Lockstep{Steps: int(steps)}
	if r.Position >= firstOverlappedStep {
		plan.Overlap = int(min(math.Ceil(r.findTransfer(machines)), steps/2))
	}
	gain := findShape(machines).FindGain(r.Agreement)
	plan.RateFactor, plan.OuterRateFactor = findRateFactors(gain, steps, isAdaptive, r.RaisesRate)
	return plan
}

// findRateFactors makes a version move as far as DDP would. Adam divides by the noise of one machine's gradient, which is the
// root of the gain larger than that of DDP's, so momentum must make up for that. SGD needs none. In long rounds the machines
// stay closer to each other if their rate is lower, and further momentum makes the rest of the distance.
func findRateFactors(gain, steps float64, isAdaptive, mayLowerRate bool) (own, ofOuter float64) {
	lowest := 1 / gain
	if isAdaptive {
		lowest = 1 / math.Sqrt(gain)
	}
	if own = 1; mayLowerRate {
		length := portable.Log(steps/MinRoundSteps) / portable.Log(longRoundSteps/MinRoundSteps)
		own = portable.Pow(lowest, min(max(length, 0), 1))
	}
	return own, own / lowest
}
