// Package timeline plans the rounds of a script that calls weir.prepare. The run follows the steps that the script takes
// alone. A round in which the fastest machine takes H steps advances the run by H times a pace. That pace follows from the
// gain that outer.Gain has measured. With outer.Pooled it is sqrt(S), for machines of the total speed S in units of the fastest.
// See docs/one-script-reference.md#how-it-works.
//
// The leader logs its plans (replica.ScriptPlan), so a change here needs no new semantics version. Only the logs of
// releases 0.8.0 and 0.9.0 have no plans, and replay through this package. The first change of a result must leave
// them a copy of it; the tests of their stored runs fail otherwise.
package timeline

import (
	"cmp"
	"math"
	"slices"

	"weir/fleet"
	"weir/outer"
	"weir/problem"
)

const (
	// MinRoundSteps is the shortest round of the fastest machine, if the scripts raise their rate. Shorter rounds gain little,
	// and lose more to uneven steps.
	MinRoundSteps = 4
	// Otherwise a run has the root of its length as rounds, and at least usualRounds: the momentum builds up over the first ones.
	usualRounds = 20
	// Slow transfers and slow machines lengthen the rounds, but leave at least minRounds. With fewer, error feedback
	// cannot make up for a sparse update before the run ends.
	minRounds = 16
	// maxOverheadShare is the time of a round's transfers, relative to its training, beyond which rounds grow.
	maxOverheadShare = 0.1
	// overheadSamples is the number of rounds whose shortest overhead counts, since a stall or a restart only adds to it.
	overheadSamples = 3
	// A client that is slowRatio times slower than the fastest skips the round after the first boundary, since
	// nobody knows yet how long the script validates.
	slowRatio = 2
	// maxRememberedVersions is more than the versions that wait for their evaluation.
	maxRememberedVersions = 16
)

// Planner holds what a run has measured of its clients. Its exported fields are stored in snapshots.
type Planner struct {
	BatchesPerStep uint64 // 0 until the first update
	Clients        []Client
	Boundaries     []Boundary // the newest ones
	Forecast       Forecast
	Speed          Speed
	JudgedRate     JudgedRate // the first that was reported for the newest boundary
	HasSwung       bool       `json:",omitzero"` // see RecordStepCosines
}

// Client has the times of one client, in nanoseconds.
type Client struct {
	Step       float64   // in its newest round; 0 before the first
	Overheads  []float64 // the times of its newest rounds besides training and validation
	Copying    float64   // the script's part of the newest overhead, which no overlap can hide
	Validation float64   // 0 until it has reported one

	FirstBatches float64 // a checksum; 0 until it has reported one

	Reported Reported `json:",omitzero"` // with problem.ddp

	HasTrained   bool // since the last boundary, so that its script validates the next one
	IsValidating bool // it has sent no update since the last boundary, which its script validates
}

func (c *Client) findOverhead() float64 {
	if len(c.Overheads) == 0 {
		return 0
	}
	return slices.Min(c.Overheads)
}

// Boundary is a version at which the scripts validate.
type Boundary struct {
	Version, Position uint64
	Time              int64
}

// Round is a measured round.
type Round struct {
	Client   uint32
	Steps    int
	Metrics  problem.Metrics
	Duration int64 // from the assignment to the arrival, and the time of the steps that came before the round's model
	// AssumedStep is the client's time for a step in a simulation or an emulation, where validation takes no time.
	AssumedStep int64
	IsFirst     bool // of the client; it has downloaded the whole model
}

// RecordRound notes the times of a round whose update has arrived.
func (p *Planner) RecordRound(r Round) {
	p.Clients = append(p.Clients, make([]Client, max(0, int(r.Client)+1-len(p.Clients)))...)
	c, validation := &p.Clients[r.Client], 0.0
	p.BatchesPerStep = cmp.Or(p.BatchesPerStep, max(1, uint64(readMetric(r.Metrics, problem.BatchesPerStepMetric))))
	if c.Step = float64(r.AssumedStep); r.AssumedStep == 0 {
		c.Step = max(1, readMetric(r.Metrics, problem.StepSecondsMetric)*1e9)
		validation = float64(readMetric(r.Metrics, problem.ValidationSecondsMetric) * 1e9)
		c.Copying = float64(readMetric(r.Metrics, problem.ExchangeSecondsMetric) * 1e9)
	}
	if validation > 0 { // a boundary at which the script only saves a file says little about the next
		c.Validation = max(validation, c.Validation/2)
	}
	if !r.IsFirst {
		overhead := max(0, float64(r.Duration)-float64(c.Step*float64(r.Steps))-validation)
		c.Overheads = append(slices.Clone(c.Overheads[max(0, len(c.Overheads)+1-overheadSamples):]), overhead)
	}
	c.HasTrained, c.IsValidating = true, false
}

