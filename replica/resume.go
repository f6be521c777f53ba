package replica

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"weir/config"
	"weir/ledger"
	"weir/problem"
	"weir/record"
)

// The stop conditions decide what follows from the log, so they change by an entry. Nodes that are
// started with later conditions follow those of the log until the leader has committed theirs.

// Resume gives a run other stop conditions, and continues it if it has finished.
type Resume struct {
	Config []byte // the resolved config, which differs from the run's only in the section stop
}

// Append implements Entry.
func (r Resume) Append(dst []byte) []byte { return append(append(dst, byte(ResumeEntry)), r.Config...) }

// OpenRows are the rows that were not final when the run finished. A resumed run writes them again.
type OpenRows struct {
	Pending           []record.UpdateRow
	Open              []Open
	Versions, Updates int // rows that were final
}

// lacksFinalMetrics reports whether a run finished without an evaluation of its last version.
func (r *OpenRows) lacksFinalMetrics() bool {
	return r != nil && len(r.Open) > 0 && r.Open[len(r.Open)-1].Row.Metrics == nil
}

// AllowResume lets a new State follow a log whose stop conditions are not those of its config.
func (s *State[T]) AllowResume() { s.wantedStop = new(s.config.Stop) }

// ResumeIsDue reports whether the log has other stop conditions than this process was given. A
// run that has diverged or failed does not continue.
func (s *State[T]) ResumeIsDue() bool {
	stopped := s.Ledger.Stopped()
	return s.wantedStop != nil && *s.wantedStop != s.config.Stop && stopped != "diverged" && Failed(stopped) == ""
}

// followStop takes over the stop conditions of the run's config, if AllowResume was called.
func (s *State[T]) followStop(resolved []byte) (err error) {
	if s.wantedStop != nil {
		s.config.Stop, err = config.StopOf(resolved)
		s.rules.Stop = s.config.Ledger().Stop
	}
	return err
}

// finish completes the record at the end of the log.
func (s *State[T]) finish(e *Effect) error {
	j := s.Journal
	if e.Finished = !s.Finished; e.Finished {
		j.AtFinish = &OpenRows{slices.Clone(j.Pending), slices.Clone(j.Open), j.Versions, j.Updates}
	}
	s.Finished = true
	return j.Flush()
}

// resume applies a Resume.
func (s *State[T]) resume(e *Effect, resolved []byte) error {
	if s.Genesis == nil {
		return fmt.Errorf("%w: a run is resumed before its beginning", ErrEntry)
	}
	g := *s.Genesis // the old one may be in a snapshot that is being written
	g.Config = bytes.Clone(resolved)
	if err := s.follow(g); err != nil {
		return err
	}
	s.Genesis = &g
	if s.Finished {
		if err := s.Journal.reopen(); err != nil {
			return err
		}
		s.Finished = false
	}
	s.Journal.Target = nil
	d := s.Ledger.Resume(bounds(s.config, s.rules.Stop, s.Problem), s.Time)
	s.Aim()
	return s.decided(e, ledger.Command{Kind: ledger.Start, Time: s.Time}, s.count(s.Time, d))
}

// reopen undoes the Flush of a finished run.
func (j *Journal) reopen() error {
	rows := j.AtFinish
	if rows == nil {
		return errors.New("weir 0.2.0 or earlier has finished this run, so it cannot be continued: begin another from its model (problem.start)")
	}
	j.Pending, j.Open, j.Versions, j.Updates, j.AtFinish = rows.Pending, rows.Open, rows.Versions, rows.Updates, nil
	return j.Record(j.rows)
}

// bounds gives the stop target the direction that the problem has for its metric.
func bounds(c config.Config, stop ledger.Bounds, p *problem.Description) ledger.Bounds {
	if t := stop.Target; t != nil {
		stop.Target = &ledger.Target{Value: t.Value, Smaller: !p.LargerIsBetter(c.Stop.Target.Metric), Mean: t.Mean}
	}
	return stop
}
