package transport

import (
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/zap"

	"weir/keys"
	"weir/protocol"
)

// Limits for a worker or an operator at a node's NATS server. A worker has two connections to it, four
// after it has switched servers, and requests at most 4 MiB of a model at a time, for a round and for an evaluation.
const (
	maxSubscriptions   = 12 // per connection, since each subscription may get a copy of every reply
	maxConnections     = 4  // per worker, which may have been started twice
	maxUnreadBytes     = 16 << 20
	limitCheckInterval = 100 * time.Millisecond

	// A check reads the state of every connection, so it becomes rarer as they become many.
	limitCheckIntervalPerConn = time.Millisecond
)

// Ban closes a worker's connections, and refuses new ones for the duration d.
func (s *Server) Ban(worker string, d time.Duration) {
	if s.cfg.Keys == nil {
		return // without keys, the owner of a connection is unknown
	}
	s.mu.Lock()
	s.bannedUntil[Token(worker)] = time.Now().Add(d)
	s.mu.Unlock()
	reloadUsers := func() {
		select {
		case <-s.closed:
			return
		default:
		}
		if err := s.ReloadUsers(); err != nil {
			s.cfg.Log.Warn("cannot apply or lift a worker's ban", zap.String("worker", worker), zap.Error(err))
		}
	}
	reloadUsers()
	time.AfterFunc(d, reloadUsers)
}

// filterBannedUsersLocked expires old bans, and removes the banned users from all. The caller holds
// s.mu.
func (s *Server) filterBannedUsersLocked(all []*server.NkeyUser) []*server.NkeyUser {
	maps.DeleteFunc(s.bannedUntil, func(_ string, until time.Time) bool { return !time.Now().Before(until) })
	bannedKeys := map[string]bool{}
	for _, u := range s.cfg.Keys.Users.All() {
		if _, banned := s.bannedUntil[Token(u.Name)]; banned && u.Role != keys.Node {
			bannedKeys[u.Key] = true
		}
	}
	return slices.DeleteFunc(all, func(u *server.NkeyUser) bool { return bannedKeys[u.Nkey] })
}

// enforceLimits checks the connections of workers and operators until the server closes. A user
// with too many connections loses the oldest. A user that does not read its messages is banned.
func (s *Server) enforceLimits() {
	tick := time.NewTicker(limitCheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-s.closed:
			return
		case <-tick.C:
		}
		open, err := s.nats.Connz(&server.ConnzOptions{Username: true, Limit: 1 << 20, Sort: server.ByCid})
		if err != nil {
			continue
		}
		tick.Reset(max(limitCheckInterval, time.Duration(len(open.Conns))*limitCheckIntervalPerConn))
		byUser := map[string][]*server.ConnInfo{}
		for _, c := range open.Conns {
			byUser[c.AuthorizedUser] = append(byUser[c.AuthorizedUser], c)
		}
		for _, u := range s.cfg.Keys.Users.All() {
			surplus, unread := connectionUsage(byUser[u.Key])
			if u.Role == keys.Node {
				continue
			}
			for _, c := range surplus {
				s.nats.DisconnectClientByID(c.Cid) //nolint:errcheck // an error means that the connection is already closed
			}
			if unread > maxUnreadBytes {
				s.cfg.Log.Warn("a worker is not reading the replies to its requests; banning it temporarily", zap.String("worker", u.Name),
					zap.Int("bytes", unread))
				s.Ban(u.Name, protocol.BarredFor)
			}
		}
	}
}

// connectionUsage returns a user's oldest connections above the limit, and the unread bytes of all
// its connections. open must be sorted oldest first.
func connectionUsage(open []*server.ConnInfo) (surplus []*server.ConnInfo, unread int) {
	for _, c := range open {
		unread += c.Pending
	}
	return open[:max(0, len(open)-maxConnections)], unread
}
