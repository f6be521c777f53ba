package fleet

import (
	"cmp"
	"math"
	"math/rand/v2"

	"weir/fleet/speed"
	"weir/kind"
)

// IDs of the random streams derived from the run's seed. Each use has its own stream, so adding a
// use does not change the others. Package speed uses IDs 1 and 2.
const (
	roundRandomStreamID = iota + 3
	dropoutRandomStreamID
	machineRandomStreamID
	repetitionRandomStreamID
)

// Redraw returns the seed for repetition number draw of a run.
func Redraw(seed, draw uint64) uint64 { return hashSeed(seed, repetitionRandomStreamID, draw) }

// Fate returns the random source that decides whether, and when, a client drops out of a round.
func Fate(seed uint64, client uint32, seq uint64) *rand.Rand {
	return rand.New(rand.NewPCG(seed, hashSeed(dropoutRandomStreamID, uint64(client), seq)))
}

// Round returns the seed for one round of a client's local training. The simulator and workers use
// the same seed.
func Round(seed uint64, client uint32, seq uint64) uint64 {
	return hashSeed(seed, roundRandomStreamID, uint64(client), seq)
}

// Return returns the random source that decides a client's downtime after a dropout.
func Return(seed uint64, client uint32, seq uint64) *rand.Rand {
	return rand.New(rand.NewPCG(seed, hashSeed(dropoutRandomStreamID, uint64(client), seq, 1)))
}

// Fleet models the clients' machines. All times are in nanoseconds.
type Fleet struct {
	computeTimes       []int64 // each client's local training time for a round as configured
	localEpochs        []float64
	localSteps         []int
	overlap, fullSteps int // see Work
	link               Link
	dropoutProbability float64
	exactCycleTimes    bool             // computeTimes holds whole cycle times (clients.durations), so transfers take no time
	measuredTimings    *measuredTimings // nil unless the timings come from clients.file
	reportedWorkload   speed.Workload   // see Work.Reported
}

// Work describes the amount of local training in the clients' rounds.
type Work struct {
	Budget kind.Duration // if positive, the time budget of every round of local training
	StepRule
	// Overlap is how many of a round's FullSteps a client takes before the round's model arrives. A
	// client with fewer steps overlaps the same share of them, rounded down.
	Overlap, FullSteps int
	// Samples returns the number of samples that a client processes in the given number of epochs
	// or steps, or in a round as configured if both are 0. If Samples is nil, round durations do
	// not depend on the amount of work.
	Samples func(client int, epochs float64, steps int) int
	// Reported, if positive, makes round durations follow the samples that a trainer reports: see ComputeReported.
	Reported speed.Workload
}

// scaleToWorkload converts each client's time for samples(client) samples into its time for a round
// or, with a time budget, for one epoch. A sample count of 0 means unknown, and leaves the time
// unchanged.
func (w Work) scaleToWorkload(times []float64, samples func(client int) int) {
	epochs := 0.
	if w.Budget > 0 {
		epochs = 1
	}
	for i := range times {
		if n := samples(i); n > 0 && w.Samples != nil {
			times[i] *= float64(w.Samples(i, epochs, 0)) / float64(n)
		}
	}
}

// New returns the fleet that c describes. c.Durations must be empty or have one value per client.
func New(c Config, seed uint64, w Work) *Fleet {
	n := c.Capacity()
	f := &Fleet{computeTimes: make([]int64, n), link: c.Link, dropoutProbability: c.Dropout, overlap: w.Overlap, fullSteps: w.FullSteps}
	if len(c.Durations) > 0 {
		f.exactCycleTimes = true
		for i, seconds := range c.Durations {
			f.computeTimes[i] = int64(math.Round(seconds * 1e9))
		}
		f.assignStepsBySpeed(w.StepRule)
		return f
	}
	rounds := make([]float64, n)
	if c.Machines != nil {
		f.measuredTimings = c.Machines.assignToClients(n, seed)
		f.measuredTimings.fillComputeTimes(rounds, w)
	} else {
		c.Speed.Draw(rounds, seed)
		f.reportedWorkload = w.Reported
		w.scaleToWorkload(rounds, func(int) int { return c.Speed.Samples })
	}
	for i, t := range rounds {
		f.computeTimes[i] = max(1, int64(math.Min(t, math.MaxInt64/1e6)))
	}
	if w.Budget > 0 {
		f.applyTimeBudget(int64(w.Budget))
	}
	f.assignStepsBySpeed(w.StepRule)
	return f
}

// applyTimeBudget gives every client the same training time, and computes the epochs that each
// completes in it.
func (f *Fleet) applyTimeBudget(budget int64) {
	f.localEpochs = make([]float64, len(f.computeTimes))
	for i, epochTime := range f.computeTimes {
		f.localEpochs[i] = float64(budget) / float64(epochTime)
		f.computeTimes[i] = budget
	}
}

// Compute returns the local training time of a client's round or, with clients.durations, its whole
// cycle time.
func (f *Fleet) Compute(client uint32, seq uint64) int64 {
	typical := f.computeTimes[client]
	if f.measuredTimings == nil {
		return typical
	}
	return max(1, int64(math.Round(float64(typical)*f.measuredTimings.relativeComputeTime(client, seq))))
}

// Overlapped returns how much of a round's training time is over when its model arrives, if that
// is gap after the end of the previous round's training: docs/communication.md#overlap. It is 0
// with clients.durations, which fixes the time from assignment to arrival.
func (f *Fleet) Overlapped(client uint32, seq uint64, gap int64) int64 {
	if f.overlap == 0 {
		return 0
	}
	return f.OverlappedSteps(client, seq, f.CountOverlapSteps(cmp.Or(f.Steps(client), f.fullSteps)), gap)
}