// RecordFirstBatches notes the checksum of a client's first batches, if a round that RecordRound has seen reports it. It
// returns another client that has the same one.
func (p *Planner) RecordFirstBatches(client uint32, metrics problem.Metrics) (other int, isFound bool) {
	checksum, _ := metrics.Get(problem.FirstBatchesMetric)
	if !(checksum > 0 && checksum <= math.MaxUint32) || p.Clients[client].FirstBatches > 0 {
		return 0, false
	}
	other = slices.IndexFunc(p.Clients, func(c Client) bool { return c.FirstBatches == checksum })
	p.Clients[client].FirstBatches = checksum
	return other, other >= 0
}

// JudgedRate is the learning rate that a script has set at a boundary, as from a metric. All clients train at that rate.
type JudgedRate struct {
	Client         uint32
	Position, Rate float64
}

// RecordJudgedRate notes such a rate, if a round is the first to report it.
func (p *Planner) RecordJudgedRate(client uint32, metrics problem.Metrics) {
	if position := readMetric(metrics, problem.JudgedPositionMetric); position > p.JudgedRate.Position {
		p.JudgedRate = JudgedRate{client, position, readMetric(metrics, problem.JudgedRateMetric)}
	}
}

// readMetric returns a program's number within bounds that keep all arithmetic on it finite, or 0.
func readMetric(metrics problem.Metrics, name string) float64 {
	const maxValue = 1e9
	if value, _ := metrics.Get(name); value > 0 {
		return min(value, maxValue)
	}
	return 0
}

// RecordBoundary notes that a version stands at a boundary. Only real machines take time to validate it, and a run
// with a window need not know for how long.
func (p *Planner) RecordBoundary(b Boundary, takesTime bool) {
	p.Boundaries = append(slices.Clone(p.Boundaries[max(0, len(p.Boundaries)+1-maxRememberedVersions):]), b)
	for i := range p.Clients {
		c := &p.Clients[i]
		c.IsValidating, c.HasTrained = c.HasTrained && takesTime, false
	}
}

// FindPosition returns the position of a version at one of the newest boundaries.
func (p *Planner) FindPosition(version uint64) (position uint64, isFound bool) {
	for _, b := range p.Boundaries {
		if b.Version == version {
			return b.Position, true
		}
	}
	return 0, false
}

// Request asks for the plan of a round.
type Request struct {
	Timeline problem.Timeline // in steps
	Position uint64
	// End is the position of the next version, if an earlier plan has set it; otherwise Position. Scripts have moved
	// their schedulers towards it, so it stays although machines may have left.
	End        uint64
	Clients    []uint32
	Now        int64
	MaxSteps   int     // of the fastest client
	StepFactor float64 // problem.step_factor

	MeasuresGain, RaisesRate bool
	Agreement                float64 // see outer.Gain
	Overlaps                 bool    // the scripts can train while their updates travel
}

// Plan returns the position of the next version, and each client's steps. A client with 0 steps skips the round,
// because it still validates. At least one client has a step.
func (p *Planner) Plan(r Request) (end uint64, steps []int) {
	steps = slices.Repeat([]int{1}, len(r.Clients)) // the first round of a client measures its speed
	machines := p.listMachines(r.Clients, r.Now)
	if len(machines) == 0 {
		return max(r.End, min(r.Position+1, r.Timeline.Steps)), steps
	}
	span := r.End - r.Position
	if span == 0 {
		span = chooseSpan(r, machines)
	}
	// Machines that are still busy lower the speed of this round, which therefore takes more steps.
	fastest := countFastestSteps(r, span, r.findPace(machines, math.Inf(1)))
	fastest = countFastestSteps(r, span, r.findPace(machines, float64(fastest)))
	for _, m := range machines {
		steps[m.index] = m.countSteps(fastest, r.MeasuresGain)
	}
	if r.End != r.Position {
		return r.End, steps
	}
	training, cost := r.measurePlan(machines, span, steps)
	stepNanos := p.Clients[r.Clients[machines[0].index]].Step
	p.Speed.record(float64((training+cost)*stepNanos), span)
	if len(machines) > 1 {
		p.Forecast.record(r, machines, span, training, cost)
		p.Forecast.StepNanos = stepNanos
	}
	return r.Position + span, steps
}

