// Package supervise restarts weir's own child processes when they crash.
//
// RestartPolicy is the one place that decides whether and when a process is restarted. Group, in
// this package, runs children that die with their parent, for weir up. Package service/keeper runs
// detached children that outlive their parent, and that its successor adopts. Package
// cli/internal/launch runs the processes of a Slurm job.
//
// No decision depends on the text of a log, so messages can be reworded freely. A supervisor learns
// what happened from the exit status, and from the Events that the child sends with Report.
package supervise
