package service

import (
	"fmt"
	"reflect"
	"slices"

	"weir/internal/words"
)

// countCoveredClients returns the number of clients that the sites can host: one for each site with
// its own data, plus all remaining clients if any site has shared data.
func (r *Run) countCoveredClients(sites []string) (n int) {
	shared := 0
	for _, s := range r.Seats {
		switch {
		case !slices.Contains(sites, s.Site) && !s.Removed: // the run is meant to go on without a removed site
		case s.Own:
			n++
		default:
			shared = r.Clients - countMatching(r.Seats, func(s SiteAssignment) bool { return s.Own && !r.hasJoinedLater(s) })
		}
	}
	return n + shared
}

// isRefused reports whether so many sites refuse the run that the rest cover too few clients.
func (r *Run) isRefused(t *siteTally) bool {
	willing := slices.Concat(t.readySites, t.reviewingSites, t.pausedSites, t.diskFullSites, t.unansweredSites, t.offlineSites)
	return len(t.refusingSites) > 0 && r.countCoveredClients(willing) < r.Least
}

// initialAssignments returns the site assignments with which a run starts.
func (p *planner) initialAssignments(r *Run, ready []string) []SiteAssignment {
	assignments := slices.Clone(r.Seats)
	own := CountOwnDataSites(assignments)
	p.assignClients(assignments, []ClientRange{{own, r.Clients - own}}, ready)
	for i, s := range assignments {
		if slices.Contains(ready, s.Site) && len(s.Clients) > 0 {
			assignments[i].Key = p.Heard[s.Site].Answers[r.Number].Key
		}
	}
	return assignments
}

// assignClients divides clients among those of the sites that have shared data, in proportion to
// their cores or GPUs. It reports whether there is any such site.
func (p *planner) assignClients(assignments []SiteAssignment, clients []ClientRange, sites []string) bool {
	isEligible := func(s SiteAssignment) bool { return !s.Own && slices.Contains(sites, s.Site) }
	share := func(s SiteAssignment) int { return max(1, p.Heard[s.Site].Share) }
	remaining, shares := 0, 0
	for _, span := range clients {
		remaining += span.Count
	}
	for _, s := range assignments {
		if isEligible(s) {
			shares += share(s)
		}
	}
	clients = slices.Clone(clients)
	for i, s := range assignments {
		if !isEligible(s) {
			continue
		}
		n := (remaining*share(s) + shares/2) / shares
		remaining, shares = remaining-n, shares-share(s)
		for n > 0 {
			part := ClientRange{clients[0].First, min(n, clients[0].Count)}
			assignments[i].Clients = append(slices.Clip(assignments[i].Clients), part)
			n, clients[0] = n-part.Count, ClientRange{part.First + part.Count, clients[0].Count - part.Count}
			if clients[0].Count == 0 {
				clients = clients[1:]
			}
		}
	}
	return slices.ContainsFunc(assignments, isEligible)
}

// rebalanceClients admits late sites to a running run, removes refusing sites, and reassigns the
// clients of offline sites. If too many sites refuse, it stops the run: the nodes then write the
// model, and the run counts as failed.
func (p *planner) rebalanceClients(r *Run) {
	if len(r.Seats) == 0 {
		return
	}
	t := p.tallySites(r)
	if r.isRefused(&t) {
		p.propose(Command{Kind: CmdStop, Run: Run{Number: r.Number}})
		return
	}
	assignments := slices.Clone(r.Seats)
	eligible := selectSites(assignments, func(s SiteAssignment) bool {
		return slices.Contains(t.readySites, s.Site) && (s.Key != "" || !p.isAtCapacity(s.Site))
	})
	for i, s := range assignments {
		withdrawn := slices.Contains(t.refusingSites, s.Site) || slices.Contains(t.reviewingSites, s.Site)
		reassigned := !s.Own && (withdrawn || p.millisSinceLastReport(s.Site) > ReassignTimeoutMillis) &&
			p.assignClients(assignments, s.Clients, eligible)
		if reassigned {
			assignments[i].Clients = nil
		}
		if reassigned || withdrawn {
			assignments[i].Key = ""
		}
	}
	for i, s := range assignments {
		if slices.Contains(eligible, s.Site) && len(s.Clients) > 0 {
			assignments[i].Key = p.Heard[s.Site].Answers[r.Number].Key
		}
	}
	if !reflect.DeepEqual(assignments, r.Seats) {
		p.propose(Command{Kind: CmdRebalance, Run: Run{Number: r.Number, Seats: assignments}})
	}
	working := countMatching(assignments, func(s SiteAssignment) bool {
		return s.Key != "" && !p.IsOffline(s.Site) && !slices.Contains(t.diskFullSites, s.Site)
	}) - len(t.retryingSites)
	p.Waits[r.Number] = fmt.Sprintf("%d of %s", working, words.Count(t.totalSites, "site"))
	p.publicWaits[r.Number] = p.Waits[r.Number]
	if absent := t.String(); absent != "" {
		p.publicWaits[r.Number] += ": " + t.withoutReasons().String()
		p.Waits[r.Number] += ": " + absent
	}
}

func selectSites(assignments []SiteAssignment, match func(SiteAssignment) bool) (sites []string) {
	for _, s := range assignments {
		if match(s) {
			sites = append(sites, s.Site)
		}
	}
	return sites
}
