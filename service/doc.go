// Package service is the replicated state machine of a weir service: its members, its queue of
// runs, and the scheduler that decides which run starts where.
//
// A run is the same as without a service: weir coordinator and weir worker processes for one
// config. The service adds the service state (State), which its servers replicate, and on every
// machine a reconcile loop that makes the local processes match that state.
//
// The state is an immutable value. A Command derives the next state without a clock or files, so
// all servers agree. Machine reports stay out of the raft log: machines repeat them every second,
// so a new leader has them again at once. Plan turns state and reports into the next command.
//
// # Invariants
//
//   - Machines receive the desired state (View), never individual orders. No order can be lost,
//     and a restarted process needs no history.
//   - Every waiting run reports what it waits for. Stop works in every state.
//   - A site checks code and outgoing data itself. From a server it accepts only addresses, the
//     IDs of its clients, and the name of a build that it already has.
//   - Nothing is installed at run time. A run keeps the build that started it, so an upgrade
//     terminates no run.
//
// # Packages
//
// Package server replicates the state, serves requests and supervises the nodes of runs. Package
// agent is its counterpart at a site. Both send requests through package member, use the same
// process supervisor, and receive a run's files in the format of package bundle.
//
// Each run has its own processes, since otherwise one crash, memory limit or upgrade would
// terminate all runs. The state is replicated by the raft of package quorum, not by JetStream:
// JetStream took 4 to 9 s to elect a leader, and would be a second consensus system, with its own
// rules for lost folders.
package service
