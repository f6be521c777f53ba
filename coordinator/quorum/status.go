package quorum

import (
	"time"

	"github.com/hashicorp/raft"
)

// Status is the state of a server.
type Status struct {
	State       raft.RaftState
	Votes       bool   // this server is a voter
	Leader      string // the leader's node; empty for none
	Term        uint64
	Applied     uint64        // index of the newest applied entry, including raft's internal entries
	Committed   uint64        // index of the newest entry known to be committed
	LastContact time.Time     // time of the last contact with the leader; zero for none
	Sync        time.Duration // 99th percentile of this node's disk write latency
	Election    time.Duration // current election timeout
}

// Status returns the server's current state.
func (s *Server) Status() Status {
	_, leader := s.raft.LeaderWithID()
	return Status{
		State: s.raft.State(), Votes: s.membership.isVoter(), Leader: nodeNameFromServerID(leader), Term: s.raft.CurrentTerm(),
		Applied: s.appliedIndex(), Committed: s.raft.CommitIndex(), LastContact: s.raft.LastContact(),
		Sync: s.storage.syncLatency(), Election: s.raft.ReloadableConfig().ElectionTimeout,
	}
}

// appliedIndex returns the index of the newest applied entry. Raft's AppliedIndex also counts
// entries that are only queued for the state machine, so it is used only if all later entries are
// internal to raft.
func (s *Server) appliedIndex() uint64 {
	applied, queued := s.fsm.appliedIndex.Load(), s.raft.AppliedIndex()
	for i := queued; i > applied; i-- {
		var e raft.Log
		if err := s.storage.log.GetLog(i, &e); err != nil || e.Type == raft.LogCommand || e.Type == raft.LogConfiguration {
			return applied
		}
	}
	return max(applied, queued)
}

// ReadLogProgress returns the indexes of the newest entry and of the newest committed one, and the 99th
// percentile of the write latency of the cluster's slowest disk.
func (s *Server) ReadLogProgress() (last, committed uint64, slowestSync time.Duration) {
	return s.raft.LastIndex(), s.raft.CommitIndex(), time.Duration(s.membership.slowestSync.Load())
}

// SyncStats summarises the latency of disk writes.
type SyncStats struct {
	Count   int // finished writes; 0 for a server in memory
	Sum     time.Duration
	Median  time.Duration // median of the recent writes
	P99     time.Duration // 99th percentile of the recent writes
	Unended time.Duration // age of the oldest write that is still in progress
}

// SyncStats returns the latency statistics of this server's disk writes.
func (s *Server) SyncStats() (stats SyncStats) {
	d := s.storage.disk
	if d == nil {
		return stats
	}
	stats.Count, stats.Sum = d.writeLatency.total()
	stats.Median, stats.P99, stats.Unended = d.writeLatency.quantile(.5), d.writeLatency.quantile(.99), d.writeLatency.oldestPendingAge()
	return stats
}

// CheckDisk returns an error while a disk write is stalled.
func (s *Server) CheckDisk() error { return s.storage.checkStalled() }

// LastReplyTime returns when a node last replied to this node, or zero if it never did.
func (s *Server) LastReplyTime(node string) time.Time { return s.membership.lastReplyTime(node) }

// FindLeaderCommitIndex returns how far the cluster has committed, or 0 before a leader has said so.
// This server's own commit index lags behind while it lacks entries.
func (s *Server) FindLeaderCommitIndex() uint64 {
	return max(s.electionFilter.leaderCommitted.Load(), s.raft.CommitIndex())
}

// FindLastAnswer returns when a node last answered this node's heartbeats, or zero if it never did.
func (s *Server) FindLastAnswer(node string) time.Time {
	return s.membership.followers.findState(node).answerTime
}

// IsInContact reports whether raft has heard from a node within the heartbeat timeout. Followers hear only their leader.
func (s *Server) IsInContact(node string) bool {
	heard := s.FindLastAnswer(node)
	if _, leader := s.raft.LeaderWithID(); nodeNameFromServerID(leader) == node {
		heard = s.raft.LastContact()
	}
	return time.Since(heard) < s.raft.ReloadableConfig().HeartbeatTimeout
}

// Members returns the current nodes: first the remaining initial members in their configured order,
// then the nodes that were added later.
func (s *Server) Members() []Member {
	servers := s.raft.GetConfiguration().Configuration().Servers
	if len(servers) == 0 {
		return s.cfg.Members
	}
	byID := map[string]Member{}
	for _, o := range servers {
		m := s.membership.withReportedAddresses(s.membership.memberAtAddress(o.Address))
		byID[m.ID] = m
	}
	var current []Member
	for _, m := range s.cfg.Members {
		if _, still := byID[m.ID]; still {
			current = append(current, m)
			delete(byID, m.ID)
		}
	}
	for _, o := range servers {
		if m, added := byID[nodeNameFromServerID(o.ID)]; added {
			current = append(current, m)
			delete(byID, m.ID)
		}
	}
	return current
}
