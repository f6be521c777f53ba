package ledger

import (
	"math"

	"weir/aggregate"
	"weir/internal/semantics"
	"weir/portable"
	"weir/vec"
)

// This file holds the adaptive step size of the update memory from RulesV4 on:
// docs/algorithms.md#step-size. Its constants were tuned on environments below 5000 of
// scripts/policybench.

const (
	// The step scale, times the damping factor, is the number of full steps that the model takes while
	// every active client delivers one update. It starts at initialStepScale * m^(1/4) for m active clients.
	initialStepScale = 2
	minStepScale     = 1.2
	maxStepScale     = 17
	// maxStepSize stays below 2, where even synchronous rounds diverge if clients train to their optimum.
	maxStepSize = 1.6

	// After each period the step scale moves, in its logarithm, the fraction stepScaleSmoothing * (m/n)^(1/4)
	// of the way to targetStepScale * m^(1/4) * exp(cosineGain * (cosine - 1)) * sqrt(ratio) * f^2. The
	// ratio is that of recordPeriodNorm, and f is the damping factor.
	stepScaleSmoothing = .09
	targetStepScale    = 50
	cosineGain         = 5
	// displacementGain is the rate at which the damping factor falls with the displacement.
	displacementGain = .75
	// minGradientRatio lets a run without noise keep long steps, and limits the effect of one spike.
	minGradientRatio = .05

	// maxReuse limits a norm, over the clients, of the total weight with which the model applies a
	// stored update before the next one arrives: see measureReuse.
	maxReuse = 1.2
	// reuseRefreshesPerPass is how often that norm is computed while every client delivers one update.
	reuseRefreshesPerPass = 16
)

// limitsReuse reports whether the run has the adaptive step size of RulesV4.
func (c *Config) limitsReuse() bool {
	return semantics.Has(c.Rules, semantics.LimitedReuse) && c.hasAdaptiveStep()
}

// nextLimitedStepSize advances the adaptive state by the open window. It returns the step size along
// the update memory, and the further step along the fast clients' part of it.
func (l *Ledger) nextLimitedStepSize() (step, fastStep float64) {
	clients, updates, terms := len(l.clients), len(l.windowUpdates), &l.clientMemoryTerms
	active := min(l.config.Concurrency, clients)
	if l.stepScale.Steps == 0 {
		l.stepScale.Steps = float64(initialStepScale * portable.Pow(float64(active), 1./4))
		terms.displacement = 1 // unknown before the first step
	}
	// An oscillation shows only once the terms of the memory have been renewed, so a lag lengthens the period.
	l.needsCosine = aggregate.Gait{Period: 1 + l.stepScale.Lag}.Add(&l.stepScale, updates, active, clients)
	if l.crossesMultipleOf(max(1, clients/reuseRefreshesPerPass)) {
		l.measureReuse()
	}
	present := max(1, min(active, l.activeClientCount+updates)) // absent clients cause no staleness
	scaled := float64(float64(l.stepScale.Steps*l.dampingFactor())*l.countWindowByData()) / float64(present)
	limit := func(reuseNorm float64) float64 {
		excess := float64(scaled*reuseNorm) / maxReuse
		return min(maxStepSize, scaled/math.Sqrt(1+float64(excess*excess)))
	}
	step = limit(terms.reuseNorm)
	fastStep = l.nextFastStep(step, max(0, limit(terms.fastReuseNorm)-step))
	terms.periodStepSum += step + fastStep
	return step, fastStep
}

// dampingFactor shortens the steps of a model that has moved far for the size of its parameters. Near its
// start a model is almost linear, and long steps only save time. Far from it, they also amplify the bias
// of local training and fit wrong labels, which the cosine similarity takes for steady progress.
func (l *Ledger) dampingFactor() float64 {
	return portable.Exp(float64(-displacementGain * l.clientMemoryTerms.displacement))
}

// countWindowByData counts the open window's updates. A client with less data than the mean counts
// less, because its update renews less of the update memory.
func (l *Ledger) countWindowByData() (count float64) {
	for _, e := range l.windowUpdates {
		count += math.Sqrt(min(1, float64(l.Share(e.Client)*float64(len(l.clients)))))
	}
	return count
}

// crossesMultipleOf reports whether the number of committed updates reaches a multiple of n with the
// open window.
func (l *Ledger) crossesMultipleOf(n int) bool {
	before := l.verdictCounts.Committed
	return before/uint64(n) != (before+uint64(len(l.windowUpdates)))/uint64(n)
}

