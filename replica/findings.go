package replica

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"weir/config"
	"weir/internal/diagnose"
	"weir/internal/finding"
	"weir/ledger"
	"weir/problem"
	"weir/record"
)

// Watch remembers which findings a run has made that its remaining time may be wasted. Snapshots up to
// release 0.7.0 have these flags, and no findings.
type Watch struct{ HasFallen, HasRareReporter bool }

// raiseFinding records a finding unless it is the zero one or is known, and reports whether it exists.
func (j *Journal) raiseFinding(f finding.Finding) (exists bool) {
	if f.Kind == "" {
		return false
	}
	if f = f.WithText(); slices.Contains(j.Warnings, f.Text) { // perhaps from a snapshot up to release 0.7.0
		return true
	}
	if added, isNew := j.Findings.Add(f); isNew {
		j.newFindings = append(j.newFindings, added)
		if added.Kind == f.Kind {
			j.Warnings = append(j.Warnings, f.Text)
		}
	}
	return true
}

// TakeNewFindings returns the run's own findings since the last call.
func (j *Journal) TakeNewFindings() (findings []finding.Finding) {
	findings, j.newFindings = j.newFindings, nil
	return findings
}

// ListFindings returns the findings so far that concern the result. The description p may be nil.
func (j *Journal) ListFindings(p *problem.Description) []finding.Finding {
	all := append(record.ListUntypedWarnings(j.Warnings, j.Findings), j.Findings...)
	if p != nil {
		all = append(all, record.ListUntypedWarnings(p.Warnings, nil)...)
	}
	return append(all, j.Relayed...)
}

// finalCheck makes the findings that need the end of a run. It only reads the run.
type finalCheck struct {
	config  *config.Config
	ledger  *ledger.Ledger
	journal *Journal
	problem *problem.Description // nil before the log has one
	summary *record.Summary
}

func (c finalCheck) listFindings() []finding.Finding {
	j, s := c.journal, c.summary
	clients := diagnose.Participation{Config: c.config, Ledger: c.ledger, Committed: c.ledger.Participation(nil)}
	_, clients.Shares = c.ledger.Shares()
	clients.TooLarge, clients.Late = j.TooLarge, j.Late

	all := append(clients.ListDroppedUpdates(), j.checkFailedRounds(clients.Committed))
	if c.problem != nil && j.Latest != nil {
		all = append(all, diagnose.CheckDeclaredMetrics(c.config, c.problem, s))
	}
	all = append(all, j.Coverage.checkPartial())
	if c.config.Checkpoint.Best != "" || c.config.Problem.IsPrepared() { // otherwise nobody has asked for a best model
		all = append(all, j.Membership.checkEarlierBests())
	}
	if c.config.HasOwnTables() {
		all = append(all, diagnose.CheckWithheldCounts(j.Coverage.Latest), diagnose.CheckMergedScores(j.latestClassification()))
	}
	if s.Error == "" && config.IsStopCondition(s.StoppedBy) {
		all = append(all, clients.CheckMissingClients(func(id uint32) bool { return j.Failed[id].Rounds > 0 }))
	}
	if s.Error == "" && len(j.Latest) > 0 && j.AtFinish.lacksFinalMetrics() {
		all = append(all, finding.New(finding.UnevaluatedModel, finding.Evidence{"version": s.Versions}))
	}
	if s.Error == "" && j.Coverage.Partial == 0 { // an error or a missing site is more informative than these
		all = append(all, c.checkLearning()...)
	}
	if c.problem != nil && c.problem.OpenMetrics {
		all = append(all, diagnose.CheckNamedMetrics(c.config, s))
	}
	all = append(all, clients.CheckUnusedRounds(), diagnose.CheckDownloadLag(c.config, s))
	return finding.Select(append(all, j.listAbsenceFindings(c.ledger, c.problem)...)...)
}

// checkLearning returns the findings that the model has not learnt.
func (c finalCheck) checkLearning() []finding.Finding {
	s := c.summary
	curves := diagnose.Curves{Config: c.config, Summary: s, Series: c.journal.Metrics, HasFallen: c.journal.Watch.HasFallen}
	all := []finding.Finding{curves.CheckLearning(), curves.CheckOverstep(c.ledger.SparseStepScale())}
	if s.Classification != nil && s.Versions > 0 {
		all = append(all, diagnose.CheckSolePrediction(s.Classification))
	}
	return all
}

// checkFailedRounds names the client with the most failed rounds and its last error, and then the others.
func (j *Journal) checkFailedRounds(committed []uint64) (none finding.Finding) {
	if len(j.Failed) == 0 {
		return none
	}
	ids := slices.SortedFunc(maps.Keys(j.Failed), func(a, b uint32) int {
		return cmp.Or(cmp.Compare(j.Failed[b].Rounds, j.Failed[a].Rounds), cmp.Compare(a, b))
	})
	worst, others := j.Failed[ids[0]], finding.ListNumbers(ids[1:min(len(ids), finding.MaxListedClients)], len(ids)-1)
	evidence := finding.Evidence{"rounds": worst.Rounds, "committed": committed[ids[0]], "others": others}
	return finding.New(finding.FailedRounds, evidence).Of(ids...).Quoting(worst.Why)
}

// nameVersion returns a version as the subject of a finding that may recur.
func nameVersion(version uint64) string { return fmt.Sprint("version ", version) }
