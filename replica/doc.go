// Package replica computes the replicated state of a run: the ledger's decisions, the resulting
// model, and the run's record (its CSV rows and summary). Coordinator nodes, replays and the
// simulator share this code, so equal input produces equal models, rows and summaries.
//
//	log entry --State--> command --Run--> decision --> model
//	                                         \-------> Journal --> rows, summary
//
// A [Run] applies commands, which the simulator generates directly. A [State] is a Run that is
// driven by a log: nodes and replays pass it one [Entry] after another. The [Journal] turns
// decisions into the record's rows and summary.
//
// The package reads no clock, does no I/O and starts no goroutine. Rows are written to the caller's
// [Rows]. A State and its parts are not safe for concurrent use.
package replica
