// Package phase describes what the script on a machine is doing: now, and throughout a run. A script that calls weir.prepare
// says when it validates, and its worker sees the rest. Alarms, the progress and the report take it from here, and estimate nothing.
package phase

// Name is a phase. The values are stable: heartbeats and records have them.
type Name string

// The phases of a script.
const (
	Loading    Name = "loading" // until it calls prepare
	Training   Name = "training"
	Validating Name = "validating" // all that it does at a boundary
	Restarting Name = "restarting" // from a crash until it calls prepare again
	Saving     Name = "saving"     // it runs the code after its loop
	Absent     Name = "absent"     // it does not run
)

// The parts of Training that only a Status tells apart.
const (
	WarmingUp Name = "warming up" // in the first step of a process, which may compile the model
	Waiting   Name = "waiting"    // for a version
	Stalled   Name = "stalled"    // it has taken no step for unusually long
)

// Status is the present phase of a client's script.
type Status struct {
	Client  uint32 `json:"client"`
	Name    Name   `json:"phase"`
	Seconds int    `json:"seconds"` // since the phase began
	// Done and Planned are the steps of the open round.
	Done    int `json:"done,omitzero"`
	Planned int `json:"planned,omitzero"`
	// ValidationSeconds is the mean time of the script's validations, or 0 before the first has ended.
	ValidationSeconds float64 `json:"validation_seconds,omitzero"`
	Crashes           int     `json:"crashes,omitzero"`
	Reason            string  `json:"reason,omitempty"` // of the crash, while the script restarts
}

// IsAdvancing reports whether the script is busy with its own work, which may take any time.
func (s Status) IsAdvancing() bool {
	switch s.Name {
	case Loading, Training, Validating, Restarting, Saving, WarmingUp:
		return true
	}
	return false
}
