package replica

import (
	"math"

	"weir/aggregate"
	"weir/compress"
	"weir/config"
	"weir/fleet"
	"weir/internal/diagnose"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/internal/semantics"
	"weir/internal/timeline"
	"weir/ledger"
	"weir/problem"
	"weir/record"
	"weir/vec"
)

// Run is the state of a run that is driven by commands.
type Run[T vec.Float] struct {
	Ledger  *ledger.Ledger
	Model   *ledger.Model[T]
	Journal *Journal
	Fleet   *fleet.Fleet

	Problem *problem.Description

	Combining Combining // inputs of the external aggregation program, if the run has one
	Selecting Selecting // inputs of the external selection program, if the run has one

	config  config.Config
	machine *ledger.Machine[T]
}

// NewRun returns a run before its first command, with the initial model start. ledgerConfig is
// c.Ledger(), possibly modified by the caller. rows may be nil.
func NewRun[T vec.Float](c config.Config, ledgerConfig ledger.Config, p *problem.Description, start []T, rows Rows) (*Run[T], error) {
	if !semantics.Has(ledgerConfig.Rules, semantics.DirectionsByWords) {
		p = p.WithLooseDirections()
	}
	c.Compress.Means = p.Means()
	ledgerConfig.SizedLater = p != nil && p.SizedLater
	ledgerConfig.Stop = withTargetDirection(c, ledgerConfig.Stop, p)
	m, err := ledger.NewMachine(ledgerConfig, c.Compress, c.Outer.Optimiser, start)
	if err != nil {
		return nil, err
	}
	m.Model.MarkVariances(variances(p))
	journal := NewJournal(rows, c.ForModel(len(start)))
	return &Run[T]{Ledger: m.Ledger, Model: m.Model, Journal: journal, Fleet: c.Fleet(p), Problem: p, config: c, machine: m}, nil
}

// Decide applies a command to the ledger and the model. For an admit, update holds the frames,
// possibly split across several slices. The decision is valid until the next call; record it with
// Journal.Arrived and Version.
func (r *Run[T]) Decide(c ledger.Command, update ...[]byte) *ledger.Decision {
	r.Journal.recordDeparture(&c)
	r.Journal.Standings.record(&c, r.Ledger)
	r.Journal.Lost.recordLeave(&c, r.Ledger)
	if r.Ledger.IsResized(&c) && !r.Journal.HidesSizes {
		r.Journal.raiseFinding(checkResize(&c, r.Ledger))
	}
	if c.Kind == ledger.Flush && c.Seq == r.Ledger.Version()+1 && len(r.Journal.Exhausted) == 0 && !r.Ledger.HasOpenRounds() {
		r.Journal.Absences.Flushes++
	}
	defer r.recordJoin(&c)
	return r.tallyDecision(c.Time, r.machine.Apply(c, update...))
}

// Admit is like Decide, for an admit command whose frames are already parsed and verified.
func (r *Run[T]) Admit(c ledger.Command, frames []compress.Frame) *ledger.Decision {
	return r.tallyDecision(c.Time, r.machine.Admit(c, frames))
}

// tallyDecision records d's cancelled rounds, and the time to target, in the journal. It returns d.
func (r *Run[T]) tallyDecision(now int64, d *ledger.Decision) *ledger.Decision {
	r.Journal.Cancelled += uint64(len(d.Cancel))
	for _, a := range d.Cancel {
		r.Journal.Lost.add(a.Client, a.Seq, now, "cancelled")
	}
	if d.Stopped == ending.Target {
		r.Journal.Target = &record.TimeToTarget{
			Seconds: toSeconds(now), Versions: r.Ledger.Version(), BytesUp: r.Journal.BytesUp, BytesDown: r.Journal.BytesDown,
		}
	}
	return d
}

// Evaluates reports whether the version about to be recorded must be evaluated: c, or the initial
// model if c is nil. If evaluate.every is a duration, the first version after each multiple of that
// duration is evaluated.
func (r *Run[T]) Evaluates(c *ledger.Commit) bool {
	every, last := r.config.Evaluate.Every, r.Journal.Newest()
	switch {
	case c == nil || last == nil:
		return true
	case r.config.Problem.IsPrepared():
		return scriptTimeline[T]{r}.isAtBoundary()
	case every.Versions > 0:
		return c.Version%uint64(every.Versions) == 0
	}
	span := every.Time.Seconds()
	return math.Floor(toSeconds(c.Time)/span) > math.Floor(last.Time/span)
}

