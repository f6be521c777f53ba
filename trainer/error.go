package trainer

import (
	"errors"
	"fmt"
	"strings"
)

// ErrUnsupported matches the error of a program that has ended the run, because it does something
// that would give a wrong result. Starting it again does not help.
var ErrUnsupported = errors.New("the program does something that is not supported")

var errClosed = errors.New("the trainers are closed")

// Error is what went wrong with a program.
type Error struct {
	What    string // one line that begins with a verb: was killed
	Details string // a traceback, or the end of the program's output

	again bool // another process may succeed
	fatal bool // the process has ended with it, and so does the pool

	unsupported bool // the program has sent it for no slot, which ends the run
}

// Is reports whether the error matches ErrUnsupported.
func (e *Error) Is(target error) bool { return e.unsupported && target == ErrUnsupported }

// Error has the details on further lines.
func (e *Error) Error() string {
	text := "the program " + e.What
	if e.Details != "" {
		text += "\n  " + strings.ReplaceAll(strings.TrimRight(e.Details, "\n"), "\n", "\n  ")
	}
	return text
}

// broken returns the error of a program that does not follow the protocol.
func broken(format string, args ...any) *Error {
	return &Error{What: fmt.Errorf(format, args...).Error()}
}

// as returns the program's own error.
func (c *complaint) as() *Error {
	return &Error{What: "failed: " + c.Error, Details: c.Traceback}
}

// as returns the program's own error, which may end the run.
func (a *answer) as() *Error {
	e := a.complaint.as()
	e.unsupported = a.Slot < 0
	return e
}
