package logline

// Messages of a worker that launches look for. They must not change, since a launch may run an earlier release.
const (
	WorkerStarts  = "worker starts"
	DrainTimedOut = "drain timed out before all rounds were finished"
)
