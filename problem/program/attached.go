package program

import (
	"context"

	"weir/problem"
	"weir/selection"
	"weir/trainer"
	"weir/vec"
)

// attachedFunctions is the connection to a program that serves functions.
type attachedFunctions[T vec.Float] interface {
	problem.Combiner[T]
	selection.Program
}

// openAttachedFunctions connects to r.Functions, or returns the connection that the other function has opened.
func openAttachedFunctions[T vec.Float](ctx context.Context, r *problem.Run, p Described) (attachedFunctions[T], error) {
	f := r.Functions
	if opened, isOpen := f.Opened.(attachedFunctions[T]); isOpen {
		return opened, nil
	}
	run := buildTrainerRunInfo(r)
	run.OnlySelects, run.Model = !f.Combines, trainer.ModelOf[T](p.Describe())
	attached := &trainer.AttachedProgram{Socket: uintptr(f.Socket), Memory: uintptr(f.Memory)}
	pool, err := trainer.Open[T](ctx, trainer.Config{Attached: attached, Warn: r.Warn, ShowSteps: r.ShowSteps}, run)
	if err != nil {
		return nil, err
	}
	f.Opened = pool
	return pool, nil
}
