package transport

import (
	"github.com/nats-io/nats-server/v2/server"

	"weir/keys"
)

// permissions lists the subjects that a user may publish and subscribe to. All others are denied.
type permissions struct{ publish, subscribe []string }

// permissionsFor returns the minimal permissions for u's role. Workers and operators may not
// publish replies, so they cannot impersonate a node. Nodes may not publish on the subjects of
// workers and operators.
func (s Subjects) permissionsFor(u keys.User) permissions {
	own, inbox := s.WithSender(u.Name), inboxPrefix(u.Name)+".>"
	switch u.Role {
	case keys.Node:
		return permissions{
			publish:   []string{s.Beat(), s.Ban(), s.join("worker", "*", "*"), inboxWildcard},
			subscribe: []string{s.Beat(), s.Ban(), s.Updates(), s.Hello(), s.Result(), s.Fetch(), s.FetchFrom(u.Name), s.Control()},
		}
	case keys.Worker:
		r := permissions{
			publish:   []string{own.Hello(), own.Result(), own.Fetch(), own.join("part", "*", own.sender)},
			subscribe: []string{s.Worker(u.Name, "*"), s.Beat(), inbox},
		}
		for id := range u.Clients.All() {
			r.publish = append(r.publish, own.Update(id, "*"))
		}
		return r
	case keys.Operator:
		return permissions{
			publish:   []string{own.Control()},
			subscribe: []string{s.Beat(), inbox},
		}
	}
	return permissions{}
}

// inboxPrefix returns the prefix of the reply subjects for the named user's requests.
func inboxPrefix(name string) string { return "_INBOX." + Token(name) }

const inboxWildcard = "_INBOX.>"

// natsUser returns u as a user of the NATS server, with its permissions.
func (s Subjects) natsUser(u keys.User) *server.NkeyUser {
	r := s.permissionsFor(u)
	return &server.NkeyUser{Nkey: u.Key, Permissions: &server.Permissions{
		Publish:   &server.SubjectPermission{Allow: r.publish, Deny: denyAllIfEmpty(r.publish)},
		Subscribe: &server.SubjectPermission{Allow: r.subscribe, Deny: denyAllIfEmpty(r.subscribe)},
	}}
}

// denyAllIfEmpty denies every subject if none is allowed: NATS treats an empty list as no limit.
func denyAllIfEmpty(allowed []string) []string {
	if len(allowed) == 0 {
		return []string{">"}
	}
	return nil
}
