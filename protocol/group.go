package protocol

import (
	"slices"

	"weir/internal/mask"
)

// GroupMember tells the leader of a run with secure aggregation which group a worker's site has
// pinned. The leader only routes by it: the members verify each other.
type GroupMember struct {
	Client  uint32      // the worker's only client
	Members []string    // the key fingerprints of the group's sites, sorted
	Index   int         // the position of the worker's site in Members
	Offer   *RoundOffer `json:",omitzero"` // set while the client's update waits for Note.Offers
}

// RoundOffer is a member's offer, with the round and the base version of its update.
type RoundOffer struct {
	Seq, Base uint64
	Offer     mask.Offer
}

// IsWellFormed reports whether the fields are within their bounds.
func (g *GroupMember) IsWellFormed() bool {
	n := len(g.Members)
	return n >= mask.MinMembers && n <= mask.MaxMembers && g.Index >= 0 && g.Index < n && slices.IsSorted(g.Members) &&
		(g.Offer == nil || g.Offer.Offer.IsWellFormed())
}

// HasOffer reports whether the heartbeat carries an offer for secure aggregation.
func (h *Hello) HasOffer() bool { return h.Group != nil && h.Group.Offer != nil }
