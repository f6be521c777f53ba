// Package ledger is the replicated state machine of a training run. It decides which clients train
// and which updates are aggregated, and applies these decisions to the global model.
//
// Updates are collected in a window (the aggregation buffer). A commit closes the window and
// produces the next version of the global model.
//
// The Ledger holds scalars: clients, admitted updates, weights, windows and commits. The Model
// holds vectors: the parameters, the window's weighted sum and the server (outer) optimiser's
// state. A Machine combines the two. It takes Commands and returns Decisions:
//
//	register  a client joins, or returns
//	start     enough clients have joined: the first rounds start
//	admit     a client's update has arrived
//	leave     a client has disconnected; its current round is void
//	tick      time has advanced; required whenever the time of Ledger.Due is reached
//	measure   the metric of the stop target was evaluated
//	stop      the run must stop, for a given reason
//	retire    an absent client will not return: its data no longer counts
//
// The caller guarantees three things: commands are totally ordered (by the log), their timestamps
// never decrease, and a Decision is read before the next Apply. In return the package is
// deterministic: replicas that apply the same commands and frames make the same decisions and hold
// bit-identical state. The package reads no clock, iterates over no map, uses only its own seeded
// random source, and prevents fused multiply-add.
//
// # Client states
//
//	absent --register--> idle --assigned--> training --admit--> awaitingCommit --commit--> idle
//	                                           |
//	                                           +--deadline--> straggling --admit (late)--> idle
//
// A leave command returns a client from any state to absent, and voids the client's round. An
// update that was already admitted stays in the window. If its client returns before the commit,
// the client continues to await the commit.
//
// The late update of a prepared script may join the open window instead (scriptwindow.go). The guard
// keeps harmful updates out of such a script's model (guard.go).
//
// With staleness.cutoff, a commit also moves training and straggling clients to idle if their round
// has become too stale (cancel.go).
//
// A concurrency slot is freed as soon as an update arrives, so another client starts at once from
// the newest version. The sender itself waits until its update is committed. A client is therefore
// in a window at most once, and its next round starts from a version that includes its update.
// With aggregate.separation, an idle client also rests for some versions (separation.go).
//
// # Absence and unbiased weights
//
// Unbiased weights divide by the client's participation rate. The rate counts only the windows that
// elapse while the client is connected (presence.go), and a synchronous round counts when it
// closes. An outage of one client, or of all clients, therefore changes no later weight.
package ledger
