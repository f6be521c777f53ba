package replica

import (
	"cmp"
	"maps"
	"slices"

	"weir/aggregate"
	"weir/internal/finding"
	"weir/internal/words"
	"weir/ledger"
	"weir/problem"
)

// Absences records what the absence of workers has meant for a cluster's result.
type Absences struct {
	FirstMissed map[uint32]uint64 // by absent client: the first version that cannot have an update of it
	HasMissed   map[uint32]bool   // the clients that missed a version during an earlier absence
	Versions    uint64            // number of versions that were made during an absence
	First, Last uint64            // the first and the last of those versions
	Flushes     uint64            // versions from a buffer that retired or excluded clients left unfilled

	// Snapshots up to release 0.9.0 have these counts, which nothing reads.
	Evaluations, FullEvaluations, MaxEvaluators int

	HasLeftSimulation bool // a run with clients.durations no longer equals its simulation
}

// recordAbsences updates the absences for a decision.
func (s *State[T]) recordAbsences(c *ledger.Command, d *ledger.Decision) {
	a, l := &s.Journal.Absences, s.Ledger
	if !l.Started() {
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

func (a *Absences) endAbsence(client uint32, version uint64) {
	if first, isAway := a.FirstMissed[client]; isAway && first <= version {
		setEntry(&a.HasMissed, client, true)
	}
	delete(a.FirstMissed, client)
}

// checkAgreement finds the first command by which a fault takes a run with clients.durations off the path of
// its simulation. Call it before the command's assignments are recorded.
func (s *State[T]) checkAgreement(c *ledger.Command, d *ledger.Decision) {
	j := s.Journal
	if len(s.config.Clients.Durations) == 0 || j.Absences.HasLeftSimulation {
		return
	}
	var cause finding.Evidence
	switch {
	case c.Kind == ledger.Leave && s.Ledger.Started() && s.FindStanding(c.Client) == Absent:
		cause = finding.Evidence{"cause": "absence"}
	case d.Verdict.Decoded() && c.Base > s.Clients[c.Client].Base:
		cause = finding.Evidence{"cause": "repetition", "base": c.Base, "assigned": s.Clients[c.Client].Base}
	default:
		return
	}
	j.Absences.HasLeftSimulation = true
	j.raiseFinding(finding.New(finding.UnlikeSimulation, cause).Of(c.Client).With(finding.Evidence{"version": s.Ledger.Version()}))
}

// listAbsenceFindings says which versions lack some clients, and why a run has ended for lack of them.
func (j *Journal) listAbsenceFindings(l *ledger.Ledger, p *problem.Description) (all []finding.Finding) {
	a := j.Absences
	addAtSites := func(f finding.Finding, clients []uint32) {
		all = append(all, f.Of(clients...).With(finding.Evidence{"sites": words.ShortList(j.Machines.listSites(clients, nil))}))
	}
	if a.Versions > 0 {
		a.FirstMissed, a.HasMissed = maps.Clone(a.FirstMissed), maps.Clone(a.HasMissed)
		for client := range a.FirstMissed {
			a.endAbsence(client, l.Version())
		}
		evidence := finding.Evidence{"count": a.Versions, "versions": l.Version(), "first": a.First, "last": a.Last}
		addAtSites(finding.New(finding.AbsentSites, evidence), slices.Sorted(maps.Keys(a.HasMissed)))
	}
	hasScripts := p != nil && p.WantsFinalModel
	if away := j.Absences.FirstMissed; len(away) > 0 && hasScripts {
		addAtSites(finding.New(finding.AbsentScripts, nil), slices.Sorted(maps.Keys(away)))
	}
	if a.Flushes > 0 {
		all = append(all, finding.New(finding.UnfilledBuffers, finding.Evidence{"count": a.Flushes, "versions": l.Version()}))
	}
	if l.Stopped() == ledger.StoppedByClients {
		all = append(all, finding.New(finding.TooFewClients, nil))
	}
	return all
}
