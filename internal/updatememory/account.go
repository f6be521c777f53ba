package updatememory

import (
	"math"

	"weir/aggregate"
	"weir/internal/semantics"
)

// Settings is the part of a run's config that the update memory depends on.
type Settings struct {
	SemanticsVersion uint8
	Memory           aggregate.Memory
	Synchronous      bool // the policy trains in rounds
	Clients          int  // the configured number of clients
	Concurrency      int
	GrowsConcurrency bool // clients that join later train besides the others
	Sparse           bool // an update has only some of the coordinates
	UsesGap          bool // the staleness rule discounts by the distance that the model has moved
}

// HasAdaptiveStep reports whether the step size adapts. Synchronous rounds do not need that: each
// version includes all active clients, and no update is stale.
func (s Settings) HasAdaptiveStep() bool {
	memory, mean := s.Memory.(aggregate.MeanMemory)
	return mean && memory.Step == 0 && !s.Synchronous && s.hasBehaviour(semantics.AdaptiveStep)
}

// SeparatesSlowClients reports whether the model keeps the slow clients' part of H in a second vector.
func (s Settings) SeparatesSlowClients() bool {
	return s.HasAdaptiveStep() && s.hasBehaviour(semantics.LimitedReuse) && !s.limitsScale()
}

// limitsScale reports whether aggregate.scale bounds the step. That bound takes the place of the rules
// for slow clients and small runs.
func (s Settings) limitsScale() bool {
	memory, _ := s.Memory.(aggregate.MeanMemory)
	return memory.Scale > 0
}

func (s Settings) hasBehaviour(b semantics.Behaviour) bool {
	return semantics.Has(s.SemanticsVersion, b)
}

// Run is what an Account reads of the ledger.
type Run interface {
	Progress() Progress
	// AppendWindow appends the clients of the open window to dst, in order of admission.
	AppendWindow(dst []uint32) []uint32
	Samples(client uint32) uint64
	IsPresent(client uint32) bool
	// Participation returns the number of windows in which a client took part, and in which it could have.
	Participation(client uint32) (participated, windows float64)
	// RoundInProgress returns the start of a client's round and its usual cycle time, in nanoseconds. The
	// cycle time is 0 if it is unknown, or if the client is in no round.
	RoundInProgress(client uint32) (start, usualCycle int64)
	// DominantClient returns the client whose data outweighs that of all others.
	DominantClient() (client uint32, exists bool)
}

// Progress holds a run's counters. While a window is committed, Version includes it and Committed does not.
type Progress struct {
	Clients             int // registered clients
	Training            int // clients whose update is awaited
	TotalSamples        uint64
	Version, Windows    uint64
	Admitted, Committed uint64 // updates
}

// Model measures the vectors of the update memory after a commit, on a fixed sample of the parameters.
type Model interface {
	// AddStepToPeriod adds the commit's pseudo-gradient to the sum of the current period.
	AddStepToPeriod()
	// FinishPeriod returns the cosine similarity of the sums of the current and the previous period, or
	// NaN after the first period, and the norm of the current sum.
	FinishPeriod() (cosine, norm float64)
	// MeasureFastCosine returns the cosine similarity of H and its fast clients' part, or 0 if there is none.
	MeasureFastCosine() float64
	// DropSlowPart frees the slow clients' part of H.
	DropSlowPart()

	// MeasureDisplacement returns |x - x_0| / |x|, at most 1. Only runs of release 0.3.0 use it.
	MeasureDisplacement() float64
	// CompareMemory returns the cosine similarity of H now and two calls earlier, or NaN. Only runs of
	// release 0.2.0 use it.
	CompareMemory() float64
}

// stepRule chooses the server's step size. Its state is in the Account.
type stepRule interface {
	// nextStep returns the step size along H for the open window, and the further step along the
	// fast clients' part of H.
	nextStep(a *Account) (step, fastStep float64)
	// freshWeight returns the weight of the window's differences, relative to the step size.
	freshWeight(a *Account, step float64) float64
	// observeModel measures the model after a commit.
	observeModel(a *Account, m Model)
	// adaptScale changes the step scale after a period with the given cosine similarity.
	adaptScale(a *Account, cosine float64)
}

// Account is the scalar state of an update memory. A run without one has an Account too, which
// records nothing.
type Account struct {
	settings Settings
	memory   aggregate.MeanMemory
	run      Run
	rule     stepRule

	terms      terms
	scale      aggregate.Stride // the step scale
	endsPeriod bool             // the newest commit ends a period, after which the step scale adapts
	slow       slowClients
	penalty    gapPenalty
	release030 release030State

	// progress and window are those of the commit in progress.
	progress Progress
	window   []uint32
}

