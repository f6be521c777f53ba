package program

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"weir/aggregate"
	"weir/problem"
	"weir/trainer"
	"weir/vec"
)

// Described is a problem, or its description.
type Described interface{ Describe() *problem.Description }

// OpenCombiner starts the program that combines the updates of a run of p. Without a command it is
// the one that trains: its own processes, if it has started this one, and else a further process.
func OpenCombiner[T vec.Float](
	ctx context.Context, c aggregate.ByProgram, trains problem.Config, r *problem.Run, p Described,
) (problem.Combiner[T], error) {
	if len(c.Command) == 0 {
		if own, both := p.(problem.Combiner[T]); both && len(r.Attached) > 0 {
			return own, nil
		}
		if own, both := trains.(Config); both {
			c.Command, c.Folder = own.Command, own.Folder
		}
	}
	if len(c.Command) == 0 || c.Command[0] == "" {
		return nil, problem.Fault("aggregate.command", "must start the program that combines updates, such as [python, median.py]")
	}
	run := runOf(r)
	run.Model = trainer.ModelOf[T](p.Describe())
	how := trainer.Config{
		Command: c.Command, Dir: string(c.Folder), Processes: 1, Threads: 1, Retries: 1,
		Timeout: time.Duration(c.Timeout), Print: r.Print, Warn: r.Warn, Env: environment(),
	}
	if r.Logs != "" {
		how.Logs = filepath.Join(r.Logs, "combine")
	}
	pool, err := trainer.Open[T](ctx, how, run)
	if err != nil {
		return nil, fmt.Errorf("aggregate.command: %w", err)
	}
	return pool, nil
}
