// Package coordinator implements one node of the raft-replicated parameter server, which aggregates
// workers' updates into versions of the global model.
//
// # Replicated log
//
// Every input that affects the run is a raft log entry: the run's identity, commands, updates with
// their frames, evaluations, digests and the final entry. Package replica computes a node's state
// from the log alone. Every node therefore holds a bit-identical model, any node can become leader,
// and a recorded log can be replayed (package replay).
//
// # Leader and followers
//
// The leader (leader.go) receives updates from NATS frame by frame (leader_ingest.go) and verifies
// each frame. It proposes an update to raft once all frames have arrived. A single goroutine
// timestamps and proposes all entries.
//
// The leader notifies workers of a decision only after applying the entry, so never before a
// majority has stored it. The leader's knowledge of workers is not replicated: the next leader
// rebuilds it from the log and from the workers' heartbeats (protocol.Hello).
//
// Every node applies the log (node_apply.go), serves model downloads (node_downloads.go), takes
// copy-on-write snapshots (node_snapshots.go), computes model digests (node_digests.go), and
// reports its status over HTTP: node_status.go collects the values, and package web renders them.
//
// # Components
//
// The types node and leader connect components, each of which owns its state and its methods
// (docs/architecture.md#components). A component gets values, other components, functions or a small
// interface, but never its owner. One that reads the replicated state gets node.mu with it.
//
// # Memory
//
// A node checks its machine once the model's size is known (node_memory.go). With a large model it
// keeps only its state and one update in memory, and everything else in temporary files
// (node_spill.go).
//
// # Concurrency
//
// Raft applies the log on its own goroutine (node_apply.go), holding node.mu. That mutex guards the
// replicated state, the run record, and what is derived from them: model deltas for clients,
// digests, and the evaluation queue. After each raft entry the node publishes an immutable status
// view (node_statusview.go), which is read without the lock.
//
// The leader's per-term state belongs to one goroutine, the leader loop (leader.go). Subscription
// handlers and timers validate their messages and pass them to the loop over channels. Whenever the
// loop reads the replicated state, it first processes the effects of newly applied entries under
// the same lock (leader_events.go), so its own state never contradicts the replicated state. Other
// goroutines read only the table of client hosts.
//
// A function whose name ends in Locked must be called with a mutex held: node.mu, unless its
// comment names another. No function returns with a mutex that it has locked.
//
// The rate limiter, the buffer quota, the counters and the alarms (package alarms) are shared
// between goroutines and have their own locks.
//
// # Time
//
// Commands are timestamped with the run time, the time elapsed since the run started. The leader
// advances it with its monotonic clock from the value at the start of its term, so changes of the
// wall clock have no effect. Run time keeps advancing during an election, and pauses while all
// nodes are down. Nodes close an aggregation window at its deadline before they apply a later
// command, so slow replication never moves an update into another version. With clients.durations,
// run time follows the configured durations and a cluster makes the same decisions as the simulator
// (leader_updates.go). Package agreement knows the exceptions.
//
// The run record also stores each machine's wall-clock offset (leader_observer.go), to correlate
// the run with other programs' logs. A heartbeat and its reply bound the offset to an interval,
// without NTP's assumption of symmetric delays.
//
// # Membership
//
// Each node folder holds one raft server (package quorum), which tracks the other nodes, admits new
// nodes and takes part in elections.
//
// # Exactly-once updates
//
// A client resends an update until it learns the outcome. The ledger admits each round of a client
// at most once, and the leader answers a retry from the replicated state. A failover can leave some
// frames of an update in the log without their admission entry. The next leader's first frame
// discards them (replica.Partial).
package coordinator
