package program

import (
	"context"

	"weir/problem"
	"weir/selection"
	"weir/trainer"
)

// OpenSelector starts the program that selects a run's clients. If c has no command, the trainer selects:
// in its existing process, opened, if it started weir, and otherwise in a new process.
func OpenSelector(
	ctx context.Context, c selection.ByProgram, problemConfig problem.Config, r *problem.Run, opened any,
) (selection.Program, error) {
	if p, isOpen := opened.(Described); isOpen && r.Functions != nil && r.Functions.Selects {
		if problemConfig.Float64() {
			return openAttachedFunctions[float64](ctx, r, p)
		}
		return openAttachedFunctions[float32](ctx, r, p)
	}
	if len(c.Command) == 0 {
		if own, ok := opened.(selection.Program); ok && len(r.Attached) > 0 {
			return own, nil
		}
		if own, ok := problemConfig.(Config); ok {
			c.Command, c.Folder = own.Command, own.Folder
		}
	}
	if len(c.Command) == 0 || c.Command[0] == "" {
		return nil, problem.Fault("selection.command", "must be the command of the selection program, such as [python, choose.py]")
	}
	run := buildTrainerRunInfo(r)
	run.OnlySelects, run.Model = true, trainer.ModelOf[float64](&problem.Description{Dim: 1})
	pool, err := openRuleProgram[float64](ctx, ruleProgram{"selection.command", "select", c.Command, c.Folder, c.Timeout}, r, run)
	if err != nil {
		return nil, err // avoid returning a nil pool in a non-nil interface
	}
	return pool, nil
}
