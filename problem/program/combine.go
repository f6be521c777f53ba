package program

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"weir/aggregate"
	"weir/internal/semantics"
	"weir/problem"
	"weir/trainer"
	"weir/vec"
)

// Described is a problem, or its description.
type Described interface{ Describe() *problem.Description }

// OpenCombiner starts the program that aggregates the updates of a run of p. If c has no command,
// the trainer aggregates: in its existing processes if it started weir, otherwise in a new process.
func OpenCombiner[T vec.Float](
	ctx context.Context, c aggregate.ByProgram, problemConfig problem.Config, r *problem.Run, p Described,
) (problem.Combiner[T], error) {
	run := buildTrainerRunInfo(r)
	if len(c.Command) == 0 {
		if own, ok := p.(problem.Combiner[T]); ok && len(r.Attached) > 0 {
			return own, nil
		}
		if own, ok := problemConfig.(Config); ok {
			c.Command, c.Folder = own.Command, own.Folder
			if semantics.Has(r.Rules.Number(), semantics.ArgsForAggregation) {
				run.Args = preserveFloats(own.Args)
			}
		}
	}
	if len(c.Command) == 0 || c.Command[0] == "" {
		return nil, problem.Fault("aggregate.command", "must be the command of the aggregation program, such as [python, median.py]")
	}
	run.Model = trainer.ModelOf[T](p.Describe())
	trainerConfig := trainer.Config{
		Command: c.Command, Dir: string(c.Folder), Processes: 1, Threads: 1, Retries: 1,
		Timeout: time.Duration(c.Timeout), Print: r.Print, Warn: r.Warn, Env: append(trainerEnv(), r.Env...),
	}
	if r.Logs != "" {
		trainerConfig.Logs = filepath.Join(r.Logs, "combine")
	}
	pool, err := trainer.Open[T](ctx, trainerConfig, run)
	if err != nil {
		return nil, fmt.Errorf("aggregate.command: %w", err)
	}
	return pool, nil
}