// Version records the version that c produced, or the initial model if c is nil. wall is the
// wall-clock time since the run began, in seconds.
func (r *Run[T]) Version(c *ledger.Commit, wall float64) (record.VersionRow, error) {
	j := r.Journal
	j.Speeds.updateReference(r.Ledger)
	if c == nil {
		j.LagMeter = startLagMeter(r.Model, &r.config)
	} else {
		j.raiseFinding(j.WindowCheck.addCommit(c, r.Model.Motion().Rate, r.Ledger, &r.config))
		if !j.Watch.HasRareReporter && !j.HidesSizes && !ownsBlocks(&r.config) {
			j.Watch.HasRareReporter = j.raiseFinding(diagnose.CheckRareReporter(&r.config, r.Ledger, r.Done(c.Time)))
		}
		if r.config.Problem.IsPrepared() {
			j.raiseFinding(scriptTimeline[T]{r}.checkCost())
		} else {
			j.raiseFinding(j.Transfers.checkCost(c.Updates, j.Plans, &r.config))
		}
	}
	row, err := j.recordVersion(c, r.Model.Motion(), wall, r.Evaluates(c))
	if r.config.Problem.IsPrepared() && semantics.Has(r.Ledger.Rules(), semantics.GuardedScripts) {
		j.Timeline.RecordStepCosines(j.Steps.Cosine.Mean(timeline.SwingVersions), j.Steps.Cosine.N)
	}
	if row.Version == zeroWeightsVersion && r.Ledger.Stopped() == "" {
		j.raiseFinding(r.checkZeroWeights())
	}
	return row, err
}

// Evaluated records a version's evaluation, and returns the command to apply next: a stop after
// divergence or for early stopping, or a measure for the stop target. The command's Kind is 0 if
// there is nothing to apply.
func (r *Run[T]) Evaluated(version uint64, metrics problem.Metrics, now int64) (ledger.Command, error) {
	use := r.judgeCoverage(version)
	r.Journal.raiseFinding(scriptTimeline[T]{r}.checkSkippedValidation(version))
	if err := r.Journal.recordEvaluation(version, metrics, r.Problem, use, r.evaluatesOwnData()); err != nil {
		return ledger.Command{}, err
	}
	r.Journal.Ruin = r.findRuin(version)
	if r.Journal.Diverged() != "" {
		return ledger.Command{Kind: ledger.Stop, Time: now, Why: ending.Diverged}, nil
	}
	if why := r.checkDirections(version, metrics); why != "" {
		return ledger.Command{Kind: ledger.Stop, Time: now, Why: Failure(why)}, nil
	}
	if j := r.Journal; !j.Watch.HasFallen && !ownsBlocks(&r.config) {
		name := r.earlyStoppingMetric()
		j.Watch.HasFallen = j.raiseFinding(diagnose.CheckFall(&r.config, name, j.Metrics[name], version))
	}
	if use == decidesNothing || use == decidesBest && semantics.Has(r.Ledger.Rules(), semantics.ProvenTestSets) {
		return ledger.Command{}, nil
	}
	if patience := r.config.Stop.Patience; patience > 0 {
		if series := r.Journal.Metrics[r.earlyStoppingMetric()]; series != nil && series.Since >= patience {
			return ledger.Command{Kind: ledger.Stop, Time: now, Why: ending.Patience}, nil
		}
	}
	value, ok := metrics.Get(r.config.Stop.Target.Metric)
	if !ok || use != decidesAll || version == 0 { // the target does not apply to the initial model
		return ledger.Command{}, nil
	}
	return ledger.Command{Kind: ledger.Measure, Time: now, Value: value}, nil
}

// Validated records each client's validation metrics for a version. Call Evaluated afterwards.
func (r *Run[T]) Validated(version uint64, all []problem.Own) error {
	if r.tracksCoverage() {
		r.Journal.Coverage.Pending = all
	}
	if r.config.Problem.IsPrepared() && !r.Journal.Findings.Has(finding.MetricsDiffer) {
		r.Journal.raiseFinding(checkAgreement(version, all, r.config.Checkpoint.Best))
	}
	return r.Journal.recordClientMetrics(version, all, r.Problem)
}

// earlyStoppingMetric returns the metric that stop.patience monitors: checkpoint.best if it is set,
// otherwise the first headline metric.
func (r *Run[T]) earlyStoppingMetric() string {
	if best := r.config.Checkpoint.Best; best != "" {
		return best
	}
	s := record.Summary{Metrics: r.Journal.Summaries(), Measures: r.declaredMetrics()}
	return append(s.Headlines(), "")[0]
}

