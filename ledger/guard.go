package ledger

import (
	"math"
	"slices"

	"weir/internal/semantics"
	"weir/internal/wire"
)

// The guard keeps harmful updates out of a prepared script's model: docs/robustness.md#prepared-scripts. Such a script reports
// no training loss, and its updates grow a hundredfold during a warm-up, so the guard compares norms, first of all within a round.

const (
	// An update is an outlier at outlierRatio times the others of its round, and the recent ones.
	outlierRatio = 16
	// For its next probationRounds, its client gets only probationRatio times the others: a fault of its machine may last.
	probationRounds, probationRatio = 3, 4
	// Adam's update hides a spike, which instead makes the root of its second moment spikeRatio times that of all machines.
	spikeRatio = 8
	// recentDecay is the share of a version's largest norm that still counts for the next version.
	recentDecay = 0.7
	// minRecentShare of the peak always counts as recent. Near a loss of 0, honest norms differ by orders of magnitude.
	minRecentShare = 0.01

	// An update that is more versions old has no weight. No training repairs a version that the scripts validate.
	maxScriptStaleness, maxValidatedStaleness = 3, 1

	// Training has exploded if a round's median norm is explosionRatio times the peak.
	explosionRatio = 10
	// maxCalmGrowth is the growth of the median norm from one version to the next that the guard follows. It allows for a warm-up.
	maxCalmGrowth = 1.1
	// A version is good if the round that it begins has at most goodRatio times the calm norm.
	goodRatio = 2
	// goodInterval is the least number of versions between two copies of a good one.
	goodInterval = 4
	// The first versions only set the scale, and the rounds of the very first may be a single step at a rate near 0.
	settlingVersions, probedVersions = 4, 2
	// A run has diverged when its norms have grown by ruinRatio since the first versions, although weir has added nothing.
	ruinRatio = 1e6
)

// guard has the norms of the earlier versions, which are those of an update of the given steps.
type guard struct {
	steps  float64 // the most that an update has had
	recent float64 // the largest norms, decaying
	first  float64 // the largest median of the settlingVersions
	peak   float64 // the largest median, as far as it has grown calmly
	calm   float64 // the newest median, likewise

	gradients []float64 // by client: its newest Command.RMS

	maxGain float64 // 0 sets no limit
	// suspectedGain is that of an explosion, until a round without any gain has shown whether it was the cause; otherwise 0.
	suspectedGain      float64
	goodAt, restoredAt uint64 // the version that the model has a copy of, and the newest one that was made from such a copy
}

// Intervention is what the guard does to a commit.
type Intervention struct {
	// Outliers are the clients for whose updates the whole round is left out. They had arrived before any other.
	Outliers []uint32
	// KeepsGood makes the model copy the previous version, and RestoresGood makes that copy the new version.
	KeepsGood, RestoresGood bool
	// MaxGain is the new limit of outer.Gain, if the gain has caused an explosion; otherwise 0.
	MaxGain float64
}

func (c *Config) isGuarded() bool {
	return c.FollowsScript && semantics.Has(c.Rules, semantics.GuardedScripts)
}

// IsTainted reports whether a client's last round has been left out as harmful. Its script must then drop what it has carried
// over from that round: its momentum, and the steps that it has taken since.
func (l *Ledger) IsTainted(client uint32) bool { return l.clients[client].isTainted }

// isOutdated reports whether an update from the given version would harm the open window's.
func (l *Ledger) isOutdated(base uint64) bool {
	limit := uint64(maxScriptStaleness)
	if l.scriptWindow.AwaitsStragglers {
		limit = maxValidatedStaleness
	}
	return l.config.isGuarded() && (l.version-base > limit || base < l.guard.restoredAt)
}

// scaleNorm returns the norm that an update of the given steps may have if it takes as many as u.
func (l *Ledger) scaleNorm(norm, steps float64, u Update) float64 {
	ratio := max(1, float64(u.Steps)/max(1, steps))
	if l.version < probedVersions { // the distance of a warm-up grows with the square of its steps
		ratio *= ratio
	}
	return norm * ratio
}

// findNormOfRound returns the largest norm among the open window's updates other than u, or 0.
func (l *Ledger) findNormOfRound(u Update) (norm float64) {
	for _, other := range l.windowUpdates {
		if other.Client != u.Client && other.Weight > 0 {
			norm = max(norm, l.scaleNorm(other.Norm, float64(other.Steps), u))
		}
	}
	return norm
}

// isOutlier compares an update with the given norm of its round, which may be unknown, and with the recent ones.
func (l *Ledger) isOutlier(u Update, ofRound float64) bool {
	if l.clients[u.Client].probationRounds > 0 && ofRound > 0 {
		return u.Norm > probationRatio*ofRound
	}
	usual := max(ofRound, l.scaleNorm(l.guard.findRecentNorm(), l.guard.steps, u))
	return len(l.clients) > 1 && usual > 0 && u.Norm > outlierRatio*usual
}

func (g *guard) findRecentNorm() float64 { return max(g.recent, minRecentShare*g.peak) }

// refusesAsOutlier judges an update that arrives. The first of a round is judged when the round closes, since all norms may
// have risen. Only a client that has been refused before cannot spoil a round in that way.
func (l *Ledger) refusesAsOutlier(c *Command, k *clientState) bool {
	if !l.config.isGuarded() || l.isOutdated(c.Base) {
		return false
	}
	if l.guard.recordGradients(c, l.version) {
		return true
	}
	u := Update{Client: c.Client, Norm: c.Norm, Steps: c.Steps}
	ofRound := l.findNormOfRound(u)
	if ofRound == 0 && k.refusedUpdates > 0 && l.activeClientCount > 0 {
		ofRound = l.scaleNorm(l.guard.recent, l.guard.steps, u)
	}
	return ofRound > 0 && l.isOutlier(u, ofRound)
}

