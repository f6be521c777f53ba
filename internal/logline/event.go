package logline

import (
	"strings"

	"go.uber.org/zap"
)

// FindingField is the field in which a log line has the kind of its finding.
const FindingField = "finding"

// Event marks an entry of a worker's log that launches look for, whatever its message says.
type Event string

// The values must not change, since a launch may run another release.
const (
	WorkerStarts  Event = "worker_starts"
	DrainTimedOut Event = "drain_timed_out"
	RunHasStopped Event = "run_stopped"
)

const eventField = "event"

// Field returns the field that marks an entry.
func (e Event) Field() zap.Field { return zap.String(eventField, string(e)) }

// IsIn reports whether some lines of a log, in text or JSON, have an entry of the event.
func (e Event) IsIn(lines string) bool {
	key, value := `"`+eventField+`":`, `"`+string(e)+`"`
	return strings.Contains(lines, key+" "+value) || strings.Contains(lines, key+value) || hasMessageOfRelease070(lines, e)
}
