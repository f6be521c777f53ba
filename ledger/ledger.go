package ledger

import (
	"math"
	"math/rand/v2"
	"strings"

	"weir/aggregate"
	"weir/internal/ending"
	"weir/internal/semantics"
	"weir/internal/updatememory"
	"weir/selection"
	"weir/staleness"
)

// Ledger is the deterministic state machine that schedules clients and decides on their updates.
// The package comment describes its behaviour.
type Ledger struct {
	config      Config
	policy      aggregate.Policy
	synchronous bool    // the policy is synchronous: it selects a round's clients together
	quorum      float64 // fraction of a round's clients that must answer (aggregate.Quorate); 0 means all
	gracePeriod int64   // nanoseconds that a round stays open after reaching its quorum
	weigher     *aggregate.Weigher
	aggregator  aggregate.Aggregator
	selector    selection.Selector
	rngSource   *rand.PCG
	rng         *rand.Rand

	version        uint64
	windowCount    uint64 // number of elapsed windows; a synchronous round counts when it closes
	windowOpenTime int64
	graceDeadline  int64 // when the open window's grace period ends; aggregate.Never until it has started
	commitPeriod   int64 // nanoseconds between commits of a timed policy; 0 until the median cycle time is known
	// nextPeriodEstimateWindow is the windowCount at which commitPeriod is estimated again. It is 0
	// if the period is configured, or derived from declared cycle times.
	nextPeriodEstimateWindow uint64
	autoWindow               *autoWindow // nil unless aggregate.window is auto; commitPeriod then stays 0
	budget                   *stepBudget // nil without Bounds.Steps
	scriptWindow             ScriptWindow
	guard                    guard // stays zero unless Config.isGuarded
	started                  bool
	stopReason               string

	clients             []clientState
	totalSamples        uint64   // sum of the dataset sizes of all registered clients
	windowTotalSamples  uint64   // totalSamples at the open window's first update; see dataShareInWindow
	idleClients         []uint32 // candidates for the next assignment; see clientState.inIdleList
	roundClients        []uint32 // clients selected for the open synchronous round
	activeClientCount   int      // concurrency slots in use; in a synchronous round, the clients still awaited
	populationChanged   bool     // the client population has changed since the last Weigher.Reset
	dominantClient      int      // the client whose data outweighs all others, or -1; see memoryView.DominantClient
	dominantClientKnown bool     // dominantClient is up to date

	clientStats         []selection.Client // selection statistics, indexed by client; empty unless the rule is selection.Informed
	pacer               selection.Pace
	selectionCalls      selectionCalls // stays zero unless a program selects
	inFlightRounds      []inFlightRound
	freeInFlightIndices []uint32       // unused indices of inFlightRounds
	cancellableRounds   []startedRound // rounds that staleness.cutoff may cancel, in order of their start
	separation          separation

	windowUpdates          []Update  // the admitted updates of the open window
	sealState              sealState // whether the window is waiting for the aggregation program
	windowSealTime         int64
	carriedOverUpdateCount int     // updates in the window that missed the previous round's deadline
	weightNormaliser       float64 // divisor of the window's weighted sum; see Weigher.Scale
	undiscountedWeight     float64 // sum of the window's weights without their discounts; 0 unless discountsLearningRate holds

	recentTargetMetrics []float64 // the last Stop.Target.Mean values of the target metric
	updateNorms         aggregate.Norms
	hasFullRounds       bool                // with Config.HasProbes: updateNorms no longer has the norms of probes
	overshoot           aggregate.Overshoot // stays zero unless allowsForOvershoot
	medianNorms         medianNorms
	verdictCounts       Counts
	stalenessHistogram  staleness.Histogram // staleness of the admitted updates
	memory              *updatememory.Account
	modelPath           *staleness.Path // distance that the model has moved; nil unless the staleness rule needs it

	decision     Decision
	lastCommit   Commit
	spareUpdates []Update // the last commit's Updates, whose array is reused two windows later
}

// StoppedAfterEvaluation is the stop reason of a run with Bounds.AtStart.
const StoppedAfterEvaluation = ending.Evaluation

// Counts counts updates by verdict.
type Counts struct{ Admitted, Committed, Late, Duplicate, Refused uint64 }

// New returns a ledger without clients. If c is invalid, the error lists every invalid setting.
func New(c Config) (*Ledger, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	source := rand.NewPCG(c.Seed, 0x6c6564676572) // a separate random stream: "ledger" in ASCII
	l := &Ledger{
		config: c, aggregator: c.Aggregate.Aggregator(), selector: c.Selection.Rule.New(), rngSource: source, rng: rand.New(source),
		clients: make([]clientState, 0, c.Clients), idleClients: make([]uint32, 0, c.Clients),
	}
	l.memory = updatememory.New(c.memorySettings(), (*memoryView)(l))
	if c.Staleness.UsesGap() {
		l.modelPath = &staleness.Path{}
	}
	period := int64(0)
	if t, timed := c.Aggregate.Policy.(aggregate.Timed); timed {
		period = t.Period()
	}
	l.setCommitPeriod(period)
	l.autoWindow, l.budget = newAutoWindow(&c), newStepBudget(&c)
	_, l.updateNorms.Differences = c.Aggregate.Memory.(aggregate.MeanMemory)
	l.updateNorms.Lenient = semantics.Has(c.Rules, semantics.NormBoundAllowsSize)
	l.synchronous = aggregate.Rounds(l.policy)
	l.graceDeadline = aggregate.Never
	if q, ok := l.policy.(aggregate.Quorate); ok {
		l.quorum, l.gracePeriod = q.Enough()
	}
	return l, nil
}

