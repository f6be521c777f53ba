package trainer

import "strings"

// isEarlyEndOfRelease070 recognises an early end by its message, since the Python package up to release 0.7.0
// does not send ended_early.
func isEarlyEndOfRelease070(cause *Error) bool {
	return strings.Contains(cause.What, "the script has ended before the run")
}
