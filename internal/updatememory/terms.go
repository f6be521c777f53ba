package updatememory

// The vectors h_i are with the clients, but their weights follow from the commands. The weights
// measure the aggregation bias, and show when H must forget a client.

// term describes one client's term n_i h_i in the update memory.
type term struct {
	sampleWeightAtLastChange float64 // terms.sampleWeight when the term last changed
	weight                   float64 // weight with which the client's updates had entered the model by then
	// absentSinceVersion is 1 + the version at which the client left, or at which a round of the
	// client hung or ended without a decoded update. It is 0 once an update has been decoded again.
	absentSinceVersion uint64
	lateUpdates        uint64 // updates that renewed the term without being in a version
	// emaWeight is the total weight of the client's updates in its moving average h_i: 1 - (1 - u)^t
	// after t updates, or 1 if the first was sent in full.
	emaWeight   float64
	isInMemory  bool // H holds an update of the client
	speed       speedClass
	hasV3Worker bool // the client's newest update came from a worker of release 0.2.0
}

// terms holds all clients' terms.
type terms struct {
	isTracked bool
	byClient  []term // empty unless isTracked

	cumulativeWeight       float64 // weight with which a sample in H has entered the model, summed over all versions
	cumulativeFastWeight   float64 // further weight with which a fast client's sample has entered the model
	longestAbsenceVersions uint64  // among the absences that have ended

	// These counters of samples follow from byClient. The missing clients are away and not in H.
	fastSamples, slowSamples, missingSamples uint64
}

// sampleWeight returns the cumulative weight of a sample in the term t.
func (all *terms) sampleWeight(t *term) float64 {
	if t.speed == fastClient {
		return all.cumulativeWeight + all.cumulativeFastWeight
	}
	return all.cumulativeWeight
}

// addSamples adds to the counter that includes the term t, if one does. Negative values wrap around.
func (all *terms) addSamples(t *term, samples uint64) {
	switch {
	case t.speed == fastClient:
		all.fastSamples += samples
	case t.speed == slowClient:
		all.slowSamples += samples
	case t.absentSinceVersion > 0 && !t.isInMemory:
		all.missingSamples += samples
	}
}

// changeTerm calls change on a client's term, if the run tracks terms, and updates the counters.
func (a *Account) changeTerm(id uint32, change func(*term)) {
	if !a.terms.isTracked {
		return
	}
	t, samples := &a.terms.byClient[id], a.run.Samples(id)
	a.terms.addSamples(t, -samples)
	change(t)
	a.terms.addSamples(t, samples)
}

// TracksTerms reports whether the account knows each client's term. Runs that began before release 0.3.0 do not.
func (a *Account) TracksTerms() bool { return a.terms.isTracked }

// AddClient records a newly registered client.
func (a *Account) AddClient() {
	if a.terms.isTracked {
		a.terms.byClient = append(a.terms.byClient, term{})
	}
}

// ResizeClient records a client's new sample count. Call it while Run.Samples still returns the old one.
func (a *Account) ResizeClient(id uint32, samples uint64) {
	if a.terms.isTracked {
		t := &a.terms.byClient[id]
		a.settleTerm(id, t)
		a.terms.addSamples(t, samples-a.run.Samples(id))
	}
}

// AddLateUpdate records an update that renews a client's term without being in a version.
func (a *Account) AddLateUpdate(id uint32) {
	if a.terms.isTracked {
		a.progress = a.run.Progress()
		a.terms.byClient[id].lateUpdates++
		a.addUpdate(id, 0)
	}
}

// addUpdate records that an update has entered the client's h_i. freshWeight is the weight of the
// sent difference in the newest version. That difference adds to the client's weight only as far as
// it fills h_i; the rest replaces old updates by a new one.
func (a *Account) addUpdate(id uint32, freshWeight float64) {
	isFirst := a.lacksTerm(id)
	a.changeTerm(id, func(t *term) {
		a.settleTerm(id, t)
		added := float64(a.clientUptake(id) * (1 - t.emaWeight))
		t.weight, t.emaWeight, t.isInMemory = t.weight+float64(freshWeight*added), t.emaWeight+added, true
	})
	if isFirst && a.terms.byClient[id].speed == slowClient { // its reuse must limit the very next step
		a.measureReuse()
	}
}

// Reset records that the model has reset the update memory.
func (a *Account) Reset() {
	// A forgotten update may have been a wrong one, whose norm would shorten all later steps.
	a.release030.periodStepSum, a.release030.maxGradientNorm = 0, 0
	for i := range uint32(len(a.terms.byClient)) {
		a.changeTerm(i, func(t *term) {
			a.settleTerm(i, t)
			t.isInMemory, t.speed, t.emaWeight = false, unclassified, 0
		})
	}
}

// AppliedWeight returns the total weight with which a client's updates have entered the model. It
// requires TracksTerms.
func (a *Account) AppliedWeight(id uint32) float64 {
	t := &a.terms.byClient[id]
	return t.weight + float64(t.emaWeight*a.countReuses(id))
}

// settleTerm adds the weight that a client's term has had since its last change to t.weight.
func (a *Account) settleTerm(id uint32, t *term) {
	t.weight, t.sampleWeightAtLastChange = a.AppliedWeight(id), a.terms.sampleWeight(t)
}

// countReuses returns how many times over the model has applied a client's h_i since it last changed.
func (a *Account) countReuses(id uint32) float64 {
	if a.lacksTerm(id) {
		return 0
	}
	t := &a.terms.byClient[id]
	return float64(a.sampleCount(id) * (a.terms.sampleWeight(t) - t.sampleWeightAtLastChange))
}

// lacksTerm reports whether the run tracks terms, and H holds no update of the client.
func (a *Account) lacksTerm(id uint32) bool {
	return a.terms.isTracked && !a.terms.byClient[id].isInMemory
}
