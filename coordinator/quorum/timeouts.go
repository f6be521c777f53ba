package quorum

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// Timeouts are raft's timeouts. A zero value adapts to the measured network and disk latencies. They
// apply to a silent leader; a dead process is replaced at once (crashes.go).
type Timeouts struct {
	Heartbeat time.Duration // a node that hears from no leader for this long becomes a candidate
	// Election is how long a candidate waits for votes. Votes need a disk sync and heartbeats do
	// not, so only this timeout grows with disk latency.
	Election time.Duration
}

const (
	minHeartbeatTimeout    = 1500 * time.Millisecond // outlasts a full queue and TCP's retransmissions
	minElectionTime        = 150 * time.Millisecond  // what an election may take on a LAN with fast disks
	heartbeatTimeoutInRTTs = 5                       // heartbeat timeout, in multiples of the longest round-trip time
	commitTimeout          = 10 * time.Millisecond   // how long an idle leader waits before it sends the commit index

	electionTimeoutPerSyncLatency = 10                     // election timeout, in multiples of the slowest disk's p99 sync latency
	maxElectionTimeout            = 30 * time.Second       // upper limit, however slow the disks are
	slowElectionThreshold         = 500 * time.Millisecond // an election timeout this long triggers the slow-disk warning
	minTimeoutShrinkFactor        = 2                      // hysteresis: the timeout shrinks only by this factor or more
)

// heartbeatTimeout returns the heartbeat timeout for the cluster's longest round-trip time.
func (t *Timeouts) heartbeatTimeout(maxRTT time.Duration) time.Duration {
	if t.Heartbeat > 0 {
		return t.Heartbeat
	}
	return max(minHeartbeatTimeout, heartbeatTimeoutInRTTs*maxRTT)
}

// leaderLeaseTimeout returns how long a leader stays in office without contact with a majority.
// Raft keeps the lease with which it starts, and rejects a shorter heartbeat timeout, even that of fireTimers.
// Safety does not rest on the lease: only a majority commits.
func leaderLeaseTimeout(heartbeat time.Duration) time.Duration { return heartbeat - time.Nanosecond }

// estimateElectionTime returns the time within which a single candidate wins.
func (m *membership) estimateElectionTime() time.Duration {
	network := max(minElectionTime, heartbeatTimeoutInRTTs*m.maxClusterRTT())
	return new(Timeouts).electionTimeout(network, time.Duration(m.slowestSync.Load()))
}

// electionTimeout returns the election timeout for the sync latency of the slowest disk.
func (t *Timeouts) electionTimeout(heartbeat, syncLatency time.Duration) time.Duration {
	if t.Election > 0 {
		return max(t.Election, heartbeat)
	}
	return max(heartbeat, min(electionTimeoutPerSyncLatency*syncLatency, maxElectionTimeout))
}

// syncLatency returns the 99th percentile of this node's disk write latency.
func (s storage) syncLatency() time.Duration {
	if s.disk == nil {
		return 0
	}
	return s.disk.writeLatency.quantile(.99)
}

// PeerReply holds the timing of another node's reply to a poll.
type PeerReply struct {
	Node  string
	Heard time.Time     // when the reply arrived
	Took  time.Duration // round-trip time
	Clock int64         // the node's clock, in nanoseconds since 1970; 0 if it did not report it
}

// PollInterval is the interval at which a node calls TuneTimeouts.
const PollInterval = 5 * time.Second

// TuneTimeouts polls all other nodes, and adapts raft's timeouts to their network and disk
// latencies. It must be called from one goroutine only.
func (s *Server) TuneTimeouts(ctx context.Context) (answers []PeerReply) {
	slowest, node := s.storage.syncLatency(), s.cfg.Node
	for name, r := range s.membership.pollNodes(ctx, s.membership.otherNodes(), "") {
		answers = append(answers, PeerReply{name, r.receiveTime, r.rtt, r.Stands.Clock})
		if r.Stands.Sync > slowest {
			slowest, node = r.Stands.Sync, name
		}
	}
	timeout := s.applyTimeouts(slowest)
	if slow := min(timeout, electionTimeoutPerSyncLatency*slowest) >= slowElectionThreshold; slow && !s.slowDiskLogged {
		s.slowDiskLogged = true
		s.cfg.Log.Warn("a disk is slow: elections may take longer", zap.String("slowest", node), zap.Duration("sync", slowest),
			zap.Duration("timeout", timeout))
	}
	return answers
}

// applyTimeouts updates raft's timeouts for the sync latency of the slowest disk, and returns the
// election timeout. The heartbeat timeout never falls below the first one, which has fixed the lease.
func (s *Server) applyTimeouts(slowest time.Duration) (election time.Duration) {
	s.membership.slowestSync.Store(int64(slowest))
	heartbeat := max(s.firstHeartbeatTimeout, s.cfg.Timeouts.heartbeatTimeout(s.membership.maxClusterRTT()))
	next := s.cfg.Timeouts.electionTimeout(heartbeat, slowest)
	s.reloadConfig(func(c *raft.ReloadableConfig) {
		hasShrunk := next <= c.ElectionTimeout/minTimeoutShrinkFactor || next == heartbeat
		if heartbeat != c.HeartbeatTimeout || next > c.ElectionTimeout || hasShrunk {
			c.HeartbeatTimeout, c.ElectionTimeout = heartbeat, next
		}
		election = c.ElectionTimeout
	})
	return election
}
