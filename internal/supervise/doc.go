// Package supervise restarts weir's own child processes when they crash.
//
// RestartPolicy is the one place that decides whether and when a process is restarted. It has two
// users, which differ in how long their children live. Group, in this package, runs children that
// die with their parent, for weir up. Package service/keeper runs detached children that outlive
// their parent, and that its successor adopts.
//
// No decision depends on the text of a log, so messages can be reworded freely. A supervisor learns
// what happened from the exit status, and from the Events that the child sends with Report.
package supervise
