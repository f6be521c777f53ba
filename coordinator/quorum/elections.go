package quorum

import (
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// electionFilter wraps the network to restrict voting after a restart. If a node's log ends before
// the commit index that its peers reported at startup, the node has lost acknowledged entries or is
// about to receive them. It then acts as if its log reached that index: it votes for no candidate
// with a shorter log, and requests no votes until its own log is as long. This never blocks a
// cluster that holds all committed entries, since the node with the newest log is not restricted.
//
// A follower may not know the true commit index, especially just after all nodes have restarted. So
// the node with the newest reported log gets a grace period in which to become leader. If that node
// is down, the others continue without its last entries. Those entries were not committed, unless a
// majority has lost them.
type electionFilter struct {
	Network
	localAddr              raft.ServerAddress
	minCandidateLogEnd     logPosition
	newestPeerLog          logPosition // end of the newest reported log; also required of candidates until newestLogGraceDeadline
	newestLogGraceDeadline time.Time
	rpcs                   chan raft.RPC
	stop                   chan struct{}

	checkSnapshot   func(*raft.InstallSnapshotRequest) error // returns an error if a snapshot must be refused
	onError         func(error)                              // is called with the error of checkSnapshot
	disk            *diskStore                               // stores this node's votes; nil for in-memory storage
	raft            atomic.Pointer[raft.Raft]                // nil until raft has started
	membership      *membership
	closing         <-chan struct{} // closed before raft shuts down
	tieBreaker      tieBreaker
	preVotes        sync.Map      // by server: the request of this node's newest campaign
	leaderCommitted atomic.Uint64 // the highest commit index that a leader has announced
}

// newestLogGracePeriod is how long only the node with the newest log may be elected: enough time to
// read the log, apply it, and hold an election.
const newestLogGracePeriod = 10 * time.Second

func newElectionFilter(m *membership, heartbeat time.Duration, closing <-chan struct{}, onError func(error)) *electionFilter {
	e := &electionFilter{
		Network:                m.cfg.Network,
		localAddr:              serverAddress(m.self.Server, m.ownAddress()),
		minCandidateLogEnd:     m.self.Reached,
		newestPeerLog:          m.newestPeerLog,
		newestLogGraceDeadline: time.Now().Add(newestLogGracePeriod),
		rpcs:                   make(chan raft.RPC),
		stop:                   make(chan struct{}),
		checkSnapshot:          m.checkSnapshot,
		onError:                onError,
		disk:                   m.storage.disk,
		membership:             m,
		closing:                closing,
		tieBreaker: tieBreaker{
			server: raft.ServerID(m.self.Server), requestTTL: heartbeat, sentRequests: map[raft.ServerID]preVoteRecord{},
		},
	}
	go e.forwardRPCs() // until close
	return e
}

// close stops the filter. Call it after raft has shut down.
func (e *electionFilter) close() { close(e.stop) }

// LocalAddr returns this server's address as it appears in raft's log.
func (e *electionFilter) LocalAddr() raft.ServerAddress { return e.localAddr }

// Consumer returns the channel of incoming RPCs.
func (e *electionFilter) Consumer() <-chan raft.RPC { return e.rpcs }

// forwardRPCs passes incoming RPCs to raft. It rejects vote requests from ineligible candidates,
// and snapshots that lack committed entries.
func (e *electionFilter) forwardRPCs() {
	for {
		select {
		case <-e.stop:
			return
		case rpc := <-e.Network.Consumer():
			switch c := rpc.Command.(type) {
			case *raft.AppendEntriesRequest:
				e.leaderCommitted.Store(max(e.leaderCommitted.Load(), c.LeaderCommitIndex))
				rpc.Command = capCommitIndex(*c)
			case *raft.RequestVoteRequest:
				if e.isLogTooShort(c.LastLogTerm, c.LastLogIndex) {
					rpc.Respond(&raft.RequestVoteResponse{RPCHeader: c.RPCHeader, Term: c.Term}, nil)
					continue
				}
			case *raft.RequestPreVoteRequest:
				end := logPosition{c.LastLogTerm, c.LastLogIndex}
				if e.isLogTooShort(c.LastLogTerm, c.LastLogIndex) || e.tieBreaker.hasPriority(raft.ServerID(c.ID), end) {
					rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: c.RPCHeader, Term: c.Term}, nil)
					continue
				}
				e.tieBreaker.recordRival(end)
			case *raft.InstallSnapshotRequest:
				if err := e.checkSnapshot(c); err != nil {
					e.onError(err)
					_, _ = io.Copy(io.Discard, rpc.Reader) //nolint:errcheck // the leader blocks until the snapshot is read
					rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: c.RPCHeader, Term: c.Term}, err)
					continue
				}
			}
			select {
			case e.rpcs <- rpc:
			case <-e.stop:
				return
			}
		}
	}
}