// New returns the account of a run without clients.
func New(s Settings, run Run) *Account {
	memory, mean := s.Memory.(aggregate.MeanMemory)
	a := &Account{settings: s, memory: memory, run: run, terms: terms{isTracked: mean && s.hasBehaviour(semantics.MemoryTerms)}}
	switch {
	case !s.HasAdaptiveStep():
		a.rule = constantScale{}
	case s.hasBehaviour(semantics.CautiousSteps):
		a.rule = adaptiveScale{}
	case s.hasBehaviour(semantics.LimitedReuse):
		a.rule = release030Scale{}
	default:
		a.rule = release020Scale{}
	}
	return a
}

// NextStep returns the step size for the open window, and the fraction of it that only the fast
// clients' part of H gets. Call it once for each commit, before RecordCommit.
func (a *Account) NextStep() (step, fastFraction float64) {
	a.progress, a.window = a.run.Progress(), a.run.AppendWindow(a.window[:0])
	step, fastStep := a.rule.nextStep(a)
	if fastStep == 0 { // step is 0 too if the window's clients have been retired
		return step, 0
	}
	return step + fastStep, fastStep / (step + fastStep)
}

// Weights are what the model needs to apply a commit to the update memory. ledger.Commit describes them.
type Weights struct {
	MemorySamples, FastSamples float64
	Uptake, Fresh              float64
	Forgotten                  []uint32
}

// RecordCommit accounts for the commit of the open window at time now, whose step size is scale and
// whose learning rate is multiplied by rate. It also decides whether H must forget any clients.
func (a *Account) RecordCommit(scale, rate, fastFraction float64, now int64) Weights {
	a.progress = a.run.Progress()
	w := Weights{
		MemorySamples: a.memoryDivisor(), FastSamples: float64(a.terms.fastSamples),
		Uptake: a.settings.Uptake(), Fresh: a.rule.freshWeight(a, scale),
	}
	a.penalty.closeWindow()
	if len(a.terms.byClient) == 0 {
		return w
	}
	var windowSamples, excessUptake float64
	for _, id := range a.window {
		windowSamples += a.sampleCount(id)
		excessUptake += float64(a.sampleCount(id) * (a.clientUptake(id) - w.Uptake))
	}
	windowSamples = max(1, windowSamples)
	w.Uptake += excessUptake / windowSamples
	step := float64(scale * rate)
	a.terms.cumulativeWeight += float64(step*(1-fastFraction)) / w.MemorySamples
	a.terms.cumulativeFastWeight += float64(step*fastFraction) / max(1, w.FastSamples)
	for _, id := range a.window {
		a.addUpdate(id, float64(step*w.Fresh*a.sampleCount(id))/float64(w.Uptake*windowSamples))
	}
	if a.crossesMultipleOf(a.progress.Clients) { // one scan per n updates costs O(1) per update
		a.markHungClientsAbsent(now)
		w.Forgotten = a.findLongAbsentClients()
	}
	return w
}

// Observe adapts the step size to the model that the newest commit has produced.
func (a *Account) Observe(m Model) { a.rule.observeModel(a, m) }

// EndsPeriod reports whether the step scale adapts after the newest commit.
func (a *Account) EndsPeriod() bool { return a.endsPeriod }

// Adapt does the work of Observe for a caller that has measured the period's cosine similarity itself.
// It ignores NaN.
func (a *Account) Adapt(cosine float64) { a.rule.adaptScale(a, cosine) }

// memoryDivisor returns Weights.MemorySamples. A client without a term would only shorten the others'
// steps, so it does not count while it is away. With an adaptive step size it counts in part while it is
// awaited: the mean of the first few terms alone would be too noisy. It counts in full during the first
// updates of a run, which the norm bound cannot judge yet.
func (a *Account) memoryDivisor() float64 {
	expected := float64(max(1, a.progress.TotalSamples-a.terms.missingSamples))
	isStarting := a.progress.Committed < uint64(a.activeClients())
	if heard := float64(a.terms.fastSamples + a.terms.slowSamples); heard > 0 && heard < expected && !isStarting {
		return math.Sqrt(heard * expected)
	}
	return expected
}

// crossesMultipleOf reports whether the number of committed updates reaches a multiple of n with the
// open window.
func (a *Account) crossesMultipleOf(n int) bool {
	before := a.progress.Committed
	return before/uint64(n) != (before+uint64(len(a.window)))/uint64(n)
}

// activeClients returns m, the number of clients that may train at the same time.
func (a *Account) activeClients() int {
	if a.settings.GrowsConcurrency {
		return a.progress.Clients
	}
	return min(a.settings.Concurrency, a.progress.Clients)
}

func (a *Account) sampleCount(id uint32) float64 { return float64(a.run.Samples(id)) }

// dataShare returns a client's fraction p_i of all samples.
func (a *Account) dataShare(id uint32) float64 {
	if a.progress.TotalSamples == 0 {
		return 0
	}
	return a.sampleCount(id) / float64(a.progress.TotalSamples)
}
