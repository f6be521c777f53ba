package trainer

import (
	"cmp"
	"fmt"
	"strings"
)

// A script without keep begins at its first step in every process. If it fails after its first
// round, each new process delivers good rounds, so no limit on consecutive failures is ever reached.

// The numbers of consecutive processes whose failure ends the run.
const (
	maxErrorsAtOneStep = 3
	// maxCrashesInOneRound is higher, since a crash has no traceback, and its cause may be outside the script.
	maxCrashesInOneRound = 5
	// maxErrorsAtOneLine holds at any step, in a run that only the script's last step can end.
	maxErrorsAtOneLine = 10
)

// earlyEndMessage is in the error of a script that has exited on purpose, to be started again.
const earlyEndMessage = "the script has ended before the run"

// scriptProgress is what one process of a script has done. Only its reader writes it.
type scriptProgress struct {
	hasTrained     bool
	startsOver     bool // see modelDescription
	steps          int  // of all its rounds
	lastRoundSteps int
	failure        *response // the error that it has reported, if any
}

func (p *scriptProgress) recordResponse(a *response) {
	switch a.Op {
	case "done":
		p.steps, p.lastRoundSteps, p.hasTrained = p.steps+a.Steps, a.Steps, true
	case "failed":
		p.failure = a
	}
}

// crashLoop compares the ends of one client's processes.
type crashLoop struct {
	place    string // the error's line and type; empty for a crash
	from, to int    // the failures lie in these steps, with to excluded
	atStep   int    // consecutive failures at this place and step
	atPlace  int    // consecutive failures at this place
}

// recordExit notes how a process has ended, and returns an error if it keeps ending in that way.
func (l *crashLoop) recordExit(p scriptProgress, exitErr *Error, client int, isUnlimited bool) *Error {
	cause, now, limit := exitErr, crashLoop{from: p.steps, to: p.steps + p.lastRoundSteps}, maxCrashesInOneRound
	if a := p.failure; a != nil {
		fields := strings.SplitN(a.Error, ": ", 3) // the message may have numbers that vary
		now = crashLoop{place: strings.Join(fields[:min(2, len(fields))], ": "), from: a.Step, to: a.Step + 1}
		cause, limit = a.toError(), maxErrorsAtOneStep
	}
	if !p.startsOver || p.steps == 0 || strings.Contains(cause.What, earlyEndMessage) {
		*l = crashLoop{}
		return nil
	}
	if now.place == l.place {
		now.atPlace = l.atPlace
		if from, to := max(now.from, l.from), min(now.to, l.to); from < to {
			now.from, now.to, now.atStep = from, to, l.atStep
		}
	}
	now.atStep, now.atPlace = now.atStep+1, now.atPlace+1
	*l = now
	var how string
	switch {
	case l.atStep >= limit:
		how = fmt.Sprintf("%d times after %d steps", l.atStep, l.from)
	case isUnlimited && l.place != "" && l.atPlace >= maxErrorsAtOneLine:
		how = fmt.Sprintf("%d times at one line", l.atPlace)
	default:
		return nil
	}
	return &Error{
		What: fmt.Sprintf("of client %d has failed %s, and starts over each time: correct the error, or pass keep so that it continues. It %s",
			client, how, cause.What),
		Details: cmp.Or(cause.Details, exitErr.Details), fatal: true, unsupported: true,
	}
}
