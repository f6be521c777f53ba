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
	invitationLife = 24 * time.Hour
	longestWait    = 20 * time.Second // for a change of the list; less than a member's connection may stall
)

// greet tells the name of the service and its servers.
func (s *server) greet(c *call) (any, error) {
	if c.list.ID == "" {
		return nil, errFollows
	}
	return c.list.View(service.Member{}), nil
}

func (s *server) invite(c *call) (any, error) {
	var i service.Invitation
	if err := c.read(&i); err != nil {
		return nil, err
	}
	i.Until = time.Now().Add(invitationLife).UnixMilli()
	return nil, s.propose(service.Command{Kind: service.Invite, Invitation: i})
}

// admit makes the key of the connection a member.
func (s *server) admit(c *call) (any, error) {
	var a service.Application
	if err := c.read(&a); err != nil {
		return nil, err
	}
	shown := c.TLS.PeerCertificates
	if len(shown) == 0 || shown[0].Subject.CommonName != a.Name {
		return nil, errors.New("the connection must show the new member's key")
	}
	m := service.Member{Name: a.Name, Role: a.Role, Key: keys.Fingerprint(shown[0]), Cert: shown[0].Raw}
	if err := c.list.CheckKey(m.Key); err != nil {
		return nil, err
	}
	if a.Role == service.Server {
		m.Host, m.Port, m.Ports = a.Host, a.Port, a.Ports
		if err := (config.Cluster{Nodes: []config.Node{member.NodeOf(m, service.Slots)}}).Validate(); err != nil {
			return nil, err
		}
	}
	admit := service.Command{Kind: service.Admit, Time: time.Now().UnixMilli(), Member: m}
	admit.Invitation.Secret = member.Hash(a.Secret)
	_, err := c.list.Apply(admit) // a stranger causes no entry of the log
	if err == nil && (c.from.Name == "" || c.from.Name == m.Name) {
		err = s.propose(admit)
	} else if c.from.Name == m.Name && c.from.Role == m.Role { // the answer was lost
		err = nil
	} else if err == nil {
		err = fmt.Errorf("this is the key of %s", c.from.Name)
	}
	return s.current().View(service.Member{}), err
}

// revoke removes a member. A server leaves raft first, while it still counts for the majority.
func (s *server) revoke(c *call) (any, error) {
	name := c.PathValue("name")
	if name == s.me.Name {
		return nil, fmt.Errorf("%s leads: end its weir serve, and revoke it on another server", name)
	}
	if slices.ContainsFunc(s.quorum.Members(), func(m quorum.Member) bool { return m.ID == name }) {
		if err := s.quorum.Remove(c.Context(), name); err != nil {
			return nil, err
		}
	}
	return nil, s.propose(service.Command{Kind: service.Revoke, Name: name})
}

func (s *server) members(*call) (any, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.scene == nil {
		return nil, errFollows
	}
	s.scene.Now = time.Now().UnixMilli()
	var all []service.Present
	for _, m := range s.list.Members {
		p := service.Present{Member: m}
		if builds := s.scene.Heard[m.Name].Builds; len(builds) > 0 {
			p.Build = builds[0]
		}
		switch {
		case m.Role == service.Submitter:
		case m.Name == s.me.Name:
			p.Says = "leads"
		case !m.Works:
			p.Says = "joins"
		case s.scene.Away(m.Name):
			p.Says = "away"
		default:
			p.Says = "here"
		}
		all = append(all, p)
	}
	for _, i := range s.list.Invitations {
		if i.Until > s.scene.Now {
			all = append(all, service.Present{Member: service.Member{Name: i.Name, Role: i.Role}, Says: "invited"})
		}
	}
	return all, nil
}

// view answers with a machine's view if that is newer than the one it has. It first hears the
// machine's report, or else waits for a change.
func (s *server) view(c *call) (any, error) {
	after, _ := strconv.ParseUint(c.URL.Query().Get("after"), 10, 64) //nolint:errcheck // then it has none
	wait := longestWait
	if c.Method == http.MethodPost {
		var r service.Report
		if err := c.read(&r); err != nil {
			return nil, err
		}
		for number, a := range r.Answers { // they go into the list, and onto terminals
			a.Why, a.Key = fmt.Sprintf("%.300s", a.Why), keys.WorkerKey(a.Key)
			r.Answers[number] = a
		}
		r.Share = min(r.Share, 1<<16)
		s.hear(c.from.Name, r)
		wait = 0
	}
	for late := time.After(wait); ; {
		s.mu.Lock()
		list, leads, changed := s.list, s.scene != nil, s.changed
		s.mu.Unlock()
		if _, still := list.Holder(c.from.Key); !leads || !still { // the next request is told
			return nil, errFollows
		} else if list.Revision > after {
			return list.View(c.from), nil
		}
		select {
		case <-changed:
		case <-late:
			return service.View{}, nil
		case <-c.Context().Done():
			return nil, errFollows
		}
	}
}
