package server

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"weir/config"
	"weir/coordinator/quorum"
	"weir/keys"
	"weir/service"
	"weir/service/member"
)

const (
	invitationLifetime = 24 * time.Hour
	longPollTimeout    = 20 * time.Second // must be shorter than the idle timeout of a member's connection
)

// handleListServers returns the name of the service and its servers.
func (s *server) handleListServers(c *apiCall) (any, error) {
	if c.state.ID == "" {
		return nil, errNotLeader
	}
	return c.state.View(service.Member{}), nil
}

func (s *server) handleInvite(c *apiCall) (any, error) {
	var i service.Invitation
	if err := c.readJSON(&i); err != nil {
		return nil, err
	}
	i.Until = time.Now().Add(invitationLifetime).UnixMilli()
	return nil, s.propose(service.Command{Kind: service.CmdInvite, Invitation: i})
}

// handleJoin redeems an invitation: it makes the connection's client key a member.
func (s *server) handleJoin(c *apiCall) (any, error) {
	var a service.JoinRequest
	if err := c.readJSON(&a); err != nil {
		return nil, err
	}
	certs := c.TLS.PeerCertificates
	if len(certs) == 0 || certs[0].Subject.CommonName != a.Name {
		return nil, errors.New("the TLS client certificate is missing or does not match the new member's name")
	}
	m := service.Member{Name: a.Name, Role: a.Role, Key: keys.Fingerprint(certs[0]), Cert: certs[0].Raw}
	if err := c.state.CheckKey(m.Key); err != nil {
		return nil, err
	}
	if a.Role == service.RoleServer {
		m.Host, m.Port, m.Ports = a.Host, a.Port, a.Ports
		if err := (config.Cluster{Nodes: []config.Node{member.NodeInSlot(m, service.MaxActiveRuns)}}).Validate(); err != nil {
			return nil, err
		}
	}
	admit := service.Command{Kind: service.CmdAdmit, Time: time.Now().UnixMilli(), Member: m}
	admit.Invitation.Secret = member.HashSecret(a.Secret)
	_, err := c.state.Apply(admit) // a dry run, so that an invalid invitation causes no log entry
	if err == nil && (c.caller.Name == "" || c.caller.Name == m.Name) {
		err = s.propose(admit)
	} else if c.caller.Name == m.Name && c.caller.Role == m.Role { // a retry after a lost response
		err = nil
	} else if err == nil {
		err = fmt.Errorf("this key already belongs to member %s", c.caller.Name)
	}
	return s.currentState().View(service.Member{}), err
}

// handleRevoke removes a member. A server leaves raft first, while it still counts for the quorum.
func (s *server) handleRevoke(c *apiCall) (any, error) {
	name := c.PathValue("name")
	if name == s.self.Name {
		return nil, fmt.Errorf("cannot revoke %s while it is the leader; stop its weir serve, and revoke it on another server", name)
	}
	if slices.ContainsFunc(s.quorum.Members(), func(m quorum.Member) bool { return m.ID == name }) {
		if err := s.quorum.Remove(c.Context(), name); err != nil {
			return nil, err
		}
	}
	return nil, s.propose(service.Command{Kind: service.CmdRevoke, Name: name})
}

func (s *server) handleListMembers(*apiCall) (any, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.liveness == nil {
		return nil, errNotLeader
	}
	s.liveness.Now = time.Now().UnixMilli()
	var all []service.MemberStatus
	for _, m := range s.state.Members {
		p := service.MemberStatus{Member: m}
		if builds := s.liveness.Heard[m.Name].Builds; len(builds) > 0 {
			p.Build = builds[0]
		}
		switch {
		case m.Role == service.RoleSubmitter:
		case m.Name == s.self.Name:
			p.Says = "leads"
		case !m.Works:
			p.Says = "joins"
		case s.liveness.IsOffline(m.Name):
			p.Says = "away"
		default:
			p.Says = "here"
		}
		all = append(all, p)
	}
	for _, i := range s.state.Invitations {
		if i.Until > s.liveness.Now {
			all = append(all, service.MemberStatus{Member: service.Member{Name: i.Name, Role: i.Role}, Says: "invited"})
		}
	}
	return all, nil
}

// handleView returns a machine's view if it is newer than the machine's revision. A POST records
// the machine's report and returns at once; a GET long-polls for a change.
func (s *server) handleView(c *apiCall) (any, error) {
	after, _ := strconv.ParseUint(c.URL.Query().Get("after"), 10, 64) //nolint:errcheck // 0 means that the machine has no view
	wait := longPollTimeout
	if c.Method == http.MethodPost {
		var r service.Report
		if err := c.readJSON(&r); err != nil {
			return nil, err
		}
		for number, a := range r.Answers { // sanitise: answers end up in the state and on terminals
			a.Why, a.Key = fmt.Sprintf("%.300s", a.Why), keys.ValidKeyOrEmpty(a.Key)
			r.Answers[number] = a
		}
		r.Share = min(r.Share, 1<<16)
		s.recordReport(c.caller.Name, r)
		wait = 0
	}
	for timeout := time.After(wait); ; {
		s.mu.Lock()
		state, isLeader, changed := s.state, s.liveness != nil, s.changed
		s.mu.Unlock()
		if _, isMember := state.MemberByKey(c.caller.Key); !isLeader || !isMember { // a revoked member's retry gets the final error
			return nil, errNotLeader
		} else if state.Revision > after {
			return state.View(c.caller), nil
		}
		select {
		case <-changed:
		case <-timeout:
			return service.View{}, nil
		case <-c.Context().Done():
			return nil, errNotLeader
		}
	}
}