// Aim reloads the ledger's recent values of the target metric from the journal. A restored run
// needs this, because its stop target may have changed.
func (r *Run[T]) Aim() {
	metric := r.config.Stop.Target.Metric
	series := r.Journal.Metrics[metric]
	if metric == "" || series == nil {
		return
	}
	trained := series.N
	if series.First { // the target does not apply to the initial model
		trained--
	}
	trained = min(trained, series.N-series.LastPartial)
	var newest []float64
	for i := series.N - min(trained, problem.TargetMean(metric)); i < series.N; i++ {
		newest = append(newest, series.Recent[i%len(series.Recent)])
	}
	r.Ledger.Measured(newest)
}

// KeepsVersion reports whether checkpoint.every asks for this version's model to be saved.
func (r *Run[T]) KeepsVersion(version uint64) bool {
	every := r.config.Checkpoint.Every.Versions
	return every > 0 && version > 0 && version%uint64(every) == 0
}

// KeepsBestModel reports whether the run saves the version that Best returns.
func (r *Run[T]) KeepsBestModel() bool { return r.config.KeepsBestModel() }

// Best returns the best version so far by checkpoint.best or else the first metric with a direction, or false if there is none.
func (r *Run[T]) Best() (record.Kept, bool) {
	name := r.config.Checkpoint.Best
	if r.config.Problem.IsPrepared() || r.KeepsBestModel() && semantics.Has(r.Ledger.Rules(), semantics.BestByDefault) {
		name = r.earlyStoppingMetric()
	}
	series := r.Journal.Metrics[name]
	if name == "" || series == nil || series.LastPartial > 0 && math.IsNaN(series.Best) {
		return record.Kept{}, false
	}
	if series.Neutral && !r.Problem.HasLooseDirections {
		return record.Kept{}, false
	}
	return record.Kept{Version: series.BestAt, Metric: name, Value: series.Best}, true
}

// Done returns the run's progress as a fraction from 0 to 1.
func (r *Run[T]) Done(now int64) float64 {
	done := max(Done(&r.config.Stop, r.Ledger.Version(), now), WorkDone(&r.config, r.Ledger.Counts().Committed, r.Ledger.SpentSteps()))
	if s := r.Spending(); s.Budget > 0 {
		done = max(done, min(1, float64(s.Steps)/float64(s.Budget)))
	}
	return done
}

// WorkDone returns a run's progress towards stop.rounds or stop.steps, given its committed updates and their steps.
func WorkDone(c *config.Config, updates, steps uint64) float64 {
	fraction := 0.0
	if c.Stop.Rounds > 0 {
		fraction = float64(updates) / float64(c.MaxUpdates())
	}
	if c.Stop.Steps > 0 {
		fraction = max(fraction, float64(steps)/float64(c.Stop.Steps))
	}
	return min(1, fraction)
}

// Done returns a run's progress towards its nearest stop condition, as a fraction from 0 to 1. It
// is 0 if neither stop.versions nor stop.time is set. now is in nanoseconds.
func Done(stop *config.Stop, version uint64, now int64) float64 {
	fraction := 0.0
	if bound := stop.Versions; bound > 0 {
		fraction = float64(version) / float64(bound)
	}
	if bound := stop.Time; bound > 0 {
		fraction = max(fraction, float64(now)/1e9/bound.Seconds())
	}
	return min(1, fraction)
}

// Final returns the newest model in the form that the run folder stores.
func (r *Run[T]) Final() record.Model { return r.Saved(r.Model.Newest().X) }

// Saved returns the parameters x, with the problem's tensor layout, in the form that the run folder
// stores.
func (r *Run[T]) Saved(x []T) record.Model {
	var m record.Model
	if r.Problem != nil {
		m.Tensors, m.Saved, m.Preprocessing = r.Problem.Tensors, r.Problem.Saved, r.Problem.Preprocessing
		m.HFConfig, m.Order, m.Unsaved = r.Problem.HFConfig, r.Problem.Order, r.Problem.Unsaved
	}
	switch x := any(x).(type) {
	case []float32:
		m.X32 = x
	case []float64:
		m.X64 = x
	}
	return m
}

func ownsBlocks(c *config.Config) bool {
	_, isBlock := c.Aggregate.Weights.(aggregate.Block)
	return isBlock
}

func toSeconds(t int64) float64 { return float64(t) / 1e9 }
