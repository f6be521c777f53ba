package coordinator

import (
	"fmt"
	"slices"
	"strings"

	"weir/record"
	"weir/report"
)

// The oracle for statements: the plan has a cause for each incident that the record names. applyRemedy
// checks the waits, and awaitAlarm that a lasting fault is named in time.

// hasFault reports whether the name of any fault contains one of the words.
func (p *swarmPlan) hasFault(words ...string) bool {
	return slices.ContainsFunc(p.Faults, func(f swarmFault) bool {
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(f.Kind, word) })
	})
}

// hasFaultAt reports whether a trainer's fault of one of the kinds has struck a worker.
func (p *swarmPlan) hasFaultAt(site string, kinds ...string) bool {
	return slices.ContainsFunc(p.Faults, func(f swarmFault) bool {
		return slices.Contains(kinds, f.Kind) && siteName(uint32(f.Target/2)) == site
	})
}

// explainsIncident reports whether the plan has the cause that an event names. An unknown alarm has none.
func (s *swarmLab) explainsIncident(e record.Event, summary *record.Summary) bool {
	p := &s.plan
	w, _ := s.cfg.Problem.Config.(wards)
	// The checks of waits and exclusions restart the leader, and a remedy may restart a worker.
	hasRestarted := s.resumes.Load() || s.hasSeenExclusion || strings.Contains(fmt.Sprint(s.outcomes), "wait for")
	harmsNodes := hasRestarted || p.hasFault("node", "leader", "everything", "restart")
	harmsLinks := harmsNodes || p.Lossy || p.hasFault("cut", "freeze", "slow")
	dropsHeartbeats := p.Lossy || p.hasFault("slow queues")
	hasErrors := p.Typo == "train" || p.hasFault("fail trainers")
	for phrase, isExplained := range map[string]bool{
		record.LeaderElected:       harmsNodes,
		record.NodeLost:            harmsNodes,
		record.WorkerLost:          p.harmsWorkers() || dropsHeartbeats,
		"elections within":         harmsNodes,
		"behind, so the loss":      harmsNodes,
		"cannot write to its disk": p.hasFaultAt(e.Machine, "break disk"),
		"has been training for":    p.hasFaultAt(e.Machine, "hang trainer", "freeze worker") || p.Hang == "train",
		"waiting for the model":    harmsLinks,
		"has not delivered":        harmsLinks || p.harmsWorkers() || p.hasFaultAt(e.Machine, "break disk"),
		"retrying after errors":    hasErrors,
		"failed in round":          hasErrors || w.Diverged || w.Broken > 0 || summary.StoppedBy == "diverged",
		"refused as too large":     summary.Updates.Refused > 0,
		"too late to count":        summary.Updates.Late+summary.Updates.Cancelled > 0,
		"transfers take":           p.slowsLinks(),
		"slower since version":     p.hasFault("slow disks", "slow processes"),
		"was not selected":         s.cfg.InFlight() < s.cfg.Clients.Capacity() || s.cfg.Selection.UsesProgram(),
		"accuracy fell":            p.Sets[0] == logisticProblem,
	} {
		if isExplained && strings.Contains(e.Describe(), phrase) {
			return true
		}
	}
	return false
}

// checkStatements checks the record's incidents, and that a short error has cost no client its place.
func (s *swarmLab) checkStatements(r *record.Loaded) error {
	for _, e := range report.SelectIncidents(r.Summary.Events) {
		if !s.explainsIncident(e, &r.Summary) {
			return fmt.Errorf("statements: no fault explains %q after %v s", e.Describe(), e.Time)
		}
	}
	w, isWards := s.cfg.Problem.Config.(wards)
	for _, lost := range r.Summary.LostRounds {
		if lost.Reason == "excluded" && isWards && !w.Diverged && w.Broken == 0 && s.plan.Typo != "train" && s.plan.hasFault("fail trainers") {
			return fmt.Errorf("statements: a short error has excluded client %d", lost.Client)
		}
	}
	return nil
}
