package service

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
)

// Role decides what a member may do.
type Role string

// The roles.
const (
	Server    Role = "server" // keeps the list and the nodes of runs; its key also invites, and opens every run
	Site      Role = "site"   // trains
	Submitter Role = "submit" // a person: submits runs, and opens these
)

// Member is a machine or a person. Members know each other by their keys.
type Member struct {
	Name string `json:"name"`
	Role Role   `json:"role"`
	Key  string `json:"key"`  // fingerprint of its public key
	Cert []byte `json:"cert"` // with that key, signed by itself; DER

	Host  string `json:"host,omitempty"`  // of a server, as others call it
	Port  int    `json:"port,omitempty"`  // for HTTPS: all that sites and people need
	Ports int    `json:"ports,omitempty"` // the first of those between servers

	Works bool `json:"works,omitzero"` // the machine has reported, and a server has its vote: runs may use it
	Own   bool `json:"own,omitzero"`   // the site is one client of a run, with data of its own
}

// PortsOfANode is the number of ports of a run's node. The first ones of a server are those of the
// list, and those of each slot follow.
const PortsOfANode = 4

// Invitation lets one key become a member.
type Invitation struct {
	Name   string `json:"name"`
	Role   Role   `json:"role"`
	Secret string `json:"secret"` // its SHA-256
	Until  int64  `json:"until"`
}

// Others is the name that a site's cluster file has for all other sites.
const Others = "others"

var name = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9-]{0,62}$`)

// CheckName returns an error unless a member or a service can have the name. It is also one of a
// folder, and of a node or a worker.
func CheckName(text string) error {
	if !name.MatchString(text) {
		return fmt.Errorf("%q: a name has letters, digits and -, and at most 63 of them", text)
	}
	if slices.Contains([]string{Others, "operator", "authority"}, text) {
		return fmt.Errorf("%q has a meaning in cluster files: take another name", text)
	}
	return nil
}

// ErrInvitation is the error for a secret that admits nobody.
var ErrInvitation = errors.New("this invitation was used, or is older than a day: ask for another, which weir invite makes")

// invite replaces an earlier invitation of the same name. One for a member replaces its key, once
// it is used.
func (l *List) invite(i Invitation, now int64) error {
	if err := CheckName(i.Name); err != nil {
		return err
	}
	l.Invitations = slices.DeleteFunc(l.Invitations, func(o Invitation) bool { return o.Name == i.Name || o.Until < now })
	m, known := l.Member(i.Name)
	switch {
	case l.Name == Local:
		return errors.New("this service is the queue of one machine: weir serve --host NAME begins one that others can join")
	case !slices.Contains([]Role{Server, Site, Submitter}, i.Role):
		return fmt.Errorf("role %q: must be site, submit or server", i.Role)
	case known && m.Role != i.Role:
		return fmt.Errorf("%s is a member with the role %s: add --role %s for a new key, or take another name", m.Name, m.Role, m.Role)
	case len(l.Members)+len(l.Invitations) >= MostMembers:
		return fmt.Errorf("a service has at most %d members: revoke some", MostMembers)
	}
	l.Invitations = append(l.Invitations, i)
	return nil
}

func (l *List) admit(m Member, secret string, now int64) error {
	i := slices.IndexFunc(l.Invitations, func(o Invitation) bool { return o.Secret == secret && o.Name == m.Name && now <= o.Until })
	if i < 0 {
		return ErrInvitation
	}
	if role := l.Invitations[i].Role; role != m.Role {
		with := map[Role]string{Server: "weir serve --join", Site: "weir join", Submitter: "weir login"}
		return fmt.Errorf("this invitation is for the role %s: give it to %s", role, with[role])
	}
	l.Invitations = slices.Delete(l.Invitations, i, i+1)
	l.Members = slices.DeleteFunc(l.Members, func(o Member) bool { return o.Name == m.Name })
	m.Works = false
	l.Members = append(l.Members, m)
	if len(l.With(Server)) > MostServers {
		return fmt.Errorf("a service has at most %d servers", MostServers)
	}
	return nil
}

func (l *List) describe(m Member) error {
	i := slices.IndexFunc(l.Members, func(o Member) bool { return o.Name == m.Name })
	if i < 0 {
		return ErrCommand
	}
	l.Members[i].Works, l.Members[i].Own = true, m.Own
	return nil
}

func (l *List) revoke(name string) error {
	before := len(l.Members) + len(l.Invitations)
	l.Members = slices.DeleteFunc(l.Members, func(m Member) bool { return m.Name == name })
	l.Invitations = slices.DeleteFunc(l.Invitations, func(i Invitation) bool { return i.Name == name })
	switch {
	case len(l.Members)+len(l.Invitations) == before:
		return fmt.Errorf("%s is no member: weir members lists them", name)
	case len(l.working(Server)) == 0:
		return fmt.Errorf("%s is the only server", name)
	}
	return nil
}

// maxRevoked bounds the revoked keys that a list remembers.
const maxRevoked = 10 * MostMembers

// recordRevoked remembers the keys of those earlier members that are no member's any more.
func (l *List) recordRevoked(earlier []Member) {
	for _, m := range earlier {
		if _, stays := l.Holder(m.Key); !stays {
			l.Revoked = append(slices.Clip(l.Revoked[max(0, len(l.Revoked)+1-maxRevoked):]), m.Key)
		}
	}
}

// CheckKey returns an error for a key that was revoked or replaced. A copy of it may be in other
// hands, so no invitation admits it again.
func (l *List) CheckKey(key string) error {
	if slices.Contains(l.Revoked, key) {
		return errors.New("this key was revoked: remove key.pem from the member's folder, and use the invitation again")
	}
	return nil
}

// Member finds a member by its name.
func (l *List) Member(name string) (Member, bool) {
	return first(l.Members, func(m Member) bool { return m.Name == name })
}

// Holder finds the member with a key.
func (l *List) Holder(key string) (Member, bool) {
	return first(l.Members, func(m Member) bool { return m.Key == key })
}

// With returns the members that have a role.
func (l *List) With(role Role) []Member {
	return slices.DeleteFunc(slices.Clone(l.Members), func(m Member) bool { return m.Role != role })
}

// working returns the names of the machines with a role that runs may use.
func (l *List) working(role Role) (names []string) {
	for _, m := range l.Members {
		if m.Role == role && m.Works {
			names = append(names, m.Name)
		}
	}
	return names
}

func first[T any](all []T, is func(T) bool) (found T, there bool) {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i], true
	}
	return found, false
}
