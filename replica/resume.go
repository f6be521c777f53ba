package replica

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/ending"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/problem"
	"weir/record"
)

// Stop conditions affect how the log is applied, so they can only change through a log entry. A
// node that is started with new stop conditions uses those in the log until the leader has
// committed the new ones. The same holds for local.lr_changes, on which all workers must agree.

// Resume is a log entry that replaces a run's stop conditions, and resumes the run if it has
// finished.
type Resume struct {
	Config []byte // the resolved config, which differs from the run's only in the stop section and local.lr_changes
}

// Append implements Entry.
func (r Resume) Append(dst []byte) []byte { return append(append(dst, byte(ResumeEntry)), r.Config...) }

// OpenRows holds the rows that were not final when the run finished. A resumed run rewrites them.
type OpenRows struct {
	Pending           []record.UpdateRow
	Open              []Open
	Versions, Updates int // numbers of version rows and update rows that were final
}

// lacksFinalMetrics reports whether a run finished without an evaluation of its last version.
func (r *OpenRows) lacksFinalMetrics() bool {
	return r != nil && len(r.Open) > 0 && r.Open[len(r.Open)-1].Row.Metrics == nil
}

// AllowResume lets a new State apply a log whose stop conditions differ from those in its config.
func (s *State[T]) AllowResume() { s.requestedSettings = new(selectSteerable(&s.config)) }

// Interruption describes the error of a program that has stopped the run.
type Interruption struct {
	Term uint64 // the raft term of the stop; the node sets it
	// EarlierStop is the reason with which the run had stopped, if it was the final evaluation that failed.
	EarlierStop string
}

// ResumeIsDue reports whether a Resume entry is needed, because the log's stop conditions differ
// from this process's config, or because the run had failed when this process started, in the raft term
// startTerm. A run that has diverged is never resumed, nor one that has spent its privacy budget.
func (s *State[T]) ResumeIsDue(startTerm uint64) bool {
	switch stopped := s.Ledger.Stopped(); {
	case s.requestedSettings == nil || stopped == ending.Diverged || s.hasEndedForPrivacy():
		return false
	case Failed(stopped) != "":
		return s.Interruption.Term <= startTerm && semantics.Has(s.Ledger.Rules(), semantics.ResumedFailures)
	}
	return *s.requestedSettings != selectSteerable(&s.config)
}

// failAfterStop applies a failure to a run that has already stopped, and returns nil for any other command.
func (s *State[T]) failAfterStop(c *ledger.Command) *ledger.Decision {
	stopped := s.Ledger.Stopped()
	if c.Kind != ledger.Stop || !strings.HasPrefix(Failed(c.Why), evaluationFailurePrefix) || stopped == "" || !HasResult(stopped) ||
		s.Finished || !semantics.Has(s.Ledger.Rules(), semantics.ResumedFailures) {
		return nil
	}
	s.Interruption.EarlierStop = stopped
	return s.Ledger.ReplaceStopReason(c.Why)
}

const evaluationFailurePrefix = "evaluating version "

// EvaluationFailure returns the stop reason of a run whose evaluation has failed.
func EvaluationFailure(version uint64, why string) string {
	return Failure(fmt.Sprintf("%s%d: %s", evaluationFailurePrefix, version, why))
}

// adoptSteerableSettings takes the steerable settings from the config in the log, if AllowResume was
// called.
func (s *State[T]) adoptSteerableSettings(resolved []byte) (err error) {
	if s.requestedSettings != nil {
		if err := s.config.CheckResumedStop(resolved); err != nil {
			return fmt.Errorf("%w: %w", ErrOtherRun, err)
		}
		s.config.Stop, err = config.StopOf(resolved)
		s.config.Local.LRChanges = config.ReadRateChanges(resolved)
		s.ledgerConfig.Stop = s.config.Ledger().Stop
	}
	return err
}

