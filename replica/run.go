package replica

import (
	"math"

	"weir/compress"
	"weir/config"
	"weir/fleet"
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

	Combining Combining // for a program that combines updates

	config  config.Config
	machine *ledger.Machine[T]
}

// NewRun returns a run before its first command. Start is the initial model, which the run keeps.
// Rules are c.Ledger(), possibly changed by the caller. Rows may be nil.
func NewRun[T vec.Float](c config.Config, rules ledger.Config, p *problem.Description, start []T, rows Rows) (*Run[T], error) {
	c.Compress.Means = p.Means()
	rules.Stop = bounds(c, rules.Stop, p)
	m, err := ledger.NewMachine(rules, c.Compress, c.Outer.Optimiser, start)
	if err != nil {
		return nil, err
	}
	return &Run[T]{Ledger: m.Ledger, Model: m.Model, Journal: NewJournal(rows, c), Fleet: c.Fleet(p), Problem: p, config: c, machine: m},
		nil
}

// Decide applies a command to the ledger and the model. Update holds the frames of an admit, maybe
// in several pieces. The decision is valid until the next call. Journal.Arrived and Version record
// it.
func (r *Run[T]) Decide(c ledger.Command, update ...[]byte) *ledger.Decision {
	return r.count(c.Time, r.machine.Apply(c, update...))
}

// Admit is Decide for an admit whose frames were verified before.
func (r *Run[T]) Admit(c ledger.Command, frames []compress.Frame) *ledger.Decision {
	return r.count(c.Time, r.machine.Admit(c, frames))
}

func (r *Run[T]) count(now int64, d *ledger.Decision) *ledger.Decision {
	r.Journal.Cancelled += uint64(len(d.Cancel))
	if d.Stopped == "target" {
		r.Journal.Target = &record.TimeToTarget{Seconds: seconds(now), Versions: r.Ledger.Version(), BytesUp: r.Journal.BytesUp}
	}
	return d
}

// Evaluates reports whether the next version to record is to be evaluated: c, or the initial model
// if c is nil. With an interval of time, that is the first version after each multiple of it.
func (r *Run[T]) Evaluates(c *ledger.Commit) bool {
	every, last := r.config.Evaluate.Every, r.Journal.Newest()
	switch {
	case c == nil || last == nil:
		return true
	case every.Versions > 0:
		return c.Version%uint64(every.Versions) == 0
	}
	span := every.Time.Seconds()
	return math.Floor(seconds(c.Time)/span) > math.Floor(last.Time/span)
}

// Version records a version: c, or the initial model if c is nil. Wall is the real time since the
// run began, in seconds.
func (r *Run[T]) Version(c *ledger.Commit, wall float64) (record.VersionRow, error) {
	return r.Journal.version(c, r.Model.Motion(), wall, r.Evaluates(c))
}

// Evaluated records the evaluation of a version. It returns the command that follows from it: a
// stop if the run has diverged, or a measure for the stop target. The kind is 0 if there is none.
func (r *Run[T]) Evaluated(version uint64, metrics problem.Metrics, now int64) (ledger.Command, error) {
	if err := r.Journal.evaluated(version, metrics, r.Problem); err != nil {
		return ledger.Command{}, err
	}
	if r.Journal.Diverged() != "" {
		return ledger.Command{Kind: ledger.Stop, Time: now, Why: "diverged"}, nil
	}
	if patience := r.config.Stop.Patience; patience > 0 {
		if judge := r.Journal.Metrics[r.judge()]; judge != nil && judge.Since >= patience {
			return ledger.Command{Kind: ledger.Stop, Time: now, Why: "patience"}, nil
		}
	}
	value, ok := metrics.Get(r.config.Stop.Target.Metric)
	if !ok || version == 0 { // the target does not apply to the initial model
		return ledger.Command{}, nil
	}
	return ledger.Command{Kind: ledger.Measure, Time: now, Value: value}, nil
}

// Validated records what each client measured of a version. Evaluated follows.
func (r *Run[T]) Validated(version uint64, all []problem.Own) error {
	return r.Journal.byClient(version, all, r.Problem)
}

// judge is the metric by which patience judges the run: that of checkpoint.best, or else the first.
func (r *Run[T]) judge() string {
	if best := r.config.Checkpoint.Best; best != "" {
		return best
	}
	s := record.Summary{Metrics: r.Journal.Summaries(), Measures: r.measures()}
	return append(s.Headlines(), "")[0]
}

// Aim compares the stop target with the evaluations so far. A run that was restored may have
// another target than before.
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
	var newest []float64
	for i := series.N - min(trained, problem.TargetMean(metric)); i < series.N; i++ {
		newest = append(newest, series.Recent[i%len(series.Recent)])
	}
	r.Ledger.Measured(newest)
}

// KeepsVersion reports whether the model of a version is to be kept, whatever it measures.
func (r *Run[T]) KeepsVersion(version uint64) bool {
	every := r.config.Checkpoint.Every.Versions
	return every > 0 && version > 0 && version%uint64(every) == 0
}

// Best returns the best version so far by checkpoint.best, and false if there is none.
func (r *Run[T]) Best() (record.Kept, bool) {
	name := r.config.Checkpoint.Best
	series := r.Journal.Metrics[name]
	if name == "" || series == nil {
		return record.Kept{}, false
	}
	return record.Kept{Version: series.BestAt, Metric: name, Value: series.Best}, true
}

// Done is the finished fraction of the run.
func (r *Run[T]) Done(now int64) float64 { return Done(&r.config.Stop, r.Ledger.Version(), now) }

// Done is the finished fraction of a run at a version, by the nearest stop condition; 0 without
// one. Now is in nanoseconds.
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

// Final returns the newest model for the record.
func (r *Run[T]) Final() record.Model { return r.Saved(r.Model.Newest().X) }

// Saved returns a model for the record.
func (r *Run[T]) Saved(x []T) record.Model {
	var m record.Model
	if r.Problem != nil {
		m.Tensors, m.Saved, m.Preprocessing = r.Problem.Tensors, r.Problem.Saved, r.Problem.Preprocessing
	}
	switch x := any(x).(type) {
	case []float32:
		m.X32 = x
	case []float64:
		m.X64 = x
	}
	return m
}

func seconds(t int64) float64 { return float64(t) / 1e9 }