// Apply decides on one command. The decision is valid until the next call.
func (l *Ledger) Apply(c Command) *Decision {
	l.decision = Decision{Assign: l.decision.Assign[:0], Cancel: l.decision.Cancel[:0]}
	d := &l.decision
	if l.stopReason != "" {
		if c.Kind == Admit {
			d.Verdict, d.Reason = Refused, RunOver // not counted, because the record ends with the run
		}
		return d
	}
	switch c.Kind {
	case Register:
		l.registerClient(c)
	case Start:
		l.start(c.Time)
		if l.config.Stop.AtStart {
			l.stop(d, StoppedAfterEvaluation)
		}
	case Admit:
		l.admitUpdate(d, c)
	case Leave:
		l.disconnectClient(c)
		isJudged := l.config.FollowsScript && !l.config.AwaitsAllScripts // one script's judgement of the newest version holds for all
		if isJudged && strings.HasPrefix(c.Why, LeftExhausted) {
			l.stop(d, StoppedByScripts)
			return d
		}
	case Retire:
		l.retireClient(c)
	case Tick:
		l.tick(d, c.Time)
	case Flush:
		l.flushWindow(d, c)
	case Measure:
		l.checkStopTarget(d, c.Value)
	case Stop:
		l.stop(d, c.Why)
	}
	if l.started {
		l.commitAndAssign(d, c)
	}
	return d
}

// commitAndAssign commits the window if it is full, and assigns idle clients to the free
// concurrency slots.
func (l *Ledger) commitAndAssign(d *Decision, c Command) {
	if l.sealState == sealedWhenFull || l.sealState == sealedAtDeadline {
		return
	}
	// A window that a Flush has sealed is not full.
	if d.Commit == nil && (l.sealState == committingSealed || l.isWindowFull() && !l.extendFullWindow(c.Time)) {
		if l.trySealWindow(sealedWhenFull, c.Time) {
			return
		}
		l.windowCount++
		l.commitWindow(d, c.Time)
		l.reestimateCommitPeriod(c.Time)
	}
	l.startGraceOnQuorum(c.Time)
	l.startGraceOnSteps(c.Time)
	if l.config.Selection.UsesProgram() {
		l.selectionCalls.countChange(d, c)
	}
	if d.Commit != nil && l.stopReason == "" {
		l.cancelStaleRounds(d)
	}
	// Clients that reconnect at the same instant join the same synchronous round. Otherwise the
	// first to reconnect would get a round to itself.
	joinsOpenRound := c.Kind == Register && c.Time == l.windowOpenTime && len(l.windowUpdates) == 0
	if l.stopReason == "" && (!l.isRoundOpen() || joinsOpenRound) {
		l.assignRounds(d, c.Time)
	}
}

func (l *Ledger) isWindowFull() bool {
	n := len(l.windowUpdates)
	if l.autoWindow != nil {
		return n > 0 && l.autoWindow.isFull(n, l.activeClientCount, l.countSlots())
	}
	return n > 0 && l.policy.Full(n, l.activeClientCount) && !l.awaitsStraggler()
}

// checkStopTarget records an evaluation, and stops the run if the moving average reaches the
// target.
func (l *Ledger) checkStopTarget(d *Decision, value float64) {
	target := l.config.Stop.Target
	if target == nil {
		return
	}
	if len(l.recentTargetMetrics) == target.Mean {
		copy(l.recentTargetMetrics, l.recentTargetMetrics[1:])
		l.recentTargetMetrics = l.recentTargetMetrics[:target.Mean-1]
	}
	l.recentTargetMetrics = append(l.recentTargetMetrics, value)
	sum := 0.0
	for _, v := range l.recentTargetMetrics {
		sum += v
	}
	mean := sum / float64(target.Mean)
	if len(l.recentTargetMetrics) == target.Mean && (target.Smaller && mean <= target.Value || !target.Smaller && mean >= target.Value) {
		l.stop(d, ending.Target)
	}
}

// Measured replaces the recent evaluations that the stop target averages. Use it when a run resumes
// with a different target.
func (l *Ledger) Measured(newest []float64) { l.recentTargetMetrics = newest }

func (l *Ledger) stop(d *Decision, why string) {
	if l.stopReason == "" {
		l.stopReason = why
		d.Stopped = why
	}
}

// Measures reports whether the staleness rule needs step norms. If so, call Moved after every
// commit.
func (l *Ledger) Measures() bool { return l.modelPath != nil }

// Moved records the L2 norm of the step to the newest version. Call it directly after the Apply
// that committed the version.
func (l *Ledger) Moved(length float64) { l.modelPath.Move(length) }

func isFinite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }
