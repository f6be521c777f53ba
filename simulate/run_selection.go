package simulate

import (
	"context"
	"fmt"
	"sync"

	"weir/config"
	"weir/ledger"
	"weir/problem"
	"weir/replica"
	"weir/selection"
)

// selectionCaller calls the external selection program, which takes no virtual time.
type selectionCaller struct {
	starting sync.WaitGroup
	program  selection.Program // nil unless the run has one
	err      error
	isShared bool // the program is the trainer, which the run's caller closes
	request  selection.Request
}

// startSelectionCaller starts a separate program in the background, so that it loads while the data does.
func startSelectionCaller(ctx context.Context, cfg config.Config, on problem.Machine) *selectionCaller {
	s := new(selectionCaller)
	if cfg.Selection.UsesProgram() && len(on.Attached) == 0 && on.Functions == nil {
		s.starting.Go(func() { s.program, s.err = config.OpenSelector(ctx, cfg, on, nil) })
	}
	return s
}

// awaitProgram returns when the program is ready. The run's problem may be that program.
func (s *selectionCaller) awaitProgram(ctx context.Context, cfg config.Config, on problem.Machine, opened any) error {
	s.starting.Wait()
	if s.program == nil && s.err == nil {
		s.program, s.err = config.OpenSelector(ctx, cfg, on, opened)
		s.isShared = len(on.Attached) > 0 && any(s.program) == opened
	}
	return s.err
}

func (s *selectionCaller) close() {
	s.starting.Wait()
	if s.program != nil && !s.isShared {
		problem.Close(s.program) //nolint:errcheck // the run already has all its results
	}
	s.program = nil
}

// selectionTarget is the part of a replica.Run that takes selections.
type selectionTarget interface {
	FillSelectionRequest(q *selection.Request)
	Selected(s *replica.Selection) *ledger.Decision
}

// selectClients fills the ledger's free slots at time now. An error leaves the run unchanged.
func (s *selectionCaller) selectClients(run selectionTarget, now int64) (*ledger.Decision, error) {
	q := &s.request
	run.FillSelectionRequest(q)
	picks, state, err := s.program.Select(q)
	if err != nil {
		return nil, fmt.Errorf("selecting clients at version %d: %w", q.Version, err)
	}
	return run.Selected(&replica.Selection{Time: now, Call: q.Call, Changes: q.Changes, Picks: picks, State: state}), nil
}
