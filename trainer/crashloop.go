package trainer

import (
	"cmp"
	"fmt"

	"weir/internal/finding"
)

// A script without keep begins at its first step in every process. If it fails after its first
// round, each new process delivers good rounds, so no limit on consecutive failures is ever reached.
// But such a script may also resume from its own checkpoints, or exit on purpose. The run therefore ends
// only on evidence that the processes make no progress, and otherwise gets a warning.

// The numbers of consecutive processes whose failure ends the run.
const (
	maxErrorsAtOneStep = 3
	// maxCrashesInOneRound is higher, since a crash has no traceback, and its cause may be outside the script.
	maxCrashesInOneRound = 5
	// maxErrorsAtOneLine holds at any step, in a run that only the script's last step can end.
	maxErrorsAtOneLine = 10
)

// scriptProgress is what one process of a script has done. Only its reader writes it.
type scriptProgress struct {
	hasTrained     bool
	startsOver     bool // see modelDescription
	firstStep      int  // see response
	steps          int  // of all its rounds
	lastRoundSteps int
	failure        *response // the error that it has reported, if any
}

func (p *scriptProgress) recordResponse(a *response) {
	switch a.Op {
	case "done":
		p.steps, p.lastRoundSteps, p.hasTrained = p.steps+a.Steps, a.Steps, true
		p.firstStep = a.FirstStep
	case "failed":
		p.failure = a
	}
}

// hasEndedEarly reports whether the script has exited on purpose, to be started again.
func (p *scriptProgress) hasEndedEarly() bool {
	return p.failure != nil && p.failure.HasEndedEarly
}

// crashLoop compares the ends of one client's processes.
type crashLoop struct {
	place    string // the error's line and type; empty for a crash
	from, to int    // the failures lie in these steps, with to excluded
	atStep   int    // consecutive failures at this place and step
	atPlace  int    // consecutive failures at this place

	firstStep   int // of the newest process
	atFirstStep int // consecutive processes that have certainly begun at that step
}

// recordExit notes how a process has ended. If its predecessors have ended alike, it returns either an error
// that ends the run, or a warning.
func (l *crashLoop) recordExit(p scriptProgress, exitErr *Error, client int, isUnlimited bool) (warning finding.Finding, err *Error) {
	cause, now, limit := exitErr, crashLoop{from: p.steps, to: p.steps + p.lastRoundSteps}, maxCrashesInOneRound
	if a := p.failure; a != nil {
		now = crashLoop{place: LocateError(a.Error), from: a.Step, to: a.Step + 1}
		cause, limit = a.toError(), maxErrorsAtOneStep
	}
	if !p.startsOver || p.steps == 0 || p.hasEndedEarly() {
		*l = crashLoop{}
		return warning, nil
	}
	l.continueWith(now, p.firstStep)
	var how string
	switch {
	case l.atStep >= limit:
		how = fmt.Sprintf("%d times after %d steps", l.atStep, l.from)
	case isUnlimited && l.place != "" && l.atPlace >= maxErrorsAtOneLine:
		how, limit = fmt.Sprintf("%d times at one line", l.atPlace), maxErrorsAtOneLine
	default:
		return warning, nil
	}
	// A run with a limit reaches it although its script starts over, so only an exception shows that the script is wrong.
	hasRaised := p.failure != nil && !p.failure.IsExplainedInLog
	if l.atFirstStep < limit || !isUnlimited && !hasRaised {
		return finding.New(finding.RepeatedExits, finding.Evidence{"reporter": client, "how": how}), nil
	}
	return warning, &Error{
		What: fmt.Sprintf("of client %d has failed %s, and starts over each time: correct the error, or pass keep so that it continues. It %s",
			client, how, cause.What),
		Details: cmp.Or(cause.Details, exitErr.Details), fatal: true, unsupported: true,
	}
}

// continueWith makes now the newest failure, and counts what it shares with the earlier ones.
func (l *crashLoop) continueWith(now crashLoop, firstStep int) {
	if now.place == l.place {
		now.atPlace = l.atPlace
		if from, to := max(now.from, l.from), min(now.to, l.to); from < to {
			now.from, now.to, now.atStep = from, to, l.atStep
		}
	}
	now.atStep, now.atPlace, now.firstStep = now.atStep+1, now.atPlace+1, firstStep
	switch {
	case firstStep < 0:
	case firstStep == l.firstStep:
		now.atFirstStep = l.atFirstStep + 1
	default:
		now.atFirstStep = 1
	}
	*l = now
}
