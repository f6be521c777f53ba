// Package quorum runs a node's raft server: log replication, membership and leader election. The
// caller supplies the state machine.
//
// The raft implementation is github.com/hashicorp/raft. This package adds recovery from a folder
// that was lost, restored from a backup or damaged, and support for slow disks and high-latency
// links. A Server is opened, prepared (which determines its server ID), started and closed.
//
// # Server identity
//
// A raft server stores its votes and acknowledged entries in its folder. A node that returned with
// an empty folder under its old ID would vote as if it had promised nothing, and could elect a
// leader that lacks acknowledged entries. So an empty folder becomes a new server, such as
// node-2~81a07b58 (identity.go). It joins through raft's membership changes: it is added as a
// learner, the lost server is removed, and the learner is promoted to voter (admission.go). Each
// step needs a majority of intact servers, so a cluster that has lost a majority stalls instead of
// electing a leader with missing entries. Rescue then lets an operator accept the loss.
//
// The founders are the servers that bootstrap a run. Only they use their node's name as server ID,
// and they record each other's folder IDs. An empty folder is a founder only if it was recorded, or
// if two consecutive polls found every node empty, with the same folder IDs (bootstrap.go). No
// server existed at some moment between the polls, so votes from a folder that was lost earlier
// cannot elect a leader. A folder keeps its ID through an interrupted first start (firststart.go).
//
// Nodes exchange identities before raft gets a connection (handshake.go), so the logs of two runs
// never mix. An address in raft's log has the form SERVER@HOST:PORT. The node's current address
// comes from the cluster file, or else from its handshake (relocation.go), so nodes can move.
//
// # Restarting with possibly outdated state
//
// A node cannot tell that its folder is an older copy, or that its newest records were lost. With n
// nodes, every majority that included this node overlaps any n/2 (rounded up) of the other nodes.
// Their replies therefore bound what the node may have lost:
//
//   - Votes. The node adopts the highest reported term, and votes for nobody in that term. A leader
//     that was elected with a lost vote has contacted at least one of the nodes that reply.
//   - Acknowledgements. In elections the node acts as if its log reached the newest entry that the
//     others know to be committed (elections.go). It votes for no candidate with a shorter log, and
//     does not campaign until its own log is that long. Only a leader knows the true commit index,
//     so for ten seconds the newest log among the nodes that replied counts too.
//
// Raft always allows a node to refuse a vote and to adopt a higher term, so these rules are safe.
// They cannot block a cluster, since the node with the newest log is never restricted. Nodes reply
// from disk before raft starts, so nodes that start together do not wait for each other.
//
// If too few nodes reply within three seconds, the node continues, since two of three nodes must
// work without the third. No leader can then be elected without this node, and it raises its term
// by 1,000; that many unnoticed elections would take minutes. One case remains undetected: a folder
// is restored while no node with newer state is reachable. A node that knows entries to be
// committed exits rather than let other entries or a snapshot overwrite them. Raft can store the
// commit index itself (RestoreCommittedLogs), but then applies the log before the results are read,
// blocks after 1,024 entries, and skips the membership changes among them.
//
// # Elections
//
// A silent leader may only be slow, so it keeps its role for at least 1.5 s. A leader that is known to
// be gone is replaced at once (crashes.go), and a start does not wait for the timeout (pacemaker.go).
//
// Heartbeats need no disk write, so the heartbeat timeout follows the round-trip times. The
// election timeout also grows with the slowest disk, since votes must be synced (timeouts.go).
// Scaling both with the disks would only delay the detection of a dead leader. A candidate requests
// votes only after its own vote is on disk; otherwise nodes with faster disks would vote and then
// wait too long for a leader. If two nodes campaign at the same moment, one yields (tiebreak.go),
// since a split vote costs a whole election timeout.
//
// A stalled disk write cannot be cancelled, and no other node can lead while the leader waits for
// it. So after a timeout the write is reported to raft as failed, and the node steps down
// (disk.go). If the write completes later, its entries are removed before others are accepted. A
// follower has no such timeout: raft would resend the failed entries, and finally a snapshot.
//
// # Workarounds for bugs in the library
//
//   - A follower commits up to the leader's commit index or its own last entry, whichever is
//     smaller. That entry may exist only on this node, from an earlier term as leader. Nodes cap
//     the index at the last entry that the request verifies, as in the Raft paper (capCommitIndex).
//   - Heartbeats take a fast path that bypasses raft's main loop. A heartbeat of a newer term can
//     change the term of a leader that is about to write an entry, which gets the new leader's
//     term. Two different entries then have the same index and term, and raft treats them as equal.
//     Here a heartbeat takes the fast path only if it changes no state (SetHeartbeatHandler).
//
// # Messages
//
// New entries are sent as raw bytes on dedicated connections (pipeline.go). All other RPCs use the
// library's transport, to avoid reimplementing it. A follower that is behind gets its entries as one
// stream, with timeouts that grow with their bytes (catchup.go). If its acknowledgements are lost, the
// leader asks how far it has come (logmatch.go). MemoryNetwork has no such stream, so
// tcpfaults_test.go tests replication over TCP.
//
// # Undocumented behaviours of the library
//
// This package is frozen. It relies on five behaviours that hashicorp/raft 1.8.0 does not document,
// and must not come to rely on more. Each has a test that fails if the library changes:
//
//  1. A reload that shortens the heartbeat timeout, even by a nanosecond, fires the timers of a
//     leader and of a follower (fireTimers; TestRaftFiresTimersOnAReload).
//  2. A TimeoutNow request without a sender starts an election without a pre-vote (newCampaignRPC;
//     TestRaftCampaignsOnAnyTimeoutNow).
//  3. A leader steps down on a heartbeat of its own term (newStepDownRPC;
//     TestRaftYieldsToAHeartbeatOfItsOwnTerm).
//  4. Raft takes a follower's progress from the request as the transport has rewritten it
//     (sendBacklog, fillRequest, appendOrSkipEntries; TestRaftReadsTheRequestAfterSendingIt).
//  5. Raft waits for a transport that retries, keeps sending heartbeats, and does not back off
//     afterwards (electionFilter.AppendEntries; TestRaftWaitsForATransportThatRetries).
//
// TestRaftVersionIsPinned fails for any other version. Before an upgrade, compare the library's changes
// with this list and the workarounds above, and run this package's tests with WEIR_TESTS=full.
package quorum
