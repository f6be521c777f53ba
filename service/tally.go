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
	readySites, reviewingSites, unansweredSites, offlineSites []string
	refusingSites, pausedSites, diskFullSites                 []string
	retryingSites                                             []string // ready sites whose worker has failed and is being restarted
	spentSites                                                []string // ready sites that have used the run's privacy budget
	refusalReason, retryReason                                string   // from the first refusing and the first retrying site
	totalSites                                                int
}

func (p *planner) tallySites(r *Run) (t siteTally) {
	for _, s := range r.Seats {
		if s.Removed {
			continue
		}
		t.totalSites++
		h := p.Heard[s.Site]
		a := h.Answers[r.Number]
		switch {
		case !p.isMember[s.Site]:
			a = Answer{Say: StatusRefused, Why: "it has left the service"}
		case p.IsOffline(s.Site):
			t.offlineSites = append(t.offlineSites, s.Site)
			continue
		case a.Say == StatusReady && r.Build != "" && !slices.Contains(h.Builds, r.Build):
			a = Answer{Say: StatusRefused, Why: "it lacks the run's build, " + r.Build}
		}
		switch a.Say {
		case StatusReady:
			t.readySites = append(t.readySites, s.Site)
			if a.Spent {
				t.spentSites = append(t.spentSites, s.Site)
			}
			if a.Why == DiskFullReason {
				t.diskFullSites = append(t.diskFullSites, s.Site)
			} else if a.Why != "" && s.Key != "" {
				t.retryingSites, t.retryReason = append(t.retryingSites, s.Site), cmp.Or(t.retryReason, a.Why)
			}
		case StatusPaused:
			if a.Why == DiskFullReason {
				t.diskFullSites = append(t.diskFullSites, s.Site)
			} else {
				t.pausedSites = append(t.pausedSites, s.Site)
			}
		case StatusReviewing:
			t.reviewingSites = append(t.reviewingSites, s.Site)
		case StatusRefused:
			t.refusingSites, t.refusalReason = append(t.refusingSites, s.Site), cmp.Or(t.refusalReason, a.Why)
		default:
			t.unansweredSites = append(t.unansweredSites, s.Site)
		}
	}
	return t
}

// withoutReasons returns what everyone may read of the tally.
func (t *siteTally) withoutReasons() *siteTally {
	public := *t
	public.refusalReason, public.retryReason = "", ""
	return &public
}

// String names the sites that are not ready.
func (t *siteTally) String() string {
	// A server up to release 0.7.0 redacts a result by cutting it at the first parenthesis.
	quote := func(label, reason string) string {
		if reason == "" {
			return ""
		}
		return " (" + label + reason + ")"
	}
	var parts []string
	addGroup := func(sites []string, one, several string) {
		if len(sites) == 1 {
			parts = append(parts, sites[0]+" "+one)
		} else if len(sites) > 1 {
			parts = append(parts, words.ShortList(sites)+" "+several)
		}
	}
	addGroup(t.reviewingSites, "is reviewing a new program", "are reviewing a new program")
	addGroup(t.unansweredSites, "is downloading the files", "are downloading the files")
	addGroup(t.pausedSites, "has an invalid site.yaml", "have an invalid site.yaml")
	addGroup(t.diskFullSites, "has a full disk", "have full disks")
	addGroup(t.spentSites, "has used its privacy budget", "have used their privacy budgets")
	addGroup(t.offlineSites, "is offline", "are offline")
	addGroup(t.retryingSites, "is restarting its worker"+quote("", t.retryReason),
		"are restarting their workers"+quote("first reason: ", t.retryReason))
	addGroup(t.refusingSites, "refused the run"+quote("", t.refusalReason), "refused the run"+quote("first reason: ", t.refusalReason))
	return strings.Join(parts, "; ")
}

// describeRefusals names the refusing sites, with the reason of the first.
func (t *siteTally) describeRefusals() string {
	return (&siteTally{refusingSites: t.refusingSites, refusalReason: t.refusalReason}).String()
}

// describeSiteShortfall says how many sites are ready, and which setting would start the run with
// them.
func (r *Run) describeSiteShortfall(t *siteTally) string {
	text := fmt.Sprintf("; %d of %s ready", len(t.readySites), words.Count(t.totalSites, "site"))
	if n := r.countCoveredClients(t.readySites); n > 0 &&
		r.countCoveredClients(slices.Concat(t.readySites, t.reviewingSites, t.unansweredSites)) < r.Least {
		text += fmt.Sprintf(" (submit with --set clients.minimum=%d to start with these)", n)
	}
	return text
}