// recordGradients notes the size of a round's gradients, and reports whether it shows a spike. That size changes slowly. If it
// jumps on all machines, only the first one loses its round.
func (g *guard) recordGradients(c *Command, version uint64) (isSpike bool) {
	g.gradients = append(g.gradients, make([]float64, max(0, int(c.Client)+1-len(g.gradients)))...)
	limit := spikeRatio * slices.Max(g.gradients)
	if version <= probedVersions { // a second moment begins at 0
		limit *= outlierRatio
	}
	if isFinite(c.RMS) {
		g.gradients[c.Client] = c.RMS
	}
	return limit > 0 && c.RMS > limit
}

func (k *clientState) recordOutlier() { k.isTainted, k.probationRounds = true, probationRounds }

// guardWindow judges the open window, just before its commit.
func (l *Ledger) guardWindow() (do Intervention) {
	if !l.config.isGuarded() {
		return do
	}
	var norms []float64
	var steps float64
	for _, u := range l.windowUpdates {
		if u.Weight > 0 && u.Norm > 0 {
			norms, steps = append(norms, u.Norm), max(steps, float64(u.Steps))
			if l.isOutlier(u, l.findNormOfRound(u)) {
				do.Outliers = append(do.Outliers, u.Client)
			}
		}
	}
	if len(norms) == 0 {
		return do
	}
	slices.Sort(norms)
	g, median := &l.guard, norms[(len(norms)-1)/2]
	g.allowForSteps(steps, l.version)
	isExplosion := l.version >= settlingVersions && g.peak > 0 && median > explosionRatio*g.peak && (len(norms) > 1 || do.Outliers == nil)
	switch {
	case isExplosion && (!l.config.MeasuresGain || g.maxGain == 1): // weir has no gain left to take back
		g.peak, g.calm = median, median
	case isExplosion && g.suspectedGain == 0:
		g.suspectedGain, g.restoredAt = max(1, min(float64(len(l.clients)), 1/l.Agreement())), l.version+1
		for i := range l.clients {
			l.clients[i].isTainted = true
		}
		return Intervention{RestoresGood: true}
	case !isExplosion && do.Outliers != nil:
		for _, id := range do.Outliers {
			l.clients[id].recordOutlier()
			l.clients[id].refusedUpdates++
		}
		if len(norms) == 1 { // no other update has shown that the norms have not risen
			g.recent = outlierRatio * g.findRecentNorm()
		}
		return do
	}
	for _, u := range l.windowUpdates {
		k := &l.clients[u.Client]
		k.probationRounds -= min(1, k.probationRounds)
	}
	do = Intervention{MaxGain: g.judgeSuspectedGain(median)}
	g.recordNorms(median, norms[len(norms)-1], l.version)
	if l.config.MeasuresGain && l.version >= g.goodAt+goodInterval && median <= goodRatio*g.calm {
		do.KeepsGood, g.goodAt = true, l.version
	}
	return do
}

// HasExploded reports whether the updates have grown so far that the run has diverged.
func (l *Ledger) HasExploded() bool { return l.guard.peak > ruinRatio*l.guard.first }

// allowForSteps scales the norms to a round that is longer than any before.
func (g *guard) allowForSteps(steps float64, version uint64) {
	if ratio := steps / g.steps; g.steps > 0 && ratio > 1 && version >= probedVersions {
		g.recent, g.first, g.peak, g.calm = g.recent*ratio, g.first*ratio, g.peak*ratio, g.calm*ratio
	}
	g.steps = max(g.steps, steps)
}

// judgeSuspectedGain takes the norm of the round after an explosion, and returns a new limit of the gain, or 0.
func (g *guard) judgeSuspectedGain(median float64) (maxGain float64) {
	suspected := g.suspectedGain
	if g.suspectedGain = 0; suspected == 0 {
		return 0
	}
	if median > explosionRatio/goodRatio*g.peak { // the script itself has changed, as when it begins to train further layers
		g.peak, g.calm = median, median
		return 0
	}
	g.maxGain = max(1, suspected/2)
	if suspected == 1 {
		return 0
	}
	return g.maxGain
}

func (g *guard) recordNorms(median, largest float64, version uint64) {
	g.recent = max(largest, recentDecay*g.recent)
	if version < settlingVersions || g.peak == 0 {
		g.first, g.peak, g.calm = max(g.first, median), max(g.peak, median), median
		return
	}
	g.peak, g.calm = max(g.peak, min(median, maxCalmGrowth*g.peak)), min(median, maxCalmGrowth*g.calm)
}

// findMinAgreement returns the agreement at which outer.Gain has the highest gain that the guard allows.
func (g *guard) findMinAgreement() float64 {
	switch {
	case g.suspectedGain > 0:
		return 1
	case g.maxGain > 0:
		return 1 / g.maxGain
	}
	return math.Inf(-1)
}

func (l *Ledger) appendGuard(w *snapshotWriter) {
	if g := &l.guard; l.config.isGuarded() {
		w.putFloats([]float64{g.steps, g.recent, g.first, g.peak, g.calm, g.maxGain, g.suspectedGain})
		w.putUints(g.goodAt, g.restoredAt, uint64(len(g.gradients)))
		w.putFloats(g.gradients)
	}
}

func (l *Ledger) restoreGuard(r *wire.Reader) {
	if l.guard = (guard{}); l.config.isGuarded() {
		l.guard = guard{r.Float(), r.Float(), r.Float(), r.Float(), r.Float(), nil, r.Float(), r.Float(), r.Uint64(), r.Uint64()}
		l.guard.gradients = make([]float64, r.Count(8))
		r.Floats(l.guard.gradients)
	}
}
