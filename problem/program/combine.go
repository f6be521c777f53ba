package program

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"weir/aggregate"
	"weir/internal/finding"
	"weir/internal/json"
	"weir/kind"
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
	if r.Functions != nil && r.Functions.Combines {
		return openAttachedFunctions[T](ctx, r, p)
	}
	run := buildTrainerRunInfo(r)
	if len(c.Command) == 0 {
		if own, ok := p.(problem.Combiner[T]); ok && len(r.Attached) > 0 {
			return own, nil
		}
		if own, ok := problemConfig.(Config); ok {
			c.Command, c.Folder = own.Command, own.Folder
			run.Args = json.PreserveFloats(own.Args)
		}
	}
	if len(c.Command) == 0 || c.Command[0] == "" {
		return nil, problem.Fault("aggregate.command", "must be the command of the aggregation program, such as [python, median.py]")
	}
	run.Model = trainer.ModelOf[T](p.Describe())
	pool, err := openRuleProgram[T](ctx, ruleProgram{"aggregate.command", "combine", c.Command, c.Folder, c.Timeout}, r, run)
	if err != nil {
		return nil, err // avoid returning a nil pool in a non-nil interface
	}
	return pool, nil
}

// ruleProgram is a program that aggregates or selects.
type ruleProgram struct {
	key, logFolder string
	command        []string
	folder         kind.Path
	timeout        kind.Duration
}

func openRuleProgram[T vec.Float](ctx context.Context, c ruleProgram, r *problem.Run, run trainer.RunInfo) (*trainer.Pool[T], error) {
	trainerConfig := trainer.Config{
		Command: c.command, Dir: string(c.folder), Processes: 1, Threads: 1, Retries: 1,
		Timeout: time.Duration(c.timeout), Print: r.Print, Warn: r.Warn, Env: append(trainerEnv(), r.Env...),
	}
	if r.Logs != "" {
		trainerConfig.Logs = filepath.Join(r.Logs, c.logFolder)
	}
	pool, err := trainer.Open[T](ctx, trainerConfig, run)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.key, err)
	}
	for _, warning := range pool.Warnings {
		if r.Warn != nil {
			r.Warn(finding.NewNote(warning))
		}
	}
	return pool, nil
}
