package quorum

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/keys"
)

// A node with an empty folder is a server that raft does not know. It sends a join request to all
// other nodes. The leader accepts the server if its node is already a member, or was invited by an
// operator. The server first becomes a learner, which receives the log but does not vote. Once it
// has caught up, the leader removes the node's previous server and promotes the learner to voter.
// Each step is an entry of raft's log, so a majority of the intact servers agrees to it, and a new
// leader can continue from any step.

const (
	membershipInterval   = 500 * time.Millisecond // how often a leaderless node polls its peers, and a leader checks learners
	leaderSilenceTimeout = 2 * time.Second        // a node that has not heard from the leader for this long polls its peers
	joinRequestTTL       = 3 * time.Second        // a join request expires unless it is repeated within this time
	maxLearnerLagEntries = 16                     // entries by which a learner may lag and still be promoted: they are in flight
)

// reconcileMembership polls the other nodes while this node has no leader, and sends join requests
// while it is not a member. It returns an error if the node has been removed.
func (m *membership) reconcileMembership(ctx context.Context) error {
	tick := time.NewTicker(membershipInterval)
	defer tick.Stop()
	lastWarning := ""
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		m.mu.Lock()
		isMember := m.self.Members.hasServer(m.self.Server)
		m.mu.Unlock()
		if isMember && (m.raft.State() == raft.Leader || time.Since(m.raft.LastContact()) < leaderSilenceTimeout) {
			lastWarning = ""
			continue
		}
		joinAddr := ""
		if !isMember {
			joinAddr = m.ownAddress()
		}
		answers := m.pollNodes(ctx, m.otherNodes(), joinAddr)
		for _, r := range answers {
			if err := m.recordConfig(r.Stands.Members); err != nil {
				return err
			}
		}
		if err := m.checkRemoved(); err != nil {
			return err
		}
		if why := m.leaderlessReason(isMember, answers); why != lastWarning && why != "" && ctx.Err() == nil {
			lastWarning = why
			m.log.Warn(why)
		}
	}
}

// leaderlessReason explains why this node has no leader. It returns "" for an ordinary election.
func (m *membership) leaderlessReason(isMember bool, answers map[string]handshakeReply) string {
	unresponsive := unresponsiveNodes(m.otherNodes(), answers)
	last := m.logPositionAt(m.raft.LastIndex())
	switch {
	case !isMember:
		for _, r := range answers {
			if r.Stands.Denied != "" {
				return "join request denied: " + r.Stands.Denied
			}
		}
		if len(unresponsive) > 0 {
			return "waiting to join the cluster, which needs a majority of the members; no answer from " + strings.Join(unresponsive, ", ")
		}
	case last.isBefore(m.self.Reached) && len(unresponsive) > 0:
		return fmt.Sprintf("this node's log ends at entry %d, but entry %d was committed: waiting for a node that has it; no answer from %s. If their folders are permanently lost, see weir nodes rescue --help",
			last.Index, m.self.Reached.Index, strings.Join(unresponsive, ", "))
	case 2*len(unresponsive) > len(m.otherNodes()):
		return "cannot elect a leader without a majority of the nodes (expected if the run has finished); no answer from " + strings.Join(unresponsive, ", ")
	}
	return ""
}

// runAdmission admits new servers and promotes learners while this node is the leader.
func (m *membership) runAdmission(ctx context.Context) {
	tick := time.NewTicker(membershipInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		servers := m.raft.GetConfiguration().Configuration().Servers
		for _, s := range servers {
			if s.Suffrage != raft.Voter {
				m.promoteLearner(ctx, s, servers)
			}
		}
		for server, c := range m.screenJoinRequests(servers) {
			m.addLearner(ctx, server, c)
		}
	}
}

// addLearner adds a server to the cluster as a learner, if it is reachable.
func (m *membership) addLearner(ctx context.Context, server string, c joinRequest) {
	addr := serverAddress(server, c.addr)
	_, err := m.pollServer(ctx, server, addr)
	if err == nil {
		m.log.Info("adding a node with an empty folder as a learner", zap.String("server", server))
		err = m.raft.AddNonvoter(raft.ServerID(server), addr, 0, membershipTimeout).Error()
	}
	if err != nil {
		m.denyJoin(server, err)
	}
}

// denyJoin records why a server is not admitted. The reply to its next request has the reason.
func (m *membership) denyJoin(server string, why error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.joinRequests[server]
	if c.denialReason != why.Error() {
		m.log.Warn("denied a node's request to join the cluster", zap.String("server", server), zap.Error(why))
	}
	c.denialReason = why.Error()
	m.joinRequests[server] = c
}

// screenJoinRequests returns the join requests that may be granted, and denies unknown nodes.
func (m *membership) screenJoinRequests(servers []raft.Server) map[string]joinRequest {
	m.mu.Lock()
	defer m.mu.Unlock()
	isMember, nodes := map[string]bool{}, map[string]bool{}
	for _, s := range servers {
		isMember[string(s.ID)], nodes[nodeNameFromServerID(s.ID)] = true, true
	}
	eligible := map[string]joinRequest{}
	for server, c := range m.joinRequests {
		switch {
		case isMember[server] || time.Since(c.requestTime) > joinRequestTTL: // the server has joined, or its request has expired
		case nodes[c.node] || m.invitedNodes[c.node]:
			eligible[server] = c
		default:
			c.denialReason = c.node + " is not a member of this run: run weir nodes add " + c.node
			m.joinRequests[server] = c
		}
	}
	return eligible
}