// machine is a measured client of a round. Its times are in steps of the fastest machine.
type machine struct {
	index    int // in the request
	step     float64
	overhead float64
	copying  float64 // a part of overhead
	delay    float64 // by which it ends its validation later than the fastest machine
}

// countSteps returns the machine's steps in a round. In a short round, rounding down would cost an almost equal machine a large share.
func (m machine) countSteps(fastestSteps int, roundsToNearest bool) int {
	steps := max(0, float64(fastestSteps)-m.delay) / m.step
	switch {
	case roundsToNearest && m.delay == 0:
		return int(max(1, math.Round(steps)))
	case roundsToNearest:
		return int(math.Round(steps))
	case m.delay == 0:
		return fleet.StepsBySpeed(fastestSteps, 1, m.step)
	}
	return int(steps)
}

// listMachines returns those of the clients whose speed is known, the fastest first.
func (p *Planner) listMachines(clients []uint32, now int64) (machines []machine) {
	for i, id := range clients {
		if int(id) < len(p.Clients) && p.Clients[id].Step > 0 {
			machines = append(machines, machine{index: i, step: p.Clients[id].Step})
		}
	}
	if len(machines) == 0 {
		return nil
	}
	slices.SortStableFunc(machines, func(a, b machine) int { return cmp.Compare(a.step, b.step) })
	fastest := &p.Clients[clients[machines[0].index]]
	fastestRest, _ := p.estimateRestOfValidation(fastest, now)
	for i := range machines {
		m := &machines[i]
		c := &p.Clients[clients[m.index]]
		m.step = c.Step / fastest.Step
		m.overhead = c.findOverhead() / fastest.Step
		m.copying = min(m.overhead, c.Copying/fastest.Step)
		if rest, isKnown := p.estimateRestOfValidation(c, now); isKnown {
			m.delay = max(0, rest-fastestRest) / fastest.Step
		} else if m.step >= slowRatio {
			m.delay = math.Inf(1)
		}
	}
	return machines
}

// estimateRestOfValidation returns for how long a client still validates. Without a time of its own, it takes as
// many steps' time as another client.
func (p *Planner) estimateRestOfValidation(c *Client, now int64) (nanos float64, isKnown bool) {
	if !c.IsValidating {
		return 0, true
	}
	measured := c
	for i := 0; measured.Validation == 0 && i < len(p.Clients); i++ {
		measured = &p.Clients[i]
	}
	if measured.Validation == 0 {
		return 0, false
	}
	elapsed := float64(now - p.Boundaries[len(p.Boundaries)-1].Time)
	return max(0, measured.Validation*c.Step/measured.Step-elapsed), true
}

// sumSpeeds returns S for a round in which the fastest machine takes the given steps.
func sumSpeeds(machines []machine, fastestSteps float64) (speed float64) {
	for _, m := range machines {
		if m.delay < fastestSteps {
			speed += (1 - m.delay/fastestSteps) / m.step
		}
	}
	return speed
}

// findPace returns the script's steps that one of the fastest machine replaces, in a round in which it takes the given steps.
func (r Request) findPace(machines []machine, fastestSteps float64) float64 {
	speed := sumSpeeds(machines, fastestSteps)
	if !r.MeasuresGain {
		return math.Sqrt(speed)
	}
	return min(speed, outer.FindPace(findShape(machines).FindGain(r.Agreement)))
}

func countFastestSteps(r Request, span uint64, pace float64) int {
	return int(min(float64(r.MaxSteps), max(1, math.Round(float64(span)*r.StepFactor/pace))))
}

// chooseSpan divides the way to the next boundary into equal rounds, and returns the length of the first.
func chooseSpan(r Request, machines []machine) uint64 {
	length, gain := float64(r.Timeline.Steps), r.findPace(machines, math.Inf(1))/r.StepFactor
	span := length / max(usualRounds, math.Sqrt(length))
	if r.RaisesRate && len(machines) > 1 {
		span = gain * MinRoundSteps
	}
	span = max(span, gain*r.findShortestRound(machines))
	span = max(1, min(span, length/minRounds))
	rest := float64(r.Timeline.FindBoundary(r.Position) - min(r.Position, r.Timeline.Steps))
	rounds := max(1, math.Round(rest/span), math.Ceil(rest/gain/float64(r.MaxSteps)))
	return uint64(math.Ceil(rest / rounds))
}
