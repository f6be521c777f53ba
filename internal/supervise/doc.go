// Package supervise restarts weir's own child processes when they crash.
//
// RestartPolicy is the one place that decides whether and when a process is restarted. It has two
// users, which differ in how long their children live. Group, in this package, runs children that
// die with their parent, for weir up. Package service/keeper runs detached children that outlive
// their parent, and that its successor adopts.
package supervise