// applyFinish completes the record at the end of the log.
func (s *State[T]) applyFinish(e *Effect) error {
	j := s.Journal
	if e.Finished = !s.Finished; e.Finished {
		j.AtFinish = &OpenRows{slices.Clone(j.Pending), slices.Clone(j.Open), j.Versions, j.Updates}
	}
	s.Finished = true
	return j.Flush()
}

// applyResume applies a Resume entry.
func (s *State[T]) applyResume(e *Effect, resolved []byte) error {
	if s.Genesis == nil {
		return fmt.Errorf("%w: a resume entry precedes the run's first entry", ErrEntry)
	}
	if s.hasEndedForPrivacy() {
		return fmt.Errorf("%w: a resume entry follows the end of a run with privacy.kind client", ErrEntry)
	}
	g := *s.Genesis // copy: a snapshot in progress may reference the old value
	g.Config = bytes.Clone(resolved)
	earlierConditions := s.config.Stop
	if err := s.adoptGenesis(g); err != nil {
		return err
	}
	hasNewStop := s.config.Stop != earlierConditions
	WarnOfLateRates(s.Run, s.Genesis.Config)
	s.Genesis = &g
	if s.Finished {
		if err := s.Journal.reopen(); err != nil {
			return err
		}
		s.Finished = false
	}
	earlierStop, resume := s.Interruption.EarlierStop, s.Ledger.Resume
	if s.Interruption = (Interruption{}); earlierStop != "" && !hasNewStop { // only the evaluation is left to do
		return s.recordDecision(e, ledger.Command{Time: s.Time}, s.Ledger.ReplaceStopReason(earlierStop))
	}
	if Failed(s.Ledger.Stopped()) != "" {
		s.Journal.Standings.readmitAll(s.Time)
		resume = s.Ledger.ResumeAfterFailure
	}
	if s.Ledger.Stopped() == ledger.StoppedByScripts {
		s.Journal.readmitFinishedScripts(s.Time)
	}
	s.Journal.Target = nil
	d := resume(withTargetDirection(s.config, s.ledgerConfig.Stop, s.Problem), s.Time)
	s.Aim()
	return s.recordDecision(e, ledger.Command{Kind: ledger.Start, Time: s.Time}, s.tallyDecision(s.Time, d))
}

// reopen undoes the Flush of a finished run.
func (j *Journal) reopen() error {
	rows := j.AtFinish
	if rows == nil {
		return errors.New("cannot resume a run that weir 0.2.0 or earlier finished: start a new run from its model (problem.start)")
	}
	j.Pending, j.Open, j.Versions, j.Updates, j.AtFinish = rows.Pending, rows.Open, rows.Versions, rows.Updates, nil
	return j.Record(j.rows)
}

// ResumeStopped lets a stopped simulation go on under its config's stop conditions.
func (r *Run[T]) ResumeStopped(now int64) *ledger.Decision {
	r.Journal.Target = nil
	return r.tallyDecision(now, r.Ledger.Resume(withTargetDirection(r.config, r.config.Ledger().Stop, r.Problem), now))
}

// withTargetDirection returns stop with the target's direction (minimise or maximise) set as the
// problem declares it for the metric.
func withTargetDirection(c config.Config, stop ledger.Bounds, p *problem.Description) ledger.Bounds {
	if t := stop.Target; t != nil {
		stop.Target = &ledger.Target{Value: t.Value, Smaller: !p.LargerIsBetter(c.Stop.Target.Metric), Mean: t.Mean}
	}
	return stop
}

// AdviseAfterEnd returns the next step for somebody who has the folders of a run that is over.
func AdviseAfterEnd(stopped string, rules ledger.Rules) string {
	const beginAnother = "to begin another, give it a name or --dir of its own"
	if Failed(stopped) != "" && semantics.Has(rules, semantics.ResumedFailures) {
		return "to continue the run, correct the error, start the nodes with --resume, and then the workers; " + beginAnother
	}
	return beginAnother
}
