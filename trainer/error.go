package trainer

import (
	"errors"
	"fmt"
	"strings"
)

// ErrUnsupported matches the error of a program that aborted the run because it does something
// that would give a wrong result. Restarting the program does not help.
var ErrUnsupported = errors.New("the program does something that is not supported")

// ErrTrainingLost matches the error of a script that has more to train after its run has ended.
var ErrTrainingLost = errors.New("the run has ended too early")

var errPoolClosed = errors.New("the pool of trainer processes is closed")

// Error describes a failure of a trainer program.
type Error struct {
	What    string // one line that begins with a verb, such as "was killed"
	Details string // a traceback, or the end of the program's output

	retryable bool // another process may succeed
	fatal     bool // the error ends the process and the whole pool

	isException bool // the program itself has reported the error
	unsupported bool // the program reported the error for no slot, which aborts the run
}

// Is reports whether the error matches ErrUnsupported.
func (e *Error) Is(target error) bool { return e.unsupported && target == ErrUnsupported }

// mayPass reports whether the cause may lie outside the program: it has crashed, or raised an exception.
func (e *Error) mayPass() bool { return e.retryable || e.isException }

// Error returns the summary line, followed by the indented details.
func (e *Error) Error() string {
	text := "the program " + e.What
	if e.Details != "" {
		text += "\n  " + strings.ReplaceAll(strings.TrimRight(e.Details, "\n"), "\n", "\n  ")
	}
	return text
}

// newProtocolError returns the error for a program that violates the protocol.
func newProtocolError(format string, args ...any) *Error {
	return &Error{What: fmt.Errorf(format, args...).Error()}
}

// toError converts the error that a program reported.
func (c *reportedError) toError() *Error {
	return &Error{What: "failed: " + c.Error, Details: c.Traceback, isException: true}
}

// toError converts the error that a program reported. An error for slot -1 aborts the run.
func (a *response) toError() *Error {
	e := a.reportedError.toError()
	e.unsupported = a.Slot < 0
	return e
}
