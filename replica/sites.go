package replica

import (
	"cmp"
	"fmt"
	"slices"

	"weir/config"
	"weir/internal/finding"
	"weir/ledger"
	"weir/problem"
	"weir/record"
)

// checkResize finds that a client is about to get the weight of another size.
func checkResize(c *ledger.Command, l *ledger.Ledger) finding.Finding {
	evidence := finding.Evidence{"samples": c.Samples, "before": l.Samples(c.Client)}
	return finding.New(finding.ResizedClient, evidence).Of(c.Client).About(nameVersion(l.Version()))
}

// Attendance records a client's absences from a run with own data.
type Attendance struct {
	Absences int
	Absent   bool
	Since    int64 // when the current absence began, in nanoseconds
	Away     int64 // total duration of the earlier absences, in nanoseconds
}

// recordAttendance records whether a command has begun or ended a client's absence.
func (s *State[T]) recordAttendance(c ledger.Command) {
	if c.Kind != ledger.Register && c.Kind != ledger.Leave || !s.config.Clients.OwnData || !s.Ledger.Known(c.Client) {
		return
	}
	if s.Journal.Attendance == nil {
		s.Journal.Attendance = make([]Attendance, len(s.Clients))
	}
	a := &s.Journal.Attendance[c.Client]
	switch absent := !s.Ledger.Standing(c.Client).Present && !s.Journal.Exhausted[c.Client]; {
	case absent && !a.Absent:
		a.Absent, a.Since, a.Absences = true, c.Time, a.Absences+1
	case !absent && a.Absent:
		a.Absent, a.Away = false, a.Away+c.Time-a.Since
	}
}

// maxSites bounds the sites in a summary, as Bias.Share is bounded.
const maxSites = 1000

// SummaryWithSites is Summary, with the results of each site if the sites have their own data. The
// sites are the given workers. A client that no worker lists is a site of its own.
func (s *State[T]) SummaryWithSites(workers []config.Worker) record.Summary {
	summary := s.Summary()
	if !s.config.Clients.OwnData || s.CountClients() > maxSites || !s.Ledger.Started() {
		return summary
	}
	names := make([]string, s.CountClients())
	for _, w := range workers {
		for client := range w.Clients.All() {
			if int(client) < len(names) {
				names[client] = w.ID
			}
		}
	}
	for client, name := range names {
		if !s.isMember(uint32(client)) {
			continue
		}
		if client >= s.config.Clients.Count { // the node's cluster file may be older than the site
			name = cmp.Or(name, s.Journal.Machines.findWorkerName(client))
		}
		name = cmp.Or(name, fmt.Sprint("client ", client))
		i := slices.IndexFunc(summary.Sites, func(site record.Site) bool { return site.Name == name })
		if i < 0 {
			i, summary.Sites = len(summary.Sites), append(summary.Sites, record.Site{Name: name})
		}
		summary.Sites[i].Clients = append(summary.Sites[i].Clients, client)
	}
	for i := range summary.Sites {
		s.fillSiteSummary(&summary.Sites[i], summary.Bias.Share)
	}
	s.spreadGroupResults(summary.Sites)
	return summary
}

// fillSiteSummary fills in the results of a site's clients. shares holds each client's share of the
// model.
func (s *State[T]) fillSiteSummary(site *record.Site, shares []float64) {
	j := s.Journal
	var sum problem.Weighted
	for _, client := range site.Clients {
		updates := s.Ledger.Standing(uint32(client)).Committed
		site.Updates += updates
		if !j.HidesSizes && !s.Problem.Unweighted && (!s.Problem.SizedLater || updates > 0) {
			site.Rows += int(s.Ledger.Samples(uint32(client)))
		}
		if client < len(shares) {
			site.Weight += shares[client]
		}
		if client < len(j.Attendance) {
			a := j.Attendance[client]
			if a.Absent {
				a.Away += s.Time - a.Since
			}
			site.Absences, site.AwaySeconds = max(site.Absences, a.Absences), max(site.AwaySeconds, toSeconds(a.Away))
		}
		if client < len(j.Coverage.Missed) {
			site.MissedEvaluations = max(site.MissedEvaluations, j.Coverage.Missed[client])
		}
		if i := slices.IndexFunc(j.Coverage.Latest, func(own problem.Own) bool { return own.Client == client }); i >= 0 {
			own := j.Coverage.Latest[i]
			site.MetricWeight += own.Samples
			sum.Add(own.Metrics, own.Samples)
		}
		if c := j.latestClassification(); c != nil { // a site with a table has one client
			site.Confusion = c.ByClient[client]
		}
	}
	for _, m := range sum.Mean() {
		if site.Metrics == nil {
			site.Metrics = map[string]float64{}
		}
		site.Metrics[m.Name] = m.Value
	}
}
