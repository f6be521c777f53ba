package replica

import (
	"fmt"

	"weir/internal/timeline"
	"weir/ledger"
	"weir/problem"
	"weir/record"
	"weir/vec"
)

// ddpTimeline is the part of scriptTimeline for a script with problem.ddp.
type ddpTimeline[T vec.Float] struct{ run *Run[T] }

// recordRound notes how far a machine has come. The first update of a round arrives before its commit, and all have the same news.
func (d ddpTimeline[T]) recordRound(client uint32, metrics problem.Metrics) {
	r := d.run
	r.Journal.Timeline.RecordPosition(client, metrics)
	r.Ledger.PlanVersion(r.Journal.Timeline.Clients[client].Reported.Position, 0)
	if jump, _ := metrics.Get(problem.JumpMetric); jump > 0 {
		r.Ledger.ExpectJump()
	}
}

// makePlan gives all assigned rounds the same steps.
func (d ddpTimeline[T]) makePlan(request timeline.Request, assigned []ledger.Assignment) *ScriptPlan {
	r, planner := d.run, &d.run.Journal.Timeline
	var present []uint32
	for id := range uint32(r.Ledger.Clients()) {
		if r.Ledger.Standing(id).Present {
			present = append(present, id)
		}
	}
	request.Clients = present
	lockstep := planner.PlanLockstep(request, r.Problem.Timeline.DDP.IsAdaptive)
	budget := problem.BudgetPosition{Spent: request.Position, RateFactor: lockstep.RateFactor, Clock: planner.FindClock(present)}
	plan := &ScriptPlan{Budget: budget, OuterRateFactor: lockstep.OuterRateFactor}
	for _, a := range assigned {
		last, _ := r.Journal.Plans.Find(a.Client, a.Seq-1)
		early := min(last.Overlap, lockstep.Steps)
		plan.Rounds = append(plan.Rounds, PlannedRound{a.Client, a.Seq, lockstep.Steps, early, lockstep.Overlap})
	}
	return plan
}

// findFailure returns the stop reason of a job that lacks a machine, or "". The others would train without its share of the data.
func (d ddpTimeline[T]) findFailure(held []uint32) string {
	const consequence = "which ends a job with problem.ddp"
	if len(held) > 0 {
		return Failure(fmt.Sprintf("client %d is lost, %s", held[0], consequence))
	}
	for id := range uint32(d.run.Ledger.Clients()) {
		switch d.run.FindStanding(id) {
		case Absent, Retired:
			return Failure(fmt.Sprintf("client %d is lost, %s", id, consequence))
		case Excluded:
			return Failure(fmt.Sprintf("the updates of client %d are harmful again and again, %s: lower the script's learning rate",
				id, consequence))
		}
	}
	return ""
}

// addToSummary gives a summary the script's choice, and the figures of the machine that has spent the most time in collectives.
func (d ddpTimeline[T]) addToSummary(s *record.Summary) {
	if p := d.run.Problem; p == nil || p.Timeline == nil || p.Timeline.DDP == nil {
		return
	}
	s.DDP = &record.DDP{DDP: *d.run.Problem.Timeline.DDP}
	for _, c := range d.run.Journal.Timeline.Clients {
		if s.Steps = max(s.Steps, c.Reported.Position); c.Reported.CollectiveSeconds > s.DDP.CollectiveSeconds {
			s.DDP.Collectives, s.DDP.CollectiveSeconds = c.Reported.Collectives, c.Reported.CollectiveSeconds
		}
	}
}
