package trainer

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/internal/atomicfile"
	"weir/internal/retry"
	"weir/problem"
)

// Each retry of a prepared script repeats its loading and its validation, which may take minutes. A worker cannot tell a
// mistake in the script from a fault of its own machine. So it only notes that its script is stuck, and the command that
// sees all machines decides.

// StuckSuffix ends the name of a file beside a prepared script's log. The file exists while the script is stuck: it has failed
// at one line again, without a round in between. Its one line is the error.
const StuckSuffix = ".stuck"

// programmingErrors are the Python exceptions that do not pass by waiting.
var programmingErrors = []string{
	"AssertionError", "AttributeError", "IndexError", "KeyError", "ModuleNotFoundError", "NameError", "NotImplementedError",
	"SyntaxError", "TypeError", "UnboundLocalError", "ValueError", "ZeroDivisionError",
}

// LocateError returns the line and the type of an error that a script has reported. Its message may have numbers that vary.
func LocateError(text string) string {
	fields := strings.SplitN(text, ": ", 3)
	return strings.Join(fields[:min(2, len(fields))], ": ")
}

// repeatedError compares the errors of one script's processes.
type repeatedError struct {
	place string
	since time.Time
}

// recordExit notes how a process has ended, and reports whether the script is stuck. An error that may pass, such as an
// OSError, must also have outlasted the time for which a cluster retries.
func (r *repeatedError) recordExit(p scriptProgress, now time.Time) (isStuck bool) {
	place := ""
	if p.failure != nil {
		place = LocateError(p.failure.Error)
	}
	if place == "" || place != r.place || p.hasTrained {
		*r = repeatedError{place, now}
		return false
	}
	_, kind, _ := strings.Cut(place, ": ")
	return slices.Contains(programmingErrors, kind) || now.Sub(r.since) > retry.Timeout
}

func (p *pool) isPreparedWorker() bool {
	return p.run.IsPrepared && p.config.BacksOff && p.config.Logs != ""
}

// noteStuck writes a script's file with StuckSuffix, or without a failure removes it. If that fails, the retries end the run.
func (p *pool) noteStuck(client int, failure *response) {
	switch file := filepath.Join(p.config.Logs, fmt.Sprint(client, StuckSuffix)); {
	case !p.isPreparedWorker():
	case failure == nil:
		_ = os.Remove(file)
	default:
		_ = atomicfile.WriteBytesNoSync(file, []byte(problem.Brief(failure.Error)+"\n"))
	}
}

// forgetStuckScripts runs before the first process, whose code may be corrected.
func (p *pool) forgetStuckScripts() {
	if !p.isPreparedWorker() {
		return
	}
	names, _ := fs.Glob(os.DirFS(p.config.Logs), "*"+StuckSuffix) // the pattern is valid
	for _, name := range names {
		_ = os.Remove(filepath.Join(p.config.Logs, name))
	}
}
