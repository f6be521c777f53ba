package replica

import (
	"weir/internal/finding"
	"weir/internal/semantics"
	"weir/internal/timeline"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/record"
	"weir/vec"
)

// scriptTimeline connects a run whose script calls weir.prepare to its timeline.Planner.
type scriptTimeline[T vec.Float] struct{ run *Run[T] }

// findTimeline returns the script's timeline in steps, and whether that is known yet.
func (s scriptTimeline[T]) findTimeline() (t problem.Timeline, isKnown bool) {
	stated, batches := s.run.Problem.Timeline, s.run.Journal.Timeline.BatchesPerStep
	return stated.InSteps(batches), stated.DDP == nil && (batches > 0 || !stated.CountsBatches)
}

// isAtBoundary reports whether the scripts validate the newest version.
func (s scriptTimeline[T]) isAtBoundary() bool {
	t, _ := s.findTimeline()
	return t.IsBoundary(s.run.Ledger.SpentSteps())
}

// recordRound measures a round whose update the ledger has decoded.
func (s scriptTimeline[T]) recordRound(c *ledger.Command, report *protocol.Report) {
	r := s.run
	plan, _ := r.Journal.Plans.Find(c.Client, c.Seq)
	round := timeline.Round{
		Client: c.Client, Steps: report.Steps, Metrics: report.Metrics, IsFirst: c.Seq == 1,
		Duration: c.Time - plan.Assigned + report.Overlapped,
	}
	if !r.hasMeasuredSpeed(c.Client) {
		round.AssumedStep = max(1, r.Fleet.StepTime(c.Client))
	}
	r.Journal.Timeline.RecordRound(round)
	if r.config.Problem.IsDDP() {
		ddpTimeline[T](s).recordRound(c.Client, report.Metrics)
	}
	if other, isFound := r.Journal.Timeline.RecordFirstBatches(c.Client, report.Metrics); isFound {
		r.Journal.raiseFinding(finding.New(finding.SameBatches, finding.Evidence{"first": other, "second": c.Client}))
	}
	r.Journal.Timeline.RecordJudgedRate(c.Client, report.Metrics)
}

// FindSameBatchesFailure returns why the run of a prepared script must not continue, or "".
func (r *Run[T]) FindSameBatchesFailure() string {
	if r.config.Problem.IsPrepared() && semantics.Has(r.Ledger.Rules(), semantics.SameBatchesFail) {
		for _, f := range r.Journal.Findings {
			if f.Kind == finding.SameBatches {
				return f.String()
			}
		}
	}
	return ""
}

// recordBoundary notes a decision's version if the scripts validate it.
func (s scriptTimeline[T]) recordBoundary(d *ledger.Decision) {
	if r, c := s.run, d.Commit; c != nil && s.isAtBoundary() {
		boundary := timeline.Boundary{Version: c.Version, Position: r.Ledger.SpentSteps(), Time: c.Time}
		r.Journal.Timeline.RecordBoundary(boundary, r.hasMeasuredSpeed(c.Updates[0].Client) && !r.config.Problem.IsAsynchronous())
	}
}

// makePlan returns the plan of rounds that the ledger has just assigned. It changes nothing.
func (s scriptTimeline[T]) makePlan(assigned []ledger.Assignment) *ScriptPlan {
	r, planner, position := s.run, s.run.Journal.Timeline, s.run.Ledger.SpentSteps()
	t, isKnown := s.findTimeline()
	request := timeline.Request{
		Timeline: t, Position: position, End: r.Ledger.PlannedPosition(), Now: r.Ledger.Standing(assigned[0].Client).Assigned,
		MaxSteps: r.config.Local.StepsBySpeed, StepFactor: r.config.Problem.StepFactor(),
		MeasuresGain: r.config.MeasuresGain(), RaisesRate: r.config.RaisesRate() && !t.HasFixedRate, Agreement: r.Ledger.Agreement(),
		Overlaps: r.config.Local.HasAutoOverlap() && r.Problem.CanOverlap && !planner.HasSwung,
	}
	if t.DDP != nil {
		return ddpTimeline[T](s).makePlan(request, assigned)
	}
	for _, a := range assigned {
		request.Clients = append(request.Clients, a.Client)
	}
	end, steps := planner.Plan(request)
	overlap := planner.PlanOverlap(request, end, steps)
	plan := &ScriptPlan{
		Budget: problem.BudgetPosition{Spent: position, Span: end - position}, Forecast: planner.Forecast, Speed: planner.Speed,
	}
	plan.Budget.JudgedRate, plan.Budget.JudgedPosition = planner.JudgedRate.Rate, uint64(planner.JudgedRate.Position)
	if isKnown {
		plan.Budget.Length = t.Steps
		if r.Problem.Timeline.CountsBatches {
			plan.Budget.Epoch = t.Epoch
		}
	}
	if request.RaisesRate {
		plan.Budget.RateFactor = r.Ledger.PlannedRateFactor() // a machine that joins an open round gets the factor of the others
		if request.End == position {
			plan.Budget.RateFactor = request.FindRateFactor(steps)
		}
	}
	early := s.countEarlySteps(request)
	for i, a := range assigned {
		steps[i] = min(request.MaxSteps, early[i]+steps[i]-overlap[i]) // from here on, they are those of the update
		plan.Rounds = append(plan.Rounds, PlannedRound{a.Client, a.Seq, steps[i], early[i], overlap[i]})
	}
	if r.config.Problem.IsAsynchronous() {
		plan.Window = s.planWindow(request, end, steps, early)
	}
	return plan
}