// pollServer asks a server for its state. It returns an error if the node does not reply, or
// replies with a different server ID.
func (m *membership) pollServer(ctx context.Context, server string, addr raft.ServerAddress) (handshakeReply, error) {
	to := m.memberAtAddress(addr)
	r, replied := m.pollNodes(ctx, []Member{to}, "")[to.ID]
	switch {
	case !replied:
		return r, fmt.Errorf("%s does not respond at %s", to.ID, to.Raft)
	case r.Server != server:
		return r, fmt.Errorf("%s asked to join as server %s, but the server at %s is %s: are two processes using this node name?", to.ID,
			server, to.Raft, r.Server)
	}
	return r, nil
}

// promoteLearner makes a learner that has caught up a voter, and removes its node's previous
// servers. A failed step is retried on the next tick, if necessary by the next leader.
func (m *membership) promoteLearner(ctx context.Context, s raft.Server, servers []raft.Server) {
	committed := m.raft.CommitIndex()
	r, err := m.pollServer(ctx, string(s.ID), s.Address)
	if err != nil || r.Stands.Last.Index+maxLearnerLagEntries < committed {
		return // the learner is unreachable, or has not caught up
	}
	for _, old := range servers {
		if err == nil && old.ID != s.ID && nodeNameFromServerID(old.ID) == nodeNameFromServerID(s.ID) {
			err = m.raft.RemoveServer(old.ID, 0, membershipTimeout).Error()
		}
	}
	if err == nil {
		err = m.raft.AddVoter(s.ID, s.Address, 0, membershipTimeout).Error()
	}
	if err != nil {
		m.log.Warn("promoting a learner to voter failed; will retry", zap.String("server", string(s.ID)), zap.Error(err))
		return
	}
	m.log.Info("a learner has caught up and was promoted to voter", zap.String("server", string(s.ID)))
}

// membershipTimeout limits the duration of a membership change.
const membershipTimeout = 10 * time.Second

// Invite allows a new node to join, and waits until it is a learner. Call it on the leader.
func (s *Server) Invite(ctx context.Context, node string) error {
	return s.membership.inviteNode(ctx, node)
}

// Remove removes a node and all its servers from the cluster. Call it on the leader.
func (s *Server) Remove(ctx context.Context, node string) error {
	return s.membership.removeNode(ctx, node)
}

// inviteNode allows a node that is not a member to join, and waits until it is a learner.
func (m *membership) inviteNode(ctx context.Context, node string) error {
	if m.cfg.Keys != nil && !slices.ContainsFunc(m.cfg.Keys.Users.All(),
		func(u keys.User) bool { return u.Role == keys.Node && u.Name == node }) {
		return fmt.Errorf("%s has no keys in the users.json of %s: run weir keys add, and copy the new users.json to each node",
			node, m.cfg.Node)
	}
	m.mu.Lock()
	m.invitedNodes[node] = true
	m.mu.Unlock()
	defer func() {
		m.mu.Lock()
		delete(m.invitedNodes, node)
		m.mu.Unlock()
	}()
	for began := time.Now(); time.Since(began) < membershipTimeout; sleepContext(ctx, membershipInterval/5) {
		for _, s := range m.raft.GetConfiguration().Configuration().Servers {
			if nodeNameFromServerID(s.ID) == node {
				return nil
			}
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return fmt.Errorf("%s has not asked to join: start it with an empty folder, then repeat this command", node)
}

// isVoter reports whether this server is a voter in the latest configuration.
func (m *membership) isVoter() bool {
	config := committedConfig{Servers: m.raft.GetConfiguration().Configuration().Servers}
	return config.isVoter(m.self.Server)
}

// removeNode removes all servers of a node, unless the remaining voters would lack a majority.
func (m *membership) removeNode(ctx context.Context, node string) error {
	servers := m.raft.GetConfiguration().Configuration().Servers
	answers := m.pollNodes(ctx, m.otherNodes(), "")
	var names, remaining, unresponsive []string
	for _, s := range servers {
		name := nodeNameFromServerID(s.ID)
		names = append(names, name)
		if name == node || s.Suffrage != raft.Voter {
			continue
		}
		remaining = append(remaining, name)
		if _, answered := answers[name]; !answered && name != m.cfg.Node {
			unresponsive = append(unresponsive, name)
		}
	}
	if !slices.Contains(names, node) {
		slices.Sort(names)
		return fmt.Errorf("%s is not a node of this run: its nodes are %s", node, strings.Join(slices.Compact(names), ", "))
	}
	if 2*(len(remaining)-len(unresponsive)) <= len(remaining) {
		return fmt.Errorf("removing %s would stall the run, since a majority of the remaining nodes must be up: start %s first", node,
			strings.Join(unresponsive, ", "))
	}
	for _, s := range servers {
		if nodeNameFromServerID(s.ID) == node {
			if err := m.raft.RemoveServer(s.ID, 0, membershipTimeout).Error(); err != nil {
				return err
			}
		}
	}
	return nil
}