// SetHeartbeatHandler lets a heartbeat bypass RPCs that wait for the disk, but only if this node is
// a follower in the heartbeat's term, so that the heartbeat changes no state. Other heartbeats are
// queued in order. Raft would let any heartbeat end a leader's term immediately, and the leader
// might then write one more entry with the new leader's term. Two different entries would have the
// same index and term, and no node would notice.
func (e *electionFilter) SetHeartbeatHandler(handler func(raft.RPC)) {
	e.Network.SetHeartbeatHandler(func(rpc raft.RPC) {
		c, ok := rpc.Command.(*raft.AppendEntriesRequest)
		if r := e.raft.Load(); ok && r != nil && r.State() == raft.Follower && r.CurrentTerm() == c.Term {
			handler(rpc)
			return
		}
		select {
		case e.rpcs <- rpc:
		case <-e.stop:
			rpc.Respond(nil, raft.ErrRaftShutdown)
		}
	})
}

// capCommitIndex limits a request's commit index to the last entry that the request verifies. Raft
// uses the follower's last entry instead, which may exist only on that follower, from an earlier
// term as leader.
func capCommitIndex(c raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	c.LeaderCommitIndex = min(c.LeaderCommitIndex, c.PrevLogEntry+uint64(len(c.Entries)))
	return &c
}

// isLogTooShort reports whether a log that ends at term and index is too short to be elected.
func (e *electionFilter) isLogTooShort(term, index uint64) bool {
	end := logPosition{term, index}
	return end.isBefore(e.minCandidateLogEnd) || end.isBefore(e.newestPeerLog) && time.Now().Before(e.newestLogGraceDeadline)
}

// mayCampaign reports whether this node, with a log that ends at end, could serve as leader.
func (e *electionFilter) mayCampaign(end logPosition) bool {
	return !e.isLogTooShort(end.Term, end.Index) && (e.disk == nil || e.disk.writeLatency.oldestPendingAge() < diskStallThreshold)
}

// awaitDelay sleeps, and returns false if the server closes meanwhile.
func (e *electionFilter) awaitDelay(d time.Duration) bool {
	select {
	case <-e.closing:
		return false
	case <-time.After(d):
		return true
	}
}

// RequestVote requests a vote, unless this node's log is too short.
func (e *electionFilter) RequestVote(id raft.ServerID, at raft.ServerAddress, c *raft.RequestVoteRequest,
	r *raft.RequestVoteResponse,
) error {
	if e.isLogTooShort(c.LastLogTerm, c.LastLogIndex) {
		r.Term = c.Term
		return nil
	}
	if e.disk != nil && !e.disk.awaitVoteSynced(c.Term, peerTimeout) {
		return ErrDiskStalled
	}
	return e.Network.RequestVote(id, at, c, r)
}

// RequestPreVote asks whether a node would vote for this node. It returns a refusal without asking
// if this node's log is too short or its disk is stalled. It repeats a request that fails or is refused:
// the node may be about to start or to miss the leader, and raft would wait for the election timeout.
func (e *electionFilter) RequestPreVote(id raft.ServerID, at raft.ServerAddress, c *raft.RequestPreVoteRequest,
	r *raft.RequestPreVoteResponse,
) (err error) {
	end, own := logPosition{c.LastLogTerm, c.LastLogIndex}, e.raft.Load()
	e.preVotes.Store(id, c)
	isCurrent := func() bool {
		newest, _ := e.preVotes.Load(id)
		return newest == c && own != nil && own.State() == raft.Candidate && own.CurrentTerm() < c.Term
	}
	for r.Term = c.Term; ; {
		if wait := time.Until(e.tieBreaker.findRivalTime(end).Add(e.membership.estimateElectionTime())); wait > 0 &&
			(!e.awaitDelay(wait) || !isCurrent()) {
			return err
		}
		if e.mayCampaign(end) {
			e.tieBreaker.recordRequest(id, end)
			if err = e.Network.RequestPreVote(id, at, c, r); err == nil && r.Granted {
				return nil
			}
			e.tieBreaker.forgetRequest(id)
		}
		// Raft must see a newer term before its election timeout, or it never catches up.
		if r.Term > c.Term || !e.awaitDelay(pacemakerInterval) || !isCurrent() {
			return err
		}
	}
}