// applyPlan gives the rounds that a decision has assigned their steps, and takes back those without any.
func (s scriptTimeline[T]) applyPlan(plan *ScriptPlan, d *ledger.Decision) {
	r, budget := s.run, plan.Budget
	r.Journal.Timeline.Forecast, r.Journal.Timeline.Speed = plan.Forecast, plan.Speed
	if plan.OuterRateFactor != 0 && r.config.MeasuresGain() {
		r.Ledger.PlanRateFactor(plan.OuterRateFactor)
	} else if r.config.RaisesRate() && budget.RateFactor != 0 {
		r.Ledger.PlanRateFactor(budget.RateFactor)
	}
	r.Ledger.PlanVersion(budget.Spent+budget.Span, budget.Length)
	if r.config.Problem.IsAsynchronous() {
		r.Ledger.PlanWindow(plan.Window)
	}
	plans, now := &r.Journal.Plans, r.Ledger.Standing(d.Assign[0].Client).Assigned
	*plans = append(*plans, make([]RoundPlan, max(0, r.Ledger.Clients()-len(*plans)))...)
	for _, round := range plan.Rounds {
		if round.Steps == 0 {
			r.Ledger.Withdraw(d, round.Client)
			continue
		}
		budget.Pace, budget.IsTainted = float64(budget.Span)/float64(round.Steps), r.Ledger.IsTainted(round.Client)
		(*plans)[round.Client] = RoundPlan{
			Seq: round.Seq, Base: r.Ledger.Version(), Steps: round.Steps, Budget: budget, Assigned: now,
			EarlySteps: round.EarlySteps, Overlap: round.Overlap,
		}
	}
}

// countEarlySteps returns the steps that each client has taken after its last update. A script drops them at a boundary,
// and after a harmful round.
func (s scriptTimeline[T]) countEarlySteps(request timeline.Request) []int {
	early := make([]int, len(request.Clients))
	for i, client := range request.Clients {
		last, isFound := s.run.Journal.Plans.Find(client, s.run.Ledger.Standing(client).Seq-1)
		isKept := isFound && !s.run.Ledger.IsTainted(client)
		if isKept && last.Budget.Spent < request.Position && request.Position < request.Timeline.FindBoundary(last.Budget.Spent) {
			early[i] = last.Overlap
		}
	}
	return early
}

// planWindow returns the window of a round. Every script must validate a boundary, so that round waits for all of them. So does
// a round that has been planned before, since the request has only some of its machines.
func (s scriptTimeline[T]) planWindow(request timeline.Request, end uint64, steps, early []int) (w ledger.ScriptWindow) {
	if w.AwaitsStragglers = request.Timeline.IsBoundary(end); !w.AwaitsStragglers && request.End == request.Position {
		w.QuorumSteps, w.Grace = s.run.Journal.Timeline.PlanWindow(request.Clients, steps, early)
	}
	return w
}

// checkSkippedValidation finds a boundary before an evaluated version that will get no metrics. Asynchronous rounds go on
// during a validation, and a new leader has only the newest model.
func (s scriptTimeline[T]) checkSkippedValidation(version uint64) (none finding.Finding) {
	if !s.run.config.Problem.IsAsynchronous() {
		return none
	}
	for _, open := range s.run.Journal.Open {
		if open.Awaits && open.Row.Version > 0 && open.Row.Version < version {
			return finding.New(finding.UnrecordedValidation, finding.Evidence{"version": open.Row.Version})
		}
	}
	return none
}

// checkCost finds, once, that the rounds cost more than the machines can gain.
func (s scriptTimeline[T]) checkCost() (none finding.Finding) {
	j := s.run.Journal
	training, cost, isCostly := j.Timeline.Forecast.FindCostlyRound()
	if !isCostly || j.Transfers.HasWarned {
		return none
	}
	j.Transfers.HasWarned = true
	return finding.New(finding.CostlyTransfers, finding.Evidence{"transfer_seconds": cost, "training_seconds": training, "remedy": "model"})
}

// estimateGain returns nil unless the run measures its gain, and has had some rounds on several machines.
func (s scriptTimeline[T]) estimateGain() *record.GainEstimate {
	present, doubled := s.run.Journal.Timeline.Forecast.EstimateSpeedUp()
	if !s.run.config.MeasuresGain() || present == 0 {
		return nil
	}
	return &record.GainEstimate{SpeedUp: present, DoubledSpeedUp: doubled}
}

// findOutlook returns nil unless the run has a timeline whose length is known.
func (s scriptTimeline[T]) findOutlook() *Outlook {
	if s.run.Problem == nil || s.run.Problem.Timeline == nil || !s.run.config.Problem.IsPrepared() {
		return nil
	}
	t, isKnown := s.findTimeline()
	if !isKnown {
		return nil
	}
	position := s.run.Ledger.SpentSteps()
	return &Outlook{
		EpochSteps: t.Epoch, RoundEnd: s.run.Ledger.PlannedPosition(), Validations: timeline.CountBoundaries(t, position),
		IsAtBoundary: t.IsBoundary(position), StepSeconds: s.run.Journal.Timeline.Speed.FindStepSeconds(),
	}
}

// FindPosition returns where a version that is to be evaluated stands on the script's timeline, or 0 without one.
func (r *Run[T]) FindPosition(version uint64) uint64 {
	if version == r.Ledger.Version() && r.config.Problem.IsPrepared() {
		return r.Ledger.SpentSteps()
	}
	position, _ := r.Journal.Timeline.FindPosition(version)
	return position
}
