package trainer

import (
	"errors"
	"fmt"
	"strings"
)

var errClosed = errors.New("the trainers are closed")

// Error is what went wrong with a program.
type Error struct {
	What    string // one line that begins with a verb: was killed
	Details string // a traceback, or the end of the program's output

	again bool // another process may succeed
	fatal bool // the process has ended with it, and so does the pool
}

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
