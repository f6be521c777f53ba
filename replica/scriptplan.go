package replica

import (
	"fmt"
	"slices"

	"weir/internal/semantics"
	"weir/internal/timeline"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
)

// On a cluster, only the leader runs the planner of a prepared script. So a stored log replays whatever
// the planner does in a later release.
//
// A decision that assigns rounds makes the state wait for their ScriptPlan. Meanwhile it defers all other
// entries, and hides the rounds from the workers. A cluster thus passes through the same states as a
// simulation, which plans at once.

// ScriptPlan is a log entry with the plan of the rounds that the ledger has just assigned.
type ScriptPlan struct {
	Budget problem.BudgetPosition // without Pace, which follows from each round's steps
	Window ledger.ScriptWindow    `json:",omitzero"`
	Rounds []PlannedRound         // in the order of their assignment
	// OuterRateFactor replaces Budget.RateFactor for outer.Gain, with problem.ddp.
	OuterRateFactor float64 `json:",omitzero"`

	// What the planner expects of the run. Only the status and the summary read it.
	Forecast timeline.Forecast `json:",omitzero"`
	Speed    timeline.Speed    `json:",omitzero"`
}

// PlannedRound is one client's part of a ScriptPlan; see RoundPlan.
type PlannedRound struct {
	Client     uint32
	Seq        uint64
	Steps      int // 0 takes the round back, since the client still validates
	EarlySteps int `json:",omitzero"`
	Overlap    int `json:",omitzero"`
}

// Append implements Entry.
func (p *ScriptPlan) Append(dst []byte) []byte {
	return append(append(dst, byte(PlanEntry)), protocol.Encode(p)...)
}

// isFor reports whether p plans exactly the assigned rounds. A client that keeps its round never gets its
// number again, so no plan fits two decisions.
func (p *ScriptPlan) isFor(assigned []ledger.Assignment) bool {
	return slices.EqualFunc(p.Rounds, assigned, func(r PlannedRound, a ledger.Assignment) bool {
		return r.Client == a.Client && r.Seq == a.Seq
	})
}

// LogsPlans reports whether the run's rounds need a ScriptPlan.
func (s *State[T]) LogsPlans() bool {
	return s.config.Problem.IsPrepared() && s.Problem != nil && semantics.Has(s.Ledger.Rules(), semantics.LoggedPlans)
}

// AwaitsPlan reports whether the leader must propose the result of MakePlan.
func (s *State[T]) AwaitsPlan() bool { return len(s.unplannedRounds) > 0 }

// MakePlan returns the entry for which the state waits, or nil if it waits for none.
func (s *State[T]) MakePlan() *ScriptPlan {
	if !s.AwaitsPlan() {
		return nil
	}
	return scriptTimeline[T]{s.Run}.makePlan(s.unplannedRounds)
}

// planOrAwait plans the rounds of a decision, or takes them out of it until the log has their plan.
func (s *State[T]) planOrAwait(d *ledger.Decision) {
	if !s.LogsPlans() {
		s.PlanRounds(d)
		return
	}
	scriptTimeline[T]{s.Run}.recordBoundary(d)
	s.unplannedRounds, d.Assign = slices.Clone(d.Assign), d.Assign[:0]
}

func (s *State[T]) isUnplanned(client uint32) bool {
	return slices.ContainsFunc(s.unplannedRounds, func(a ledger.Assignment) bool { return a.Client == client })
}

// applyScriptPlan applies a ScriptPlan, and then the deferred entries. It ignores the repetition of a
// plan, which a change of the leader can cause.
func (s *State[T]) applyScriptPlan(b []byte, onEffect func(*Effect) error) error {
	var plan ScriptPlan
	if err := protocol.Decode(b, &plan); err != nil {
		return err
	}
	if !slices.ContainsFunc(plan.Rounds, func(r PlannedRound) bool { return r.Steps > 0 }) {
		return fmt.Errorf("%w: a plan gives no client a step", ErrEntry)
	}
	s.newestEntryEffect = Effect{Kind: PlanEntry}
	if !plan.isFor(s.unplannedRounds) {
		return onEffect(&s.newestEntryEffect)
	}
	d := &ledger.Decision{Assign: s.unplannedRounds}
	s.unplannedRounds = nil
	scriptTimeline[T]{s.Run}.applyPlan(&plan, d)
	s.newestEntryEffect.Command, s.newestEntryEffect.Decision = ledger.Command{Time: s.Time}, d
	if err := onEffect(&s.newestEntryEffect); err != nil {
		return err
	}
	return s.applyDeferredEntries(onEffect)
}
