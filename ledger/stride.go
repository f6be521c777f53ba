package ledger

import (
	"math"
	"slices"

	"weir/aggregate"
	"weir/vec"
)

// adaptiveStepV3 holds the parameters of the adaptive step size from RulesV3 on.
var adaptiveStepV3 = aggregate.Gait{
	First: 1.3, Shortest: .6, Period: .7, Base: .25, Slope: 1.15, Growth: 1.5, Widest: .7, Caution: 1.5, Uptake: .6,
}

// adaptiveStepV4 holds them from RulesV4 on. The step scale begins at aggregate.LongestStride, and
// may reach its maximum with any number of clients. Uptake must stay that of RulesV3, because workers
// of release 0.2.0 may serve new runs.
var adaptiveStepV4 = aggregate.Gait{
	First: aggregate.LongestStride, Shortest: .6, Period: 1, Base: .25, Slope: 1.15, Growth: 1.5, Widest: math.Inf(1), Caution: 1.5,
	Uptake: adaptiveStepV3.Uptake,
}

// adaptiveStepV4Lossy keeps the narrower range of RulesV3. Compression delays H, so with few clients
// H can look steady while long steps make the model oscillate.
var adaptiveStepV4Lossy = func() aggregate.Gait {
	g := adaptiveStepV4
	g.Widest = adaptiveStepV3.Widest
	return g
}()

// adaptiveStepParams returns the parameters of the adaptive step size, or nil if the run does not
// use it. Synchronous rounds do not need it: each version includes all active clients, and no
// update is stale.
func (c *Config) adaptiveStepParams() *aggregate.Gait {
	memory, ok := c.Aggregate.Memory.(aggregate.MeanMemory)
	if !ok || memory.Step != 0 || aggregate.Rounds(c.Aggregate.Policy) || c.Rules == FirstRules {
		return nil
	}
	switch {
	case c.Rules < RulesV4:
		return &adaptiveStepV3
	case c.Lossy:
		return &adaptiveStepV4Lossy
	}
	return &adaptiveStepV4
}

// Uptake returns the EMA coefficient of the clients' update memories, for compress.Encoder.Uptake.
func (c Config) Uptake() float64 {
	if g := c.adaptiveStepParams(); g != nil {
		return g.Uptake
	}
	return 1
}

// SendsFirstInFull reports whether a client's first update in a feedback epoch replaces its empty
// memory, instead of being averaged with it: see compress.Encoder.FirstInFull.
func (r Rules) SendsFirstInFull() bool { return r >= RulesV4 }

// Uptake returns the EMA coefficient of the clients' update memories; see Config.Uptake.
func (l *Ledger) Uptake() float64 { return l.config.Uptake() }

// nextStepSize advances the adaptive step size state by the open window, and returns the server
// step size for that window under an update memory.
func (l *Ledger) nextStepSize(memory aggregate.MeanMemory) float64 {
	active, updates := min(l.config.Concurrency, len(l.clients)), len(l.windowUpdates)
	g := l.config.adaptiveStepParams()
	if g == nil {
		return memory.Step.Of(updates, active, l.dominantClientOvershoot())
	}
	g.Begin(&l.stepScale, active, len(l.clients))
	if l.needsMemoryCosine = g.Add(&l.stepScale, updates, active, len(l.clients)); l.needsMemoryCosine {
		l.stepScale.Lag = l.memoryLag()
	}
	overshoot := l.dominantClientOvershoot()
	if l.correctsDominantClient() {
		overshoot /= maxDominantUpdateReuses
	}
	return g.Step(&l.stepScale, updates, active, overshoot)
}

// maxDominantUpdateReuses is how many times over the model may apply a dominant client's stored
// update until the next one arrives. With the correction of freshWeight, 1.5 is stable wherever
// FedAvg is.
const maxDominantUpdateReuses = 1.5

// correctsDominantClient reports whether freshWeight may exceed aggregate.fresh in this run.
func (l *Ledger) correctsDominantClient() bool {
	memory, _ := l.config.Aggregate.Memory.(aggregate.MeanMemory)
	return l.config.Rules >= RulesV4 && l.config.adaptiveStepParams() != nil && memory.Fresh > 0
}

// freshWeight returns the weight of a commit's differences delta_i - h_i. A slow, dominant client
// shortens the step so much that its own difference would hardly count. The model would then follow
// that client two of its rounds late, and oscillate. So its difference gets the weight with which
// its stored update has been applied, up to the fraction that the client sent.
func (l *Ledger) freshWeight(c *Commit) float64 {
	memory, _ := l.config.Aggregate.Memory.(aggregate.MeanMemory)
	isDominant := func(e Update) bool { return int(e.Client) == l.dominantClient }
	if !l.correctsDominantClient() || !slices.ContainsFunc(c.Updates, isDominant) || c.Scale == 0 {
		return memory.Fresh
	}
	return max(memory.Fresh, min(l.Uptake(), l.lastUpdateReuseCount(uint32(l.dominantClient)))/c.Scale)
}

// memoryLag computes aggregate.Stride.Lag. A client's term in the update memory H ages in inverse
// proportion to the client's participation, relative to the mean. Updates in the open window are
// not counted yet, which makes the first steps more cautious. From RulesV4 on, a client without a
// term adds no lag.
func (l *Ledger) memoryLag() float64 {
	meanUpdates := float64(l.verdictCounts.Admitted) / float64(max(1, l.windowCount)) / float64(len(l.clients)) // per client and window
	age := 0.0
	for i := range l.clients {
		if l.lacksMemoryTerm(uint32(i)) {
			age += float64(l.clients[i].sampleCount)
			continue
		}
		participated, windows := l.participationCounts(i)
		age += float64(l.clients[i].sampleCount) * (float64(meanUpdates*windows) + 1) / (participated + 1)
	}
	return max(0, age/float64(max(1, l.totalSamples))-1)
}

// Compares reports whether Turned must be called after the newest commit.
func (l *Ledger) Compares() bool { return l.needsMemoryCosine }

// Turned adapts the step scale to the cosine similarity between the update memory now and two calls
// earlier. Pass NaN if the cosine is unknown.
func (l *Ledger) Turned(cosine float64) {
	l.config.adaptiveStepParams().Turn(&l.stepScale, cosine, min(l.config.Concurrency, len(l.clients)))
}

// recordSubsampleAndCosine stores a subsample of the update memory, and returns its cosine
// similarity with the subsample from two calls earlier, or NaN if there is none. From RulesV4 on,
// the second call compares with the first, so that a run that oscillates from its start is slowed
// down sooner.
func (u *updateMemory[T]) recordSubsampleAndCosine(sample []int, rules Rules) float64 {
	now := make([]T, len(sample))
	for k, i := range sample {
		now[k] = u.weightedEstimateSum[i]
	}
	before := u.subsamples[1]
	if rules >= RulesV4 && vec.Norm2(before) == 0 {
		before = u.subsamples[0]
	}
	u.subsamples = [2][]T{now, u.subsamples[0]}
	return vec.Dot(now, before) / math.Sqrt(float64(vec.Norm2(now)*vec.Norm2(before)))
}

// resetSubsamples zeroes the stored subsamples, for a model with the given number of trainable
// parameters.
func (u *updateMemory[T]) resetSubsamples(trained int) {
	n := min(trained, maxSampledParams)
	u.subsamples = [2][]T{make([]T, n), make([]T, n)}
}
