package logline

import "strings"

// messagesOfRelease070 are those of workers up to release 0.7.0, which mark no event.
var messagesOfRelease070 = map[Event]string{
	WorkerStarts:  "\tworker starts\t",
	DrainTimedOut: "drain timed out before all rounds were finished",
	RunHasStopped: "the run has stopped",
}

func hasMessageOfRelease070(lines string, e Event) bool {
	return strings.Contains(lines, messagesOfRelease070[e])
}
