package quorum

import (
	"context"
	"errors"
)

// A handshake can carry one request of the caller's own to another node, and its answer. Only nodes of the
// same run pass a handshake, so such requests need no further authentication.

// ErrNoAnswer is returned by Ask if the node was reached, but its Config.Answer has failed or is missing.
var ErrNoAnswer = errors.New("the node has no answer")

// ListPeers returns the other nodes.
func (s *Server) ListPeers() []Member { return s.membership.otherNodes() }

// Ask passes a request to Config.Answer on another node. The answer may have at most 512 KiB.
func (s *Server) Ask(ctx context.Context, to Member, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	c := s.membership.newHandshake(to.ID)
	c.Ask, c.Request = true, request
	r, err := s.cfg.Network.exchange(ctx, to, c)
	if err == nil && !r.HasAnswer {
		err = ErrNoAnswer
	}
	return r.Answer, err
}

// handleHandshake validates another node's handshake request and returns the reply.
func (m *membership) handleHandshake(c *handshakeRequest) handshakeReply {
	r := m.describeSelf(c)
	if r.Refused == "" && c.Run == r.Run && len(c.Request) > 0 && m.cfg.Answer != nil { // without the lock, since it may read a file
		var err error
		r.Answer, err = m.cfg.Answer(c.Request)
		r.HasAnswer = err == nil
	}
	return r
}
