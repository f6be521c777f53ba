package timeline

import "weir/outer"

// The first rounds measure the machines, and so say nothing about the cost of the later ones.
const settlingRounds, minJudgedRounds = 4, 4

// Forecast adds up the plans of a run's rounds. Its times are in steps of the fastest machine.
type Forecast struct {
	Rounds int
	Steps  float64 // of the script alone
	Time   float64 // that the rounds take, with their own cost
	// DoubledTime is an estimate of Time on twice as many machines.
	DoubledTime float64

	// These leave out the settlingRounds. MaxSteps is what the rounds would replace at the largest possible gain.
	MaxSteps, Training, Cost float64
	StepNanos                float64 // of the fastest machine in the newest plan
}

// record adds the plan of a round, with the times that measurePlan returns.
func (f *Forecast) record(r Request, machines []machine, span uint64, training, cost float64) {
	f.Rounds, f.Steps, f.Time = f.Rounds+1, f.Steps+float64(span), f.Time+training+cost
	f.DoubledTime += (training + cost) / r.estimateGainOfDoubling(machines)
	if f.Rounds > settlingRounds {
		best := r
		best.Agreement = 0
		f.MaxSteps += float64(training*best.findPace(machines, training)) / r.StepFactor
		f.Training, f.Cost = f.Training+training, f.Cost+cost
	}
}

// measurePlan returns the times of a round's steps and of its own cost, in steps of the fastest machine.
func (r Request) measurePlan(machines []machine, span uint64, steps []int) (training, cost float64) {
	overlap, total := r.countOverlap(machines, r.Position+span, steps), 0.0
	for _, m := range machines {
		if steps[m.index] > 0 {
			own := float64(float64(steps[m.index]) * m.step)
			pause := max(m.copying, m.overhead-float64(float64(overlap[m.index])*m.step))
			training, total = max(training, own), max(total, own+pause)
		}
	}
	return training, total - training
}

// EstimateSpeedUp returns how many times sooner than the fastest machine alone the rounds end, and the same for twice as many
// machines. Both leave out the start and the validations. They are 0 during the first rounds.
func (f *Forecast) EstimateSpeedUp() (present, doubled float64) {
	if f.Rounds <= settlingRounds {
		return 0, 0
	}
	return f.Steps / f.Time, f.Steps / f.DoubledTime
}

// FindCostlyRound returns the seconds of a mean round, if the rounds cost more than their machines could gain at best.
func (f *Forecast) FindCostlyRound() (training, cost float64, isCostly bool) {
	rounds := f.Rounds - settlingRounds
	if rounds < minJudgedRounds || f.MaxSteps >= f.Training+f.Cost {
		return 0, 0, false
	}
	seconds := f.StepNanos / 1e9 / float64(rounds)
	return f.Training * seconds, f.Cost * seconds, true
}

// estimateGainOfDoubling returns the factor by which twice as many machines would raise the pace. The agreement of the updates has
// a part that they share, and noise, which more machines halve.
func (r Request) estimateGainOfDoubling(machines []machine) float64 {
	shape := findShape(machines)
	if !r.MeasuresGain || shape.Limit <= 1 {
		return 1
	}
	gain := shape.FindGain(r.Agreement)
	shared := (1/gain - 1/shape.Limit) / (1 - 1/shape.Limit)
	return outer.FindPace(1 / (shared + (1-shared)/(2*shape.Limit)) / gain)
}

// findShape returns the shape of a round in which each machine's steps follow its speed.
func findShape(machines []machine) outer.RoundShape {
	speeds := make([]float64, len(machines))
	for i, m := range machines {
		speeds[i] = 1 / m.step
	}
	return outer.NewRoundShape(speeds, nil)
}

// FindRateFactor returns the factor of the scripts' learning rates in a round with the given steps.
func (r Request) FindRateFactor(steps []int) float64 {
	if !r.RaisesRate {
		return 1
	}
	counts := make([]float64, len(steps))
	for i, n := range steps {
		counts[i] = float64(n)
	}
	return outer.NewRoundShape(counts, nil).FindRateFactor(r.Agreement)
}
