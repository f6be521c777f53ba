package replica

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"weir/aggregate"
	"weir/internal/semantics"
	"weir/ledger"
)

// Absences records what the absence of workers has meant for a cluster's result.
type Absences struct {
	FirstMissed map[uint32]uint64 // by absent client: the first version that cannot have an update of it
	HasMissed   map[uint32]bool   // the clients that missed a version during an earlier absence
	Versions    uint64            // number of versions that were made during an absence
	First, Last uint64            // the first and the last of those versions
	Flushes     uint64            // versions from a buffer that retired or excluded clients left unfilled

	// Evaluations by the clients of a run without own data. A full one has MaxEvaluators clients.
	Evaluations, FullEvaluations, MaxEvaluators int

	HasLeftSimulation bool // a run with clients.durations no longer equals its simulation
}

// recordAbsences updates the absences for a decision.
func (s *State[T]) recordAbsences(c *ledger.Command, d *ledger.Decision) {
	a, l := &s.Journal.Absences, s.Ledger
	if !semantics.Has(l.Rules(), semantics.LoggedStandings) || !l.Started() {
		return
	}
	isInCommit := func(u ledger.Update) bool { return u.Client == c.Client }
	// A client that returns during a synchronous round has missed that round too.
	awaitsNextRound := aggregate.Rounds(s.config.Aggregate.Policy) && s.config.InFlight() >= s.CountClients()
	switch _, isAway := a.FirstMissed[c.Client]; {
	case c.Kind == ledger.Leave && s.FindStanding(c.Client) == Absent && !isAway:
		first := l.Version() + 1
		if l.Standing(c.Client).Waiting {
			first++
		} else if d.Commit != nil && !slices.ContainsFunc(d.Commit.Updates, isInCommit) {
			first--
		}
		setEntry(&a.FirstMissed, c.Client, first)
	case c.Kind == ledger.Register && !awaitsNextRound, c.Kind == ledger.Leave && s.FindStanding(c.Client) != Absent:
		a.endAbsence(c.Client, l.Version())
	}
	for _, first := range a.FirstMissed {
		if d.Commit == nil {
			break
		}
		if v := d.Commit.Version; first <= v {
			a.Versions, a.First, a.Last = a.Versions+1, cmp.Or(a.First, v), v
			break
		}
	}
	for _, round := range d.Assign {
		a.endAbsence(round.Client, l.Version())
	}
}

func (a *Absences) countEvaluation(clients int) {
	if clients > a.MaxEvaluators {
		a.MaxEvaluators, a.FullEvaluations = clients, 0
	}
	if a.Evaluations++; clients == a.MaxEvaluators {
		a.FullEvaluations++
	}
}

func (a *Absences) endAbsence(client uint32, version uint64) {
	if first, isAway := a.FirstMissed[client]; isAway && first <= version {
		setEntry(&a.HasMissed, client, true)
	}
	delete(a.FirstMissed, client)
}

// warnIfSimulationDiffers warns of the first command by which a fault takes a run with clients.durations off
// the path of its simulation. Call it before the command's assignments are recorded.
func (s *State[T]) warnIfSimulationDiffers(c *ledger.Command, d *ledger.Decision) (warning string) {
	j := s.Journal
	if len(s.config.Clients.Durations) == 0 || j.Absences.HasLeftSimulation || !semantics.Has(s.Ledger.Rules(), semantics.LoggedStandings) {
		return ""
	}
	switch {
	case c.Kind == ledger.Leave && s.Ledger.Started() && s.FindStanding(c.Client) == Absent:
		warning = fmt.Sprintf("the worker of client %d was away for too long", c.Client)
	case d.Verdict.Decoded() && c.Base > s.Clients[c.Client].Base:
		warning = fmt.Sprintf("client %d repeated an interrupted round from version %d, not from %d", c.Client, c.Base, s.Clients[c.Client].Base)
	default:
		return ""
	}
	warning = fmt.Sprintf("this run differs from its simulation from version %d on: %s", s.Ledger.Version(), warning)
	j.Absences.HasLeftSimulation, j.Warnings = true, append(j.Warnings, warning)
	return warning
}

// listAbsenceWarnings says which versions lack some clients, and why a run has ended for lack of them.
func (r *Run[T]) listAbsenceWarnings() (warnings []string) {
	a := r.Journal.Absences
	if a.Versions > 0 {
		a.FirstMissed, a.HasMissed = maps.Clone(a.FirstMissed), maps.Clone(a.HasMissed)
		for client := range a.FirstMissed {
			a.endAbsence(client, r.Ledger.Version())
		}
		clients := slices.Sorted(maps.Keys(a.HasMissed))
		warnings = append(warnings, fmt.Sprintf("%d of %d versions, from version %d to %d, were made without some sites; absent: %s",
			a.Versions, r.Ledger.Version(), a.First, a.Last, formatClientsAtSites(clients, r.listSites(clients, nil))))
	}
	if away := slices.Sorted(maps.Keys(r.Journal.Absences.FirstMissed)); len(away) > 0 && r.Problem != nil && r.Problem.WantsFinalModel &&
		semantics.Has(r.Ledger.Rules(), semantics.AbsentScriptsAreNamed) {
		warnings = append(warnings, "a script that was absent at the end may have saved its own weights in place of the final model: "+
			formatClientsAtSites(away, r.listSites(away, nil)))
	}
	partial := r.Journal.Coverage.Counted
	if r.Journal.Coverage.Partial == 0 { // otherwise those have a warning of their own
		partial = max(partial, a.Evaluations-a.FullEvaluations)
	}
	if partial > 0 {
		warnings = append(warnings, fmt.Sprintf("%d of %d evaluations lack some clients, so the best and final metrics may not hold "+
			"for all data; clients.csv lists the clients of each", partial, max(a.Evaluations, r.Journal.Coverage.Total)))
	}
	if a.Flushes > 0 {
		warnings = append(warnings, fmt.Sprintf("%d of %d versions have fewer updates than aggregate.size, because clients were retired or excluded",
			a.Flushes, r.Ledger.Version()))
	}
	if r.Ledger.Stopped() == ledger.StoppedByClients {
		warnings = append(warnings, "the run ended early: too few clients are left for aggregate.size and aggregate.separation")
	}
	return warnings
}
