package service

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"weir/internal/words"
)

// siteTally groups the sites of a run by their status.
type siteTally struct {
	ready, reviewing, unanswered, offline []string
	refusing, paused, diskFull            []string
	retrying                              []string // ready sites whose worker has failed and is being restarted
	refusalReason, retryReason            string   // the reasons given by the first refusing and the first retrying site
	totalSites                            int
}

func (p *planner) tallySites(r *Run) (t siteTally) {
	t.totalSites = len(r.Seats)
	for _, s := range r.Seats {
		h := p.Heard[s.Site]
		a := h.Answers[r.Number]
		switch {
		case !p.isMember[s.Site]:
			a = Answer{Say: StatusRefused, Why: "it has left the service"}
		case p.IsOffline(s.Site):
			t.offline = append(t.offline, s.Site)
			continue
		case a.Say == StatusReady && r.Build != "" && !slices.Contains(h.Builds, r.Build):
			a = Answer{Say: StatusRefused, Why: "it lacks the run's build, " + r.Build}
		}
		switch a.Say {
		case StatusReady:
			t.ready = append(t.ready, s.Site)
			if a.Why == DiskFullReason {
				t.diskFull = append(t.diskFull, s.Site)
			} else if a.Why != "" && s.Key != "" {
				t.retrying, t.retryReason = append(t.retrying, s.Site), cmp.Or(t.retryReason, a.Why)
			}
		case StatusPaused:
			if a.Why == DiskFullReason {
				t.diskFull = append(t.diskFull, s.Site)
			} else {
				t.paused = append(t.paused, s.Site)
			}
		case StatusReviewing:
			t.reviewing = append(t.reviewing, s.Site)
		case StatusRefused:
			t.refusing, t.refusalReason = append(t.refusing, s.Site), cmp.Or(t.refusalReason, a.Why)
		default:
			t.unanswered = append(t.unanswered, s.Site)
		}
	}
	return t
}

// String names the sites that are not ready.
func (t *siteTally) String() string {
	// RunStatus.Redact cuts at the first parenthesis, so every reason must be in parentheses.
	var parts []string
	addGroup := func(sites []string, one, several string) {
		if len(sites) == 1 {
			parts = append(parts, sites[0]+" "+one)
		} else if len(sites) > 1 {
			parts = append(parts, words.ShortList(sites)+" "+several)
		}
	}
	addGroup(t.reviewing, "is reviewing a new program", "are reviewing a new program")
	addGroup(t.unanswered, "is downloading the files", "are downloading the files")
	addGroup(t.paused, "has an invalid site.yaml", "have an invalid site.yaml")
	addGroup(t.diskFull, "has a full disk", "have full disks")
	addGroup(t.offline, "is offline", "are offline")
	addGroup(t.retrying, "is restarting its worker ("+t.retryReason+")", "are restarting their workers (first reason: "+t.retryReason+")")
	addGroup(t.refusing, "refused the run ("+t.refusalReason+")", "refused the run (first reason: "+t.refusalReason+")")
	return strings.Join(parts, "; ")
}

// describeRefusals names the refusing sites, with the reason of the first.
func (t *siteTally) describeRefusals() string {
	return (&siteTally{refusing: t.refusing, refusalReason: t.refusalReason}).String()
}

// describeShortfall says how many sites are ready, and which setting would start the run with them.
func (r *Run) describeShortfall(t *siteTally) string {
	text := fmt.Sprintf("; %d of %s ready", len(t.ready), words.Count(t.totalSites, "site"))
	if n := r.countCoveredClients(t.ready); n > 0 && r.countCoveredClients(slices.Concat(t.ready, t.reviewing, t.unanswered)) < r.Least {
		text += fmt.Sprintf(" (submit with --set clients.minimum=%d to start with these)", n)
	}
	return text
}
