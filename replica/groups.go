package replica

import (
	"slices"

	"weir/ledger"
	"weir/record"
)

// With secure aggregation the ledger has one client for each group, and the group's other members
// are retired. Their Retire commands name the group, so that the record can report on every site.

// GroupMember is the place of a client in a run with secure aggregation.
type GroupMember struct {
	Group   uint32 // the client that stands for the member's group
	Samples uint64 // the member's own samples; 0 for the group's client
}

// NewMemberRetirement returns the command that retires a registered client in favour of its group.
func NewMemberRetirement(client uint32, m GroupMember) ledger.Command {
	return ledger.Command{Kind: ledger.Retire, Client: client, Seq: uint64(m.Group) + 1, Samples: m.Samples}
}

// recordGroupMember records the group that a command of NewMemberRetirement names.
func (s *State[T]) recordGroupMember(c ledger.Command) {
	if c.Kind != ledger.Retire || !s.config.Aggregate.Secure || c.Seq == 0 || c.Seq > uint64(c.Client) || !s.Ledger.Known(c.Client) {
		return
	}
	if s.Journal.GroupMembers == nil {
		s.Journal.GroupMembers = map[uint32]GroupMember{}
	}
	s.Journal.GroupMembers[c.Client] = GroupMember{Group: uint32(c.Seq - 1), Samples: c.Samples}
}

// FindContributor returns the client under which the ledger has a client's updates: the client of its
// group, or without secure aggregation the client itself.
func (s *State[T]) FindContributor(client uint32) uint32 {
	if m, isMember := s.Journal.GroupMembers[client]; isMember {
		return m.Group
	}
	return client
}

// countGroupMembers returns the size of the group that a client stands for.
func (s *State[T]) countGroupMembers(client uint32) int {
	n := 1
	for _, m := range s.Journal.GroupMembers {
		if m.Group == client {
			n++
		}
	}
	return n
}

// spreadGroupShares divides each group's shares of the weight and of the data among its members, by
// their sizes, and gives each member the group's number of updates. Sizes that sites state only with
// their rounds are not in the log, so such a group's shares are divided equally.
func (r *Run[T]) spreadGroupShares(achieved, target []float64, committed []uint64) {
	members := r.Journal.GroupMembers
	if len(members) == 0 {
		return
	}
	others := map[uint32]int{} // by group: its members besides its client
	for _, m := range members {
		others[m.Group]++
	}
	for _, shares := range [][]float64{achieved, target} {
		whole := slices.Clone(shares)
		for client := range shares {
			m, isMember := members[uint32(client)]
			if !isMember {
				continue
			}
			part := float64(m.Samples) / max(1, r.Ledger.Samples(m.Group))
			if r.Problem.SizedLater {
				part = 1 / float64(1+others[m.Group])
			}
			shares[client], committed[client] = float64(part*whole[m.Group]), committed[m.Group]
			shares[m.Group] -= shares[client]
		}
	}
}

// spreadGroupResults gives each site the number, updates and absences of its group, and its own rows.
// Rows that sites state only with their rounds stay with the group's first site.
func (s *State[T]) spreadGroupResults(sites []record.Site) {
	findSite := func(client uint32) *record.Site {
		return &sites[slices.IndexFunc(sites, func(site record.Site) bool { return slices.Contains(site.Clients, int(client)) })]
	}
	groups := 0
	for client := range uint32(len(s.Clients)) {
		m, isMember := s.Journal.GroupMembers[client]
		if !isMember {
			continue
		}
		first, site := findSite(m.Group), findSite(client)
		if first.Group == 0 {
			groups++
			first.Group = groups
		}
		site.Group, site.Updates, site.Absences, site.AwaySeconds = first.Group, first.Updates, first.Absences, first.AwaySeconds
		if !s.Problem.SizedLater && first.Rows > 0 {
			site.Rows, first.Rows = int(m.Samples), first.Rows-int(m.Samples)
		}
	}
}
