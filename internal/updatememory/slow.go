package updatememory

// A slow client with much data limits the step along H, and with it everybody's progress. The model
// therefore also keeps the slow clients' part of H, and takes a further step along the rest:
// docs/adaptive-policy.md#slow-clients.

const (
	// A client is slow if its data share, times the length of its first round in mean rounds (at least
	// 1), exceeds slowClientThreshold. Its updates are not pre-aggregated, which costs little because
	// few clients can be slow.
	slowClientThreshold = .67
	// maxReuse limits the total weight with which the model applies the slow clients' stored updates
	// before their next ones arrive.
	maxReuse = 1.2
	// fastStepBudget is the total step along H after which the fast clients get no further step. From
	// then on a run is unbiased, also under noise.
	fastStepBudget = 100
	// conflictCost makes the budget run out sooner while the fast clients oppose H. They have then reached
	// their own optimum, and their further step would only make the model oscillate.
	conflictCost = 3
	// maxSlowFreshWeight limits the weight that raiseForSlowClients gives to the slow clients together.
	maxSlowFreshWeight = .6

	// reuseRefreshesPerPass is how often the reuse is computed while every client delivers one update. It
	// only bounds the cost.
	reuseRefreshesPerPass = 16
)

// speedClass tells which part of the update memory holds a client's term.
type speedClass uint8

const (
	unclassified speedClass = iota
	fastClient
	slowClient
)

// slowClients is the state of the further step.
type slowClients struct {
	reuse       float64 // R: see measureReuse
	fastCosine  float64 // the last result of Model.MeasureFastCosine
	spentBudget float64 // see fastStepBudget
}

// RecordDecoded records that an update with the given staleness was decoded. At a client's first
// update since the memory was reset, it fixes the client's speed class, which cannot change afterwards
// because only the client knows its term. It reports whether the model must add the update to the slow
// clients' part of H.
func (a *Account) RecordDecoded(id uint32, staleness uint64) (isInSlowPart bool) {
	if !a.terms.isTracked {
		return false
	}
	a.changeTerm(id, func(t *term) {
		a.markReturned(t)
		if a.settings.limitsScale() {
			t.speed = fastClient
		}
		if t.speed != unclassified || !a.settings.SeparatesSlowClients() {
			return
		}
		a.progress = a.run.Progress()
		updatesPerVersion := float64(a.progress.Committed) / float64(max(1, a.progress.Version))
		rounds := float64(float64(staleness)*updatesPerVersion) / float64(a.activeClients())
		if t.speed = fastClient; a.dataShare(id)*max(1, rounds) > slowClientThreshold {
			t.speed = slowClient
		}
	})
	return a.terms.byClient[id].speed == slowClient && a.favoursFastClients()
}

func (a *Account) favoursFastClients() bool { return a.slow.spentBudget < fastStepBudget }

// measureReuse updates the values that follow from r_i = p_i K_i, where K_i is the mean number of
// versions between two updates of client i. At step size 1, the model applies a stored update r_i times.
// The reuse R is the sum over the slow clients, and the lag follows from the sum over the others.
func (a *Account) measureReuse() {
	versions := float64(max(1, a.progress.Version))
	versionsPerWindow := min(1, versions/float64(max(1, a.progress.Windows))) // an empty window takes no step
	var slowSum, fastSum, fastSquares float64
	for i := range a.terms.byClient {
		id, t := uint32(i), &a.terms.byClient[i]
		if !t.isInMemory {
			continue
		}
		participated, windows := a.run.Participation(id)
		reuse := float64(a.dataShare(id)*windows*versionsPerWindow) / max(1, participated+float64(t.lateUpdates))
		if t.speed == slowClient {
			slowSum += reuse
		} else {
			fastSum, fastSquares = fastSum+reuse, fastSquares+float64(reuse*reuse)
		}
	}
	a.slow.reuse = slowSum
	if _, isOld := a.rule.(release030Scale); isOld {
		a.addFastReuse(fastSquares)
	}
	ageInVersions := float64(fastSum*float64(a.progress.TotalSamples)) / float64(max(1, a.terms.fastSamples))
	updatesPerVersion := float64(a.progress.Admitted) / versions
	a.scale.Lag = max(0, float64(ageInVersions*updatesPerVersion)/float64(a.progress.Clients)-1)
}

// nextFastStep returns the further step along the fast clients' part of H, given the step along all of H
// and the step that the slow clients have cost. It is 0 if that part is opposite to H, as it would be at
// any fixed point other than H = 0.
func (a *Account) nextFastStep(step, lost float64) float64 {
	if a.terms.slowSamples == 0 || a.terms.fastSamples == 0 || !a.favoursFastClients() {
		lost = 0
	}
	conflict, remaining := min(1, max(0, -a.slow.fastCosine)), max(0, 1-a.slow.spentBudget/fastStepBudget)
	a.slow.spentBudget += step + float64(conflictCost*conflict*conflict*lost)
	return float64(lost * (1 - conflict) * remaining)
}

// raiseForSlowClients raises the relative weight of the window's differences delta_i - h_i. A slow
// client shortens the step so much that its own difference would hardly count. The model would then follow
// that client two of its rounds late, and oscillate. So its window gets the weight with which its stored
// update has been applied, up to its share among the slow clients of maxSlowFreshWeight.
func (a *Account) raiseForSlowClients(weight, step float64) float64 {
	for _, id := range a.window {
		if a.terms.byClient[id].speed == slowClient {
			share := float64(maxSlowFreshWeight*a.sampleCount(id)) / float64(max(1, a.terms.slowSamples))
			weight = max(weight, min(share, a.countReuses(id))/step)
		}
	}
	return weight
}

// observeSlowPart measures whether the fast clients oppose H.
func (a *Account) observeSlowPart(m Model) {
	if !a.favoursFastClients() {
		m.DropSlowPart()
	}
	a.slow.fastCosine = m.MeasureFastCosine()
}