// CountOverlapSteps returns the steps that a fixed local.overlap lets a client take after a round of the given steps.
func (f *Fleet) CountOverlapSteps(steps int) int {
	return int(int64(f.overlap) * int64(steps) / int64(f.fullSteps))
}

// OverlappedSteps is Overlapped for a round of which the client takes early steps before its model arrives.
func (f *Fleet) OverlappedSteps(client uint32, seq uint64, early int, gap int64) int64 {
	if early == 0 || f.exactCycleTimes {
		return 0
	}
	steps := cmp.Or(f.Steps(client), f.fullSteps)
	return max(0, min(gap, int64(float64(f.Compute(client, seq))*float64(early)/float64(steps))))
}

// Drops reports whether a client drops out of a round, and after what fraction of the round.
func (f *Fleet) Drops(seed uint64, client uint32, seq uint64) (after float64, drops bool) {
	if f.measuredTimings == nil && f.dropoutProbability == 0 {
		return 0, false
	}
	random := Fate(seed, client, seq)
	drops = random.Float64() < f.dropoutProbability
	if f.measuredTimings != nil {
		drops = f.measuredTimings.sampleRound(client, seq).Lost()
	}
	return random.Float64(), drops
}

// Epochs returns the number of epochs that a client completes within the time budget, or 0 if there
// is no budget.
func (f *Fleet) Epochs(client uint32) float64 {
	if f.localEpochs == nil {
		return 0
	}
	return f.localEpochs[client]
}

// Steps returns a client's local steps per round if they depend on its speed, and otherwise 0.
func (f *Fleet) Steps(client uint32) int {
	if f.localSteps == nil {
		return 0
	}
	return f.localSteps[client]
}

// Ask returns the delay from a round's assignment until the coordinator sends the newest model
// version, from which the round starts.
func (f *Fleet) Ask(client uint32, seq uint64) int64 {
	if f.measuredTimings == nil {
		return 0
	}
	return toNanoseconds(f.measuredTimings.roundTimes(client, seq)[requestDelayIndex])
}

// Down returns the duration of a download of the given size before a client's round.
func (f *Fleet) Down(client uint32, seq uint64, bytes int) int64 {
	if f.measuredTimings == nil {
		return f.transferTime(bytes, f.link.Down)
	}
	return f.measuredTimings.machines[client].Down.Time(bytes) + toNanoseconds(f.measuredTimings.roundTimes(client, seq)[delayBeforeIndex])
}

// Up returns the duration of an upload of the given size after a client's round.
func (f *Fleet) Up(client uint32, seq uint64, bytes int) int64 {
	if f.measuredTimings == nil {
		return f.transferTime(bytes, f.link.Up)
	}
	return f.measuredTimings.machines[client].Up.Time(bytes) + toNanoseconds(f.measuredTimings.roundTimes(client, seq)[delayAfterIndex])
}

// Through returns the actual end time of a transfer planned from begin to end, which pauses during
// the client's outages.
func (f *Fleet) Through(client uint32, begin, end int64) int64 {
	if f.measuredTimings == nil {
		return end
	}
	for _, o := range f.measuredTimings.machines[client].Outages {
		if from, to := max(begin, toNanoseconds(o[0])), toNanoseconds(o[1]); from < min(end, to) {
			end += to - from
		}
	}
	return end
}

// Expires returns the first time, not before now, at which the client's lease expires during an
// outage, or math.MaxInt64 if it never does.
func (f *Fleet) Expires(client uint32, now, lease int64) int64 {
	if f.measuredTimings != nil {
		for _, o := range f.measuredTimings.machines[client].Outages {
			if at := max(now, toNanoseconds(o[0])+lease); at < toNanoseconds(o[1]) {
				return at
			}
		}
	}
	return math.MaxInt64
}

// FreeUp reports whether uploads take no time.
func (f *Fleet) FreeUp() bool {
	return f.measuredTimings == nil && (f.exactCycleTimes || f.link == Link{Down: f.link.Down})
}

func (f *Fleet) transferTime(bytes int, rate Rate) int64 {
	if f.exactCycleTimes {
		return 0
	}
	return int64(f.link.Latency) + rate.Time(bytes)
}

func toNanoseconds(seconds float64) int64 { return int64(math.Round(seconds * 1e9)) }

// Cycles returns the cycle times (assignment to arrival) that the clients declare when they join,
// for the given download and upload sizes in bytes. 0 means unknown: the ledger then measures the
// cycle time.
func (f *Fleet) Cycles(down, up int) []int64 {
	cycles := make([]int64, len(f.computeTimes))
	if f.FollowsReports() {
		return cycles
	}
	for i, t := range f.computeTimes {
		if f.measuredTimings != nil {
			cycles[i] = toNanoseconds(f.measuredTimings.machines[i].Cycle)
			continue
		}
		transfers := f.transferTime(down, f.link.Down) + f.transferTime(up, f.link.Up)
		cycles[i] = t + transfers - f.Overlapped(uint32(i), 0, transfers)
	}
	return cycles
}

// hashSeed hashes numbers into a seed (splitmix64, Steele et al. 2014).
func hashSeed(values ...uint64) uint64 {
	var h uint64
	for _, v := range values {
		h += v + 0x9e3779b97f4a7c15
		h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
		h = (h ^ h>>27) * 0x94d049bb133111eb
		h ^= h >> 31
	}
	return h
}
