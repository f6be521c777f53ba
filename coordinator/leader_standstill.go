package coordinator

import (
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/internal/finding"
	"weir/internal/words"
	"weir/problem"
	"weir/replica"
	"weir/vec"
)

// minStandstill is the time without any progress from which the status says what is open. That is no alarm:
// a long round of a trainer that reports no steps is a standstill too.
const minStandstill = 30 * time.Second

// progressMark changes whenever anything advances.
type progressMark struct {
	updates, committed, evaluated uint64
	initialModel                  float64
	roundSteps                    int
	isStarted, hasStopped         bool
}

// standstillWatch notices that nothing advances. It compares with no earlier round, so it also names a hang
// in the first one. Only the leader loop uses it, and its times are those of the lease clock.
type standstillWatch struct {
	log *zap.Logger

	mark   progressMark
	since  time.Duration
	stated finding.Finding // zero while the run advances
	age    time.Duration   // that stated has
}

// recordAdvance notes progress that no progressMark shows.
func (w *standstillWatch) recordAdvance(now time.Duration) {
	*w = standstillWatch{log: w.log, mark: w.mark, since: now}
}

// findStandstill returns the finding of a standstill, or the zero one. listOpen returns its evidence.
func (w *standstillWatch) findStandstill(mark progressMark, now time.Duration, listOpen func() finding.Evidence) finding.Finding {
	if mark != w.mark {
		*w = standstillWatch{log: w.log, mark: mark, since: now}
	}
	if age := (now - w.since).Truncate(time.Second); age >= minStandstill && age != w.age {
		open := listOpen()
		open["duration"], open["seconds"] = age, age.Seconds()
		w.stated = finding.New(finding.Standstill, open).About(fmt.Sprint(open["open"]))
		if w.age == 0 {
			w.log.Info(w.stated.String())
		}
		w.age = age
	}
	return w.stated
}

func markProgress[T vec.Float](s *replica.State[T], steps problem.RoundSteps) progressMark {
	return progressMark{
		updates: s.Journal.Sent, committed: s.Ledger.Counts().Committed, evaluated: s.Journal.Evaluated, initialModel: s.Received(),
		roundSteps: steps.Done, isStarted: s.Ledger.Started(), hasStopped: s.Ledger.Stopped() != "",
	}
}

// listOpenWorkLocked returns the evidence of a standstill: what has been asked for, and has not come. wait may be nil.
func (l *leader[T]) listOpenWorkLocked(s *replica.State[T], wait *replica.Wait) finding.Evidence {
	var evaluators []string
	for w, result := range l.tasks.assignees {
		if result == nil {
			evaluators = append(evaluators, w.name)
		}
	}
	slices.Sort(evaluators)
	e := finding.Evidence{"open": "window", "evaluators": words.ShortList(evaluators)}
	if v := l.n.evalQueue.current; v != nil {
		e["open"], e["evaluation"], e["evaluated"] = "evaluation", "open", v.Number
	}
	isRunning := s.Ledger.Stopped() == ""
	workCodes := []replica.WaitCode{replica.WaitForRound, replica.WaitForWarmUp, replica.WaitForEvaluation}
	awaitsWork := wait == nil || slices.Contains(workCodes, wait.Code)
	switch {
	case wait != nil && wait.Code == replica.WaitForStart:
		e["open"], e["awaited"] = "start", wait.DescribeAwaited()
	case !s.Ledger.Started():
		e["open"] = "model"
	case s.Ledger.Sealed():
		e["open"] = "combine"
	case isRunning && s.Ledger.AwaitsSelection():
		e["open"] = "select"
	case !awaitsWork:
		e["open"], e["reason"] = "wait", wait.Reason
	case isRunning && s.Ledger.HasOpenRounds():
		rounds := replica.Wait{Code: replica.WaitForRound}
		for id := range uint32(s.Ledger.Clients()) {
			if c := s.Ledger.Standing(id); c.Awaited && !l.updateQueue.hasUpdate(id, c.Seq) {
				rounds.Clients = append(rounds.Clients, id)
			}
		}
		if len(rounds.Clients) > 0 {
			e["open"], e["awaited"] = "rounds", s.DescribeWait(rounds, l.n.cfg.Workers).DescribeAwaited()
		}
	}
	return e
}
