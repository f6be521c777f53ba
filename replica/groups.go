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
	if c.Kind != ledger.Retire || !s.config.Aggregate.Secure || c.Seq == 0 || c.Seq > uint64(len(s.Clients)) {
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

// spreadGroupResults gives each site the updates and absences of its group, and its part of the
// group's rows and weight. Sizes that sites state only with their rounds are not in the log, so such a
// group's rows and weight stay with its first site.
func (s *State[T]) spreadGroupResults(sites []record.Site) {
	findSite := func(client uint32) *record.Site {
		return &sites[slices.IndexFunc(sites, func(site record.Site) bool { return slices.Contains(site.Clients, int(client)) })]
	}
	whole := map[uint32]record.Site{}
	for client := range uint32(len(s.Clients)) {
		m, isMember := s.Journal.GroupMembers[client]
		if !isMember {
			continue
		}
		first, site := findSite(m.Group), findSite(client)
		if _, seen := whole[m.Group]; !seen {
			first.Group = len(whole) + 1
			whole[m.Group] = *first
		}
		site.Group, site.Updates, site.Absences, site.AwaySeconds = first.Group, first.Updates, first.Absences, first.AwaySeconds
		if total := s.Ledger.Samples(m.Group); !s.Problem.SizedLater && total > 0 {
			site.Weight = whole[m.Group].Weight * float64(m.Samples) / total
			first.Weight -= site.Weight
			if first.Rows > 0 {
				site.Rows, first.Rows = int(m.Samples), first.Rows-int(m.Samples)
			}
		}
	}
}
