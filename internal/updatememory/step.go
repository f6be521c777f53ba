package updatememory

import (
	"cmp"
	"math"

	"weir/aggregate"
	"weir/portable"
)

// The step scale k is the number of full steps that the model takes while every active client delivers
// one update. FedAvg has k = 1. These constants were chosen on the environments of scripts/policybench
// below 7600.
const (
	// k starts at m^initialScaleExponent for m active clients, because their mean has less noise.
	initialScaleExponent = 1. / 4
	minStepScale         = .7
	maxStepScale         = 5
	// After each period, k is multiplied by stepScaleGrowth^(cosine - targetCosine).
	stepScaleGrowth = 1.5
	targetCosine    = .65
)

// adaptiveScale is the step rule of new runs: docs/adaptive-policy.md#step-size. It sees the model
// only through cosines of its steps, so it depends neither on the origin nor on the unit of the
// parameters.
type adaptiveScale struct{}

func (adaptiveScale) nextStep(a *Account) (step, fastStep float64) {
	if a.scale.Steps == 0 {
		a.scale.Steps = a.initialScale()
	}
	unlimited := a.advancePeriod(a.scale.Steps)
	step = min(unlimited, maxReuse/a.slow.reuse)
	return step, a.nextFastStep(step, unlimited-step)
}

// freshWeight applies the window's differences at most once, as FedAvg does. A longer step follows
// the moving averages, which acts like Nesterov momentum, and is stable at several times the length.
func (adaptiveScale) freshWeight(a *Account, step float64) float64 {
	if a.memory.Fresh == 0 || step == 0 {
		return a.memory.Fresh
	}
	share := 0.0
	for _, id := range a.window {
		share += a.dataShare(id)
	}
	weight := min(1, float64(step*max(a.memory.Fresh, share)))
	weight += float64(max(0, step-weight) * share * a.settings.Uptake())
	return a.raiseForSlowClients(float64(weight*a.penalty.computeMeanDiscount())/step, step)
}

func (r adaptiveScale) observeModel(a *Account, m Model) {
	a.observeSlowPart(m)
	m.AddStepToPeriod()
	if a.endsPeriod {
		cosine, _ := m.FinishPeriod()
		r.adaptScale(a, cosine)
	}
}

// adaptScale uses the cosine similarity of the last two periods' steps. It is near 1 while the model makes
// steady progress, and negative if the model oscillates or only follows noise.
func (adaptiveScale) adaptScale(a *Account, cosine float64) {
	if !math.IsNaN(cosine) {
		scale := float64(a.scale.Steps * portable.Pow(stepScaleGrowth, cosine-targetCosine))
		a.scale.Steps = min(cmp.Or(a.memory.Scale, maxStepScale), max(minStepScale/(1+a.scale.Lag), scale))
	}
}

// SparseStepScale returns the step scale if it has grown under sparse updates, and otherwise 0.
func (a *Account) SparseStepScale() float64 {
	if _, isAdaptive := a.rule.(adaptiveScale); !isAdaptive || !a.settings.Sparse || a.scale.Steps <= a.initialScale() {
		return 0
	}
	return a.scale.Steps
}

func (a *Account) initialScale() float64 {
	return cmp.Or(a.memory.Scale, portable.Pow(float64(a.activeClients()), initialScaleExponent))
}

// advancePeriod adds the open window to the period, and returns its part of the given step scale.
func (a *Account) advancePeriod(scale float64) (step float64) {
	clients, active := a.progress.Clients, a.activeClients()
	// An oscillation shows only once the terms of the memory have been renewed, so a lag lengthens the period.
	a.endsPeriod = aggregate.Gait{Period: 1 + a.scale.Lag}.Add(&a.scale, len(a.window), active, clients)
	if a.crossesMultipleOf(max(1, clients/reuseRefreshesPerPass)) {
		a.measureReuse()
	}
	updates := 0.0
	for _, id := range a.window { // a client with less data than the mean renews less of H
		updates += math.Sqrt(min(1, float64(a.dataShare(id)*float64(clients))))
	}
	present := max(1, min(active, a.progress.Training+len(a.window))) // absent clients cause no staleness
	return float64(scale*updates) / float64(present)
}

// constantScale is the step rule of synchronous rounds, of a numeric aggregate.step, and of release 0.1.0.
type constantScale struct{}

func (constantScale) nextStep(a *Account) (step, fastStep float64) {
	return a.memory.Step.Of(len(a.window), a.activeClients(), a.measureDominantReuse()), 0
}

func (constantScale) freshWeight(a *Account, _ float64) float64 {
	return float64(a.memory.Fresh * a.penalty.computeMeanDiscount())
}

func (constantScale) observeModel(*Account, Model) {}
func (constantScale) adaptScale(*Account, float64) {}

// measureDominantReuse returns how many times the model would apply the dominant client's last update,
// at step size 1, before that client's next update arrives. It returns 0 if no client is dominant.
func (a *Account) measureDominantReuse() float64 {
	id, exists := a.run.DominantClient()
	if !exists || a.lacksTerm(id) {
		return 0
	}
	participated, windows := a.run.Participation(id)
	return a.sampleCount(id) / float64(a.progress.TotalSamples) * (windows / max(1, participated))
}
