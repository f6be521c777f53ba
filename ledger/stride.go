package ledger

import (
	"weir/aggregate"
	"weir/internal/semantics"
)

// adaptiveStepV3 holds the parameters of the adaptive step size under RulesV3. Those of later rules
// are in stepsize.go and uptake.go.
var adaptiveStepV3 = aggregate.Gait{
	First: 1.3, Shortest: .6, Period: .7, Base: .25, Slope: 1.15, Growth: 1.5, Widest: .7, Caution: 1.5, Uptake: .6,
}

// hasAutoStep reports whether the config asks for an adaptive step size. Synchronous rounds do not
// need it: each version includes all active clients, and no update is stale.
func (c *Config) hasAutoStep() bool {
	memory, ok := c.Aggregate.Memory.(aggregate.MeanMemory)
	return ok && memory.Step == 0 && !aggregate.Rounds(c.Aggregate.Policy)
}

func (c *Config) hasAdaptiveStep() bool {
	return semantics.Has(c.Rules, semantics.AdaptiveStep) && c.hasAutoStep()
}

// nextStepSize advances the adaptive step size state by the open window, and returns the server step
// size for that window under an update memory, and the fraction of it that only fast clients get.
func (l *Ledger) nextStepSize(memory aggregate.MeanMemory) (step, fastFraction float64) {
	active, updates := min(l.config.Concurrency, len(l.clients)), len(l.windowUpdates)
	switch {
	case l.config.limitsReuse():
		step, fastStep := l.nextLimitedStepSize()
		if fastStep == 0 { // step is 0 too if the window's clients have been retired
			return step, 0
		}
		return step + fastStep, fastStep / (step + fastStep)
	case !l.config.hasAdaptiveStep():
		return memory.Step.Of(updates, active, l.dominantClientOvershoot()), 0
	}
	adaptiveStepV3.Begin(&l.stepScale, active, len(l.clients))
	if l.needsCosine = adaptiveStepV3.Add(&l.stepScale, updates, active, len(l.clients)); l.needsCosine {
		l.stepScale.Lag = l.memoryLag()
	}
	return adaptiveStepV3.Step(&l.stepScale, updates, active, l.dominantClientOvershoot()), 0
}

// memoryLag computes aggregate.Stride.Lag. A client's term in the update memory H ages in inverse
// proportion to the client's participation, relative to the mean. Updates in the open window are
// not counted yet, which makes the first steps more cautious.
func (l *Ledger) memoryLag() float64 {
	meanUpdates := float64(l.verdictCounts.Admitted) / float64(max(1, l.windowCount)) / float64(len(l.clients)) // per client and window
	age := 0.0
	for i := range l.clients {
		participated, windows := l.participationCounts(i)
		age += float64(l.clients[i].sampleCount) * (float64(meanUpdates*windows) + 1) / (participated + 1)
	}
	return max(0, age/float64(max(1, l.totalSamples))-1)
}

// Compares reports whether Turned must be called after the newest commit.
func (l *Ledger) Compares() bool { return l.needsCosine }

// Turned adapts the step scale to a cosine similarity, or ignores NaN. Under RulesV3 it is that of the
// update memory now and two calls earlier. From RulesV4 on it is that of the summed pseudo-gradients
// since the last call, and between the two calls before; a Machine also takes their norms into account.
func (l *Ledger) Turned(cosine float64) {
	if l.config.limitsReuse() {
		l.adaptStepScale(cosine, 1)
		return
	}
	adaptiveStepV3.Turn(&l.stepScale, cosine, min(l.config.Concurrency, len(l.clients)))
}

// recordSubsampleAndCosine stores a subsample of the update memory, and returns its cosine
// similarity with the subsample from two calls earlier, or NaN if there is none.
func (u *updateMemory[T]) recordSubsampleAndCosine(sample []int) float64 {
	now := make([]T, len(sample))
	for k, i := range sample {
		now[k] = u.weightedEstimateSum[i]
	}
	before := u.subsamples[1]
	u.subsamples = [2][]T{now, u.subsamples[0]}
	return cosineSimilarity(now, before)
}

// resetSubsamples zeroes the stored subsamples, for a model with the given number of trainable
// parameters.
func (u *updateMemory[T]) resetSubsamples(trained int) {
	n := min(trained, maxSampledParams)
	u.subsamples = [2][]T{make([]T, n), make([]T, n)}
}
