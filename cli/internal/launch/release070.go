package launch

import "strings"

// The workers of releases up to 0.7.0 have their trainers' warnings only in their logs, and as sentences.

// isExitNoticeOfRelease070 recognises a notice of the trainer's logger that is no error.
func isExitNoticeOfRelease070(message string) bool {
	return strings.HasPrefix(message, "the run is over; waiting")
}

func trimWarningOfRelease070(message string) string { return strings.TrimPrefix(message, "warning: ") }
