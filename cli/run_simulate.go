package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/alone"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/internal/words"
	"weir/record"
	"weir/simulate"
)

// measuredVersions are enough to time a script's step: the first round has one step, and the second several.
const measuredVersions = 2

// simulatedRun is weir run in the simulator: weir sim, with speeds from the script's measured step.
type simulatedRun struct {
	*runCmd
	term    console.Terminal
	scratch string
}

func (r simulatedRun) run(ctx context.Context) error {
	if slices.ContainsFunc(r.Simulate, func(t float64) bool { return !(t >= 0.001 && t <= 1000) }) {
		return console.Usagef("--simulate: each time must be between 0.001 and 1000, as in 1,1,2,4")
	}
	if _, _, err := r.loadConfig(r.Simulate, time.Second); err != nil { // before the measurement, which takes a while
		return err
	}
	step, err := r.measureStep(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(r.term.Err, "a step takes %s ms here\n", console.FormatNumber(step.Seconds()*1000))
	path, cfg, err := r.loadConfig(r.Simulate, step)
	if err != nil {
		return err
	}
	out := r.Out
	if out == "" {
		if out, err = runfolder.NextRunFolder(runfolder.DefaultParent, cfg.Name); err != nil {
			return err
		}
	}
	// The script writes its files into this folder in both cases, and those of the run should remain.
	baseline := alone.Outcome{}
	if r.Compare {
		fmt.Fprintln(r.term.Err, "running the script alone")
		if baseline, err = alone.Run(r.scratch, cfg.Seed, r.newLocalRunner(ctx)); err != nil {
			return err
		}
	}
	if err := (&simCmd{Config: path, Set: r.Set, Out: out, showsOneScript: true}).Run(ctx, r.term); err != nil {
		return err
	}
	return r.printComparison(out, step, baseline)
}

// loadConfig writes and loads the config for machines whose steps take the given multiples of a time.
func (r simulatedRun) loadConfig(times []float64, step time.Duration) (string, config.Config, error) {
	round := step * config.PreparedRoundSteps
	clients := map[string]any{"speed": map[string]any{"kind": "listed", "unit": round.String(), "times": times}}
	if r.Bandwidth != "" {
		clients["link"] = map[string]string{"up": r.Bandwidth, "down": r.Bandwidth}
	}
	path, err := r.writeConfig(r.scratch, len(times), clients)
	if err != nil {
		return "", config.Config{}, err
	}
	cfg, err := config.Load(path, r.Set)
	return path, cfg, err
}

// measureStep runs the script for its first rounds, with this machine to itself. It then interrupts the script, so
// that the code after its loop does not run.
func (r simulatedRun) measureStep(ctx context.Context) (time.Duration, error) {
	fmt.Fprintln(r.term.Err, "measuring the script's step")
	command := *r.runCmd
	command.Set, r.runCmd = nil, &command // the user's settings are for all machines
	_, cfg, err := r.loadConfig([]float64{1}, time.Second)
	if err != nil {
		return 0, err
	}
	folder, err := runfolder.Create(filepath.Join(r.scratch, "measured"), "", "")
	if err != nil {
		return 0, err
	}
	j, err := runfolder.Begin(cfg, folder)
	if err != nil {
		return 0, err
	}
	measuring, interrupt := context.WithCancel(ctx)
	defer interrupt()
	loaded, _, err := j.Simulate(measuring, simulate.Options{
		Progress: func(at simulate.Progress) {
			if at.Row.Version >= measuredVersions {
				interrupt()
			}
		},
		Warn: func(err error) { fmt.Fprintf(r.term.Err, "weir: %v\n", err) },
	})
	if loaded == nil || ctx.Err() != nil {
		return 0, cmp.Or(ctx.Err(), withoutScratchPaths(err, r.scratch))
	}
	fastest, isKnown := alone.FindFastest(loaded)
	if !isKnown {
		return 0, cmp.Or(err, errors.New("the script has taken no step"))
	}
	return max(time.Microsecond, time.Duration(fastest.StepSeconds*float64(time.Second))), nil
}

// withoutScratchPaths cuts each line of an error before the first clause that names a folder which is about to be deleted.
func withoutScratchPaths(err error, scratch string) error {
	var lines []string
	for line := range strings.SplitSeq(err.Error(), "\n") {
		before, _, hasPath := strings.Cut(line, scratch)
		if end := strings.LastIndex(before, "; "); !hasPath {
			lines = append(lines, line)
		} else if end >= 0 {
			lines = append(lines, before[:end])
		}
	}
	return errors.New(strings.Join(lines, "\n"))
}

// printComparison prints the simulated time beside that of the fastest machine alone, whose metrics are known with --compare.
func (r simulatedRun) printComparison(out string, step time.Duration, baseline alone.Outcome) error {
	if err := baseline.CopyLog(out); err != nil {
		return err
	}
	loaded, err := record.Open(out)
	if err != nil {
		return err
	}
	fastest, validation := slices.Min(r.Simulate), alone.EstimateValidation(loaded)
	run := alone.NewOutcome(loaded, words.Count(len(r.Simulate), "simulated machine"), filepath.Join(out, "trainers", "0.log"))
	run.TrainingSeconds += fastest * validation
	baseline.Name, baseline.TotalSeconds = "the fastest alone", 0
	baseline.TrainingSeconds = fastest * (float64(loaded.Summary.Steps)*step.Seconds() + validation)
	lines := append(alone.Compare(loaded, baseline, run), "Both times are simulated for the run's steps and validations. They leave out the start and the setup.")
	_, err = io.WriteString(r.term.Out, strings.Join(lines, "\n")+"\n")
	return err
}

func (r simulatedRun) newLocalRunner(ctx context.Context) alone.Runner {
	return func(env []string, resultFile string, output io.Writer) ([]byte, error) {
		path := filepath.Join(r.scratch, "alone.json")
		script := exec.CommandContext(ctx, r.Command[0], r.Command[1:]...)
		script.Env, script.Stdout, script.Stderr = slices.Concat(env, os.Environ(), []string{resultFile + "=" + path}), output, output
		if err := script.Run(); err != nil {
			return nil, err
		}
		return os.ReadFile(path)
	}
}
