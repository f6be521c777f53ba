package measure

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"sync"

	"golang.org/x/sync/errgroup"

	"weir/config"
	"weir/internal/ending"
	"weir/problem/program"
	"weir/record"
	"weir/report"
	"weir/report/causes"
	"weir/simulate"
)

// trial is one simulation of a candidate.
type trial struct {
	Candidate
	repetitionIndex int
}

// runTrials runs trials in parallel, one per core, and returns their results in the same order. All
// trials are cancelled when one fails, or when check rejects its result.
func (p *Predictor) runTrials(ctx context.Context, trials []trial, check func(trial, *runResult) error) ([]*runResult, error) {
	all := make([]*runResult, len(trials))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	if _, isExternal := trials[0].Config.Problem.Config.(program.Config); isExternal { // an external trainer may use all cores itself
		group.SetLimit(1)
	}
	machine := p.Machine
	machine.Shared = &sync.Map{}
	var mu sync.Mutex
	for i, t := range trials {
		settings, err := config.Flatten(t.Config.YAML())
		if err != nil {
			return nil, err
		}
		r := &runResult{firstRows: record.Loaded{Settings: settings}}
		all[i] = r
		group.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			result, err := simulate.Run(ctx, t.Config, simulate.Options{
				Machine: machine, Rows: r, Draw: uint64(t.repetitionIndex),
				Progress: func(at simulate.Progress) {
					mu.Lock()
					defer mu.Unlock()
					p.Progress(t.Candidate, t.repetitionIndex, at)
				},
			})
			r.summary = result.Summary
			r.phaseTimes = causes.Analyse(&r.firstRows).SecondsPerVersion()
			r.firstRows = record.Loaded{} // free the rows: thousands of runs would need too much memory
			if diverged := (*simulate.DivergedError)(nil); err == nil || errors.As(err, &diverged) {
				return check(t, r)
			}
			return fmt.Errorf("%s: %w", t.Name, err)
		})
	}
	return all, group.Wait()
}

// runResult collects the parts of a run's record that a comparison needs.
type runResult struct {
	evaluatedVersions []record.VersionRow // only the versions with metrics
	summary           record.Summary
	phaseTimes        causes.PhaseTimes // critical-path phases, in seconds per version
	firstRows         record.Loaded     // the first rows of the run; released when the run ends
}

// Version implements replica.Rows.
func (r *runResult) Version(v record.VersionRow) error {
	if len(r.firstRows.Updates) < record.KeptUpdates {
		r.firstRows.Commits = append(r.firstRows.Commits, v)
	}
	r.addIfEvaluated(v)
	return nil
}

// addIfEvaluated stores a version if it has metrics.
func (r *runResult) addIfEvaluated(v record.VersionRow) {
	if v.Metrics != nil {
		r.evaluatedVersions = append(r.evaluatedVersions, v)
	}
}

// Update implements replica.Rows.
func (r *runResult) Update(u record.UpdateRow) error {
	if len(r.firstRows.Updates) < record.KeptUpdates {
		r.firstRows.Updates = append(r.firstRows.Updates, u)
	}
	return nil
}

// Rewind implements replica.Rows.
func (*runResult) Rewind(int, int) error { return nil }

// trackTarget replays the run's evaluations and returns its progress towards a target.
func (r *runResult) trackTarget(t report.Target) *report.TargetTracker {
	c := &report.TargetTracker{Target: t, Larger: r.summary.LargerIsBetter(t.Metric)}
	for _, v := range r.evaluatedVersions {
		c.Add(v)
	}
	return c
}

// costToTarget brackets the cost of reaching a target. It returns value at the last evaluation that
// missed the target and at the first that reached it. Both are infinite if the run never reached
// the target, and NaN if it had too few evaluations to tell.
func (r *runResult) costToTarget(t report.Target, value func(*record.TimeToTarget) float64) (lower, upper float64) {
	switch c := r.trackTarget(t); {
	case c.Reached != nil:
		return value(&c.Missed), value(c.Reached)
	case math.IsNaN(c.Last) && r.summary.StoppedBy != ending.Diverged:
		return c.Last, c.Last
	}
	return math.Inf(1), math.Inf(1)
}