// measureReuse updates the figures that follow from r_i = p_i K_i, where K_i is the mean number of
// versions between two updates of client i. At step size 1, the model applies a stored update r_i times.
func (l *Ledger) measureReuse() {
	terms, clients := &l.clientMemoryTerms, float64(len(l.clients))
	active, versions := min(l.config.Concurrency, len(l.clients)), float64(max(1, l.version))
	versionsPerWindow := min(1, versions/float64(max(1, l.windowCount))) // an empty window takes no step
	var slowSum, fastSum, fastSquares float64
	for i, t := range terms.byClient {
		if !t.inUpdateMemory {
			continue
		}
		participated, windows := l.participationCounts(i)
		reuse := float64(l.Share(uint32(i))*windows*versionsPerWindow) / max(1, participated+float64(t.lateUpdates))
		if t.speed == slowClient {
			slowSum += reuse
		} else {
			fastSum, fastSquares = fastSum+reuse, fastSquares+float64(reuse*reuse)
		}
	}
	// The errors of the slow clients' few updates add up. Those of the others partly cancel, the more so
	// if they wait for their turns, and so date from many versions.
	fastSquares = float64(fastSquares*float64(active)) / float64(clients*(fastReuseFactor*fastReuseFactor))
	terms.reuseNorm = math.Sqrt(float64(slowSum*slowSum) + fastSquares)
	fastSamples := float64(max(1, terms.fastSampleCount))
	terms.fastReuseNorm = float64(math.Sqrt(fastSquares)*(fastSamples+float64(terms.slowSampleCount))) / fastSamples
	ageInVersions := float64(fastSum*float64(l.totalSamples)) / fastSamples
	updatesPerVersion := float64(l.verdictCounts.Admitted) / versions
	l.stepScale.Lag = max(0, float64(ageInVersions*updatesPerVersion)/clients-1)
}

// recordPeriodNorm takes the norm of the summed pseudo-gradients of the period that has just ended. It
// returns the ratio of the period's mean pseudo-gradient to the largest of any period. A low ratio
// means that the model has nearly converged, so that long steps would mostly fit noise.
func (l *Ledger) recordPeriodNorm(norm float64) (ratio float64) {
	terms := &l.clientMemoryTerms
	mean := norm / terms.periodStepSum
	if terms.periodStepSum = 0; !isFinite(mean) || mean == 0 {
		return 1
	}
	terms.maxGradientNorm = max(terms.maxGradientNorm, mean)
	return max(minGradientRatio, mean/terms.maxGradientNorm)
}

// adaptStepScale adapts the step scale to the cosine similarity of the pseudo-gradients of the last
// two periods. It is near 1 while the model makes steady progress, and negative if the model
// oscillates or only follows noise. The noise falls with the number of active clients.
func (l *Ledger) adaptStepScale(cosine, gradientRatio float64) {
	if math.IsNaN(cosine) {
		return
	}
	scale, active, damping := l.stepScale.Steps, float64(min(l.config.Concurrency, len(l.clients))), l.dampingFactor()
	target := float64(targetStepScale*portable.Pow(active, 1./4)) * portable.Exp(float64(cosineGain*(cosine-1)))
	target = float64(float64(target*math.Sqrt(gradientRatio)) * float64(damping*damping))
	smoothing := float64(stepScaleSmoothing * portable.Pow(active/float64(len(l.clients)), 1./4))
	scale = float64(scale * portable.Pow(target/scale, smoothing))
	l.stepScale.Steps = min(maxStepScale, max(minStepScale/(1+l.stepScale.Lag), scale))
}

// measureDisplacement returns the distance of x from the initial parameters, divided by the norm of x,
// on the given coordinates. It is at most 1, as for a model that starts at 0.
func (u *updateMemory[T]) measureDisplacement(x []T, sample []int) float64 {
	current, change := u.tileBuffer[:len(sample)], u.tileBuffer[maxSampledParams:][:len(sample)]
	for k, i := range sample {
		current[k] = x[i]
	}
	vec.Sub(change, current, u.initialSample)
	if ratio := math.Sqrt(vec.Norm2(change) / vec.Norm2(current)); ratio < 1 {
		return ratio
	}
	return 1 // also for NaN
}

// addToPeriod adds a commit's sampled pseudo-gradient to the sum of the current period.
func (u *updateMemory[T]) addToPeriod(gradient []float32) {
	for k, g := range gradient {
		u.subsamples[0][k] += T(g)
	}
}

// finishPeriod returns the cosine similarity of the sums of the current and the previous period, or
// NaN after the first period, and the norm of the current sum.
func (u *updateMemory[T]) finishPeriod() (cosine, norm float64) {
	current, previous := u.subsamples[0], u.subsamples[1]
	cosine = cosineSimilarity(current, previous)
	clear(previous)
	u.subsamples = [2][]T{previous, current}
	return cosine, math.Sqrt(vec.Norm2(current))
}

// cosineSimilarity is NaN if a or b is 0.
func cosineSimilarity[T vec.Float](a, b []T) float64 {
	return vec.Dot(a, b) / math.Sqrt(float64(vec.Norm2(a)*vec.Norm2(b)))
}
