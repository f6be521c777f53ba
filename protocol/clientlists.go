package protocol

import (
	"slices"
)

// ExchangeID identifies a heartbeat and its reply among all of a run.
type ExchangeID struct{ Term, Number uint64 }

// ClientLists delta-encodes the clients in one worker's heartbeats and their replies, so that a waiting
// client costs no bytes. Worker and leader each keep the last exchange, and restore the whole lists
// before they use a message. After any loss, the worker sends its whole list again.
//
// The zero value is ready for use.
type ClientLists struct {
	pages map[uint32]clientPage // by Hello.From
}

// clientPage has a member and a note for each client, in the same order.
type clientPage struct {
	id      ExchangeID
	members []Member
	notes   []Note
}

// Reset forgets all exchanges.
func (c *ClientLists) Reset() { clear(c.pages) }

// CountPages returns the number of exchanges that are kept.
func (c *ClientLists) CountPages() int { return len(c.pages) }

// RecordExchange keeps a whole heartbeat and its whole reply, if later ones can refer to them.
func (c *ClientLists) RecordExchange(h *Hello, s *Sync) {
	if s.ID == (ExchangeID{}) || !hasPlainNotes(h.Clients, s) {
		delete(c.pages, h.From)
		return
	}
	if c.pages == nil {
		c.pages = map[uint32]clientPage{}
	}
	c.pages[h.From] = clientPage{s.ID, h.Clients, s.Clients}
}

// hasPlainNotes reports whether s has a note for each member, with the newest version as its base.
func hasPlainNotes(members []Member, s *Sync) bool {
	return slices.EqualFunc(members, s.Clients, func(m Member, n Note) bool {
		return m.Client == n.Client && n.Base == s.Version && n.Offers == nil
	})
}

// ShortenHello returns h without the clients that have not changed, if that is possible.
func (c *ClientLists) ShortenHello(h Hello) Hello {
	p, isKnown := c.pages[h.From]
	if isKnown && slices.EqualFunc(p.members, h.Clients, func(a, b Member) bool { return a.Client == b.Client }) {
		h.Since, h.Clients = p.id, listChanges(p.members, h.Clients, func(a, b Member) bool { return a == b })
	}
	return h
}

// RestoreHello undoes ShortenHello, and reports whether it could.
func (c *ClientLists) RestoreHello(h *Hello) (ok bool) {
	if p := c.pages[h.From]; h.Since != (ExchangeID{}) {
		h.Clients, ok = applyChanges(p.members, h.Clients, func(m Member) uint32 { return m.Client })
		return ok && p.id == h.Since
	}
	return true
}

// ShortenSync returns the reply to h without the notes that have not changed, if that is possible.
func (c *ClientLists) ShortenSync(h *Hello, s Sync) Sync {
	if p, isKnown := c.pages[h.From]; isKnown && p.id == h.Since && hasPlainNotes(p.members, &s) {
		s.IsDelta, s.Clients = true, listChanges(p.notes, s.Clients, isSameState)
	}
	return s
}

// RestoreSync undoes ShortenSync, and reports whether it could.
func (c *ClientLists) RestoreSync(h *Hello, s *Sync) (ok bool) {
	if !s.IsDelta {
		return !s.NeedsAllClients
	}
	p, isKnown := c.pages[h.From]
	s.Clients, ok = applyChanges(p.notes, s.Clients, func(n Note) uint32 { return n.Client })
	for i := range s.Clients {
		s.Clients[i].Base = s.Version
	}
	return ok && isKnown
}

// isSameState compares two plain notes of a client. It ignores Base, which changes with every version.
func isSameState(a, b Note) bool {
	return a.Seq == b.Seq && a.Awaited == b.Awaited && a.Density == b.Density && a.AckSeq == b.AckSeq && a.Received == b.Received &&
		a.Epoch == b.Epoch && a.Budget == b.Budget && a.Steps == b.Steps && a.EarlySteps == b.EarlySteps && a.Overlap == b.Overlap &&
		slices.Equal(a.Outcomes, b.Outcomes)
}

func listChanges[E any](before, after []E, isSame func(a, b E) bool) (changes []E) {
	for i, e := range after {
		if !isSame(before[i], e) {
			changes = append(changes, e)
		}
	}
	return changes
}

// applyChanges returns a changed copy of a list, and reports whether every change had its place.
func applyChanges[E any](before, changes []E, readID func(E) uint32) ([]E, bool) {
	after := slices.Clone(before)
	for i, e := range after {
		if len(changes) > 0 && readID(changes[0]) == readID(e) {
			after[i], changes = changes[0], changes[1:]
		}
	}
	return after, len(changes) == 0
}
