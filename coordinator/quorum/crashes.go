package quorum

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// crashDetector starts an election without a timeout if the leader is known to be gone: its connection has
// closed, and its port refuses a new one or its node denies that it leads. A slow leader does neither.
//
// The election is that of a leadership transfer. Its votes follow the usual rules, so a mistake costs a
// term and never an entry. It has no pre-vote, for which a poll of the other voters stands in.
type crashDetector struct {
	raft       *raft.Raft
	membership *membership
	filter     *electionFilter
	history    *electionHistory
	delay      *atomic.Int64 // a time.Duration
}

// DelayReplacement makes the server wait for d before it replaces a leader that has exited. Call it when all
// servers are about to exit. Otherwise one may win an election just as its voters leave, and Close then
// waits for its barrier until the leader's lease has expired.
func (s *Server) DelayReplacement(d time.Duration) { s.replacementDelay.Store(int64(d)) }

// maxLeaderProbes allows for a dying process, which closes its sockets one by one.
const maxLeaderProbes = 10

// reportHangUp tells the crashDetector that a leader's connection has closed.
func (m *membership) reportHangUp() {
	select {
	case m.hangUps <- struct{}{}:
	default:
	}
}

func (d *crashDetector) runLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.membership.hangUps:
		}
		if delay := time.Duration(d.delay.Load()); delay > 0 {
			sleepContext(ctx, delay)
		}
		term := d.raft.CurrentTerm()
		if at, leader := d.raft.LeaderWithID(); leader != "" && d.isFollowerIn(term) && d.isLeaderGone(ctx, at, term) {
			d.replaceLeader(ctx, leader, term)
		}
	}
}

func (d *crashDetector) isFollowerIn(term uint64) bool {
	return d.raft.State() == raft.Follower && d.raft.CurrentTerm() == term
}

func (d *crashDetector) isLeaderGone(ctx context.Context, at raft.ServerAddress, term uint64) bool {
	m := d.membership
	leader := m.memberAtAddress(at)
	for i := 0; i < maxLeaderProbes && ctx.Err() == nil && d.isFollowerIn(term); i++ {
		c := m.newHandshake(leader.ID)
		c.Ask = true
		r, err := m.cfg.Network.exchange(ctx, leader, c)
		if errors.Is(err, syscall.ECONNREFUSED) || r.Soon {
			d.history.recordCause("the process of " + leader.ID + " ended: see its log, and whether it ran out of memory")
			return true
		}
		if err == nil && r.Refused == "" {
			return !r.Stands.Leads && r.Stands.Term <= term
		}
		sleepContext(ctx, pollRetryInterval)
	}
	return false
}

// replaceLeader campaigns once a majority is reachable. Each voter with a better claim first gets the time for
// an election, and no more, because a node of an earlier release cannot win while this one knows a leader.
func (d *crashDetector) replaceLeader(ctx context.Context, leader raft.ServerID, term uint64) {
	m, voters := d.membership, listVoters(d.raft)
	var others []Member
	for _, v := range voters {
		if v.ID != leader && v.ID != d.filter.tieBreaker.server {
			others = append(others, m.memberAtAddress(v.Address))
		}
	}
	if !slices.ContainsFunc(voters, func(v raft.Server) bool { return v.ID == d.filter.tieBreaker.server }) {
		return
	}
	for began := time.Now(); ctx.Err() == nil && d.isFollowerIn(term); sleepContext(ctx, pollRetryInterval) {
		own, rank := m.logPositionAt(d.raft.LastIndex()), 0
		answers := m.pollNodes(ctx, others, "")
		for node, r := range answers {
			if r.Stands.Term > term {
				return
			}
			if own.isBefore(r.Stands.Last) || own == r.Stands.Last && node < m.cfg.Node {
				rank++
			}
		}
		if 2*(len(answers)+1) > len(voters) && time.Since(began) >= time.Duration(rank)*m.estimateElectionTime() &&
			d.filter.mayCampaign(own) && d.isFollowerIn(term) {
			select {
			case d.filter.rpcs <- newCampaignRPC():
			case <-ctx.Done():
			}
			return
		}
	}
}

func newCampaignRPC() raft.RPC {
	campaign := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	return raft.RPC{Command: campaign, RespChan: make(chan raft.RPCResponse, 1)}
}

func listVoters(r *raft.Raft) []raft.Server {
	return slices.DeleteFunc(slices.Clone(r.GetConfiguration().Configuration().Servers),
		func(s raft.Server) bool { return s.Suffrage != raft.Voter })
}
