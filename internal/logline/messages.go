package logline

// Messages of a worker that launches look for. They must not change, since a launch may run an earlier release.
const (
	WorkerStarts  = "worker starts"
	DrainTimedOut = "drain timed out before all rounds were finished"
	RunHasStopped = "the run has stopped"
)

// FindingField is the field in which a log line has the kind of its finding.
const FindingField = "finding"
