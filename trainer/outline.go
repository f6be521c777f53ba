package trainer

import (
	"regexp"
	"strings"
)

var (
	// exceptionPattern matches the place and the type with which the Python package begins the text of an exception.
	exceptionPattern = regexp.MustCompile(`^failed: ([^\s:]+\.py:\d+: )?[A-Za-z_][\w.]*(:|$)`)
	// exitPattern matches weir's own words for the end of a process, which the last line of its output may follow.
	exitPattern = regexp.MustCompile(`^(ended with status \d+|was killed( \(signal \d+\): out of memory\?)?)`)
)

// Outline returns the part of the error that cannot quote data: the file, line and type of a Python exception, or how
// the process has ended. It is empty for any other error.
func (e *Error) Outline() string {
	if e.isException && strings.Contains(e.Details, "Traceback (most recent call last):") {
		return strings.TrimSuffix(strings.TrimPrefix(exceptionPattern.FindString(e.What), "failed: "), ":")
	}
	return exitPattern.FindString(e.What)
}
