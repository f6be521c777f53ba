package coordinator

import (
	"context"

	"weir/replica"
)

// The leader plans the rounds of a prepared script, and logs each plan: see replica.ScriptPlan.

// proposePlanIfAwaited proposes the plan for which the state waits, once, and reports whether it waits for one.
func (l *leader[T]) proposePlanIfAwaited(ctx context.Context) (isAwaited bool, err error) {
	var plan *replica.ScriptPlan
	l.withLockedState(func(s *replica.State[T]) {
		isAwaited = s.AwaitsPlan()
		if !l.isPlanProposed {
			plan = s.MakePlan()
		}
	})
	if plan == nil {
		return isAwaited, nil
	}
	l.isPlanProposed = true
	return true, l.proposer.add(ctx, plan)
}

// commitInheritedPlans plans what an earlier leader has left unplanned. Until then the state lacks the
// deferred entries, such as a stop, so a term must begin with this call.
func (l *leader[T]) commitInheritedPlans() error {
	for {
		l.n.mu.Lock()
		plan, fatalErr := l.n.state.MakePlan(), l.n.fatalErr
		l.n.mu.Unlock()
		if plan == nil || fatalErr != nil {
			return fatalErr
		}
		if err := l.proposer.proposeAndWait(plan); err != nil {
			return err
		}
	}
}
