package service

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"weir/internal/words"
)

// tally has the sites of a run by what they say.
type tally struct {
	ready, reviewing, silent, away []string
	refusing, paused               []string
	retrying                       []string // those of ready whose worker has failed, and is started again
	why, retryReason               string   // of the first that refuses, and of the first that retries
	of                             int
}

func (p *planner) tally(r *Run) (t tally) {
	t.of = len(r.Seats)
	for _, s := range r.Seats {
		h := p.Heard[s.Site]
		a := h.Answers[r.Number]
		switch {
		case !p.members[s.Site]:
			a = Answer{Say: No, Why: "it has left the service"}
		case p.Away(s.Site):
			t.away = append(t.away, s.Site)
			continue
		case a.Say == Ready && r.Build != "" && !slices.Contains(h.Builds, r.Build):
			a = Answer{Say: No, Why: "it lacks the run's build, " + r.Build}
		}
		switch a.Say {
		case Ready:
			t.ready = append(t.ready, s.Site)
			if a.Why != "" && s.Key != "" {
				t.retrying, t.retryReason = append(t.retrying, s.Site), cmp.Or(t.retryReason, a.Why)
			}
		case Paused:
			t.paused = append(t.paused, s.Site)
		case Reviewing:
			t.reviewing = append(t.reviewing, s.Site)
		case No:
			t.refusing, t.why = append(t.refusing, s.Site), cmp.Or(t.why, a.Why)
		default:
			t.silent = append(t.silent, s.Site)
		}
	}
	return t
}

// String names the sites that are not ready.
func (t *tally) String() string {
	var parts []string
	say := func(sites []string, one, several string) {
		if len(sites) == 1 {
			parts = append(parts, sites[0]+" "+one)
		} else if len(sites) > 1 {
			parts = append(parts, words.Some(sites)+" "+several)
		}
	}
	say(t.reviewing, "reviews a new program", "review a new program")
	say(t.silent, "fetches the files", "fetch the files")
	say(t.paused, "has an invalid site.yaml", "have an invalid site.yaml")
	say(t.away, "is away", "are away")
	say(t.retrying, "restarts its worker ("+t.retryReason+")", "restart their workers (the first: "+t.retryReason+")")
	say(t.refusing, "says no ("+t.why+")", "say no (the first: "+t.why+")")
	return strings.Join(parts, "; ")
}

// describeRefusals names the sites that say no, with the reason of the first.
func (t *tally) describeRefusals() string { return (&tally{refusing: t.refusing, why: t.why}).String() }

// lacks says how many sites are ready, and what would let the run begin with them.
func (r *Run) lacks(t *tally) string {
	text := fmt.Sprintf("; %d of %s ready", len(t.ready), words.Count(t.of, "site"))
	if n := r.covered(t.ready); n > 0 && r.covered(slices.Concat(t.ready, t.reviewing, t.silent)) < r.Least {
		text += fmt.Sprintf(" (submit with --set clients.minimum=%d to begin with these)", n)
	}
	return text
}
