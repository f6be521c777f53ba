package trainer

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestCrashLoop(t *testing.T) {
	raised := func(line, step int) scriptProgress {
		a := &response{Step: step}
		a.Error, a.Traceback = fmt.Sprintf("train.py:%d: MemoryError: %d bytes", line, step), "its traceback"
		return scriptProgress{startsOver: true, steps: step / 5 * 5, lastRoundSteps: 5, failure: a}
	}
	killed := func(steps, last int) scriptProgress {
		return scriptProgress{startsOver: true, steps: steps, lastRoundSteps: last}
	}
	from := func(firstStep int, p scriptProgress) scriptProgress {
		p.firstStep = firstStep
		return p
	}
	exited := func(int) scriptProgress {
		p := raised(9, 7)
		p.failure.IsExplainedInLog = true
		return p
	}
	const warns = -1
	for _, c := range []struct {
		name        string
		end         func(process int) scriptProgress
		isUnlimited bool
		want        int // the process whose end ends the run; 0 for none, or warns
	}{
		{"one step", func(int) scriptProgress { return raised(9, 7) }, false, 3},
		{"after another error", func(i int) scriptProgress { return raised(min(i, 3), 7) }, false, 5},
		{"any step", func(i int) scriptProgress { return raised(9, 5+i) }, false, 0},
		{"any step, and no limit", func(i int) scriptProgress { return raised(9, 5+i) }, true, 10},
		{"any line", func(i int) scriptProgress { return raised(i, 7) }, true, 0},
		{"the first round, which excludes the client", func(int) scriptProgress { return raised(9, 3) }, true, 0},
		{"killed in rounds of varying length", func(i int) scriptProgress { return killed(20+i%2, 5) }, true, 5},
		{"killed, in a run that reaches its limit", func(int) scriptProgress { return killed(20, 5) }, false, warns},
		{"a failure status", exited, true, 3},
		{"a failure status, in a run that reaches its limit", exited, false, warns},
		{"from a later checkpoint each time", func(i int) scriptProgress { return from(7*(i-1), raised(9, 7)) }, true, warns},
		{"from a file that has changed", func(int) scriptProgress { return from(-1, killed(20, 5)) }, true, warns},
		{"from a later checkpoint, at any step", func(i int) scriptProgress { return from(i, raised(9, 5+i)) }, true, warns},
		{"from one checkpoint for ever", func(i int) scriptProgress { return from(10*min(i-1, 1), raised(9, 7)) }, false, 4},
		{"killed at any time", func(i int) scriptProgress { return killed(5+i%2*5, 5) }, true, 0},
		{"with keep", func(int) scriptProgress { return scriptProgress{steps: 5, lastRoundSteps: 5} }, true, 0},
		{"an exit on purpose", func(int) scriptProgress {
			p := raised(9, 7)
			p.failure.HasEndedEarly = true
			return p
		}, true, 0},
	} {
		var loop crashLoop
		got := 0
		for i := 1; i <= 30 && got <= 0; i++ {
			p := c.end(i)
			warning, err := loop.recordExit(p, &Error{What: "was killed", Details: "its log"}, 2, c.isUnlimited)
			if warning.Kind != "" {
				got = warns
			}
			if err != nil {
				got = i
				if !errors.Is(err, ErrUnsupported) || strings.Contains(err.Error(), "its traceback") != (p.failure != nil) {
					t.Errorf("%s: %v", c.name, err)
				}
			}
		}
		if got != c.want {
			t.Errorf("%s: process %d has ended the run, want %d", c.name, got, c.want)
		}
	}
}
