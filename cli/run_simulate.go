package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/alone"
	"weir/cli/internal/display"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/internal/timeline"
	"weir/internal/words"
	"weir/problem"
	"weir/record"
	"weir/simulate"
	"weir/trainer"
)

// measuredVersions are enough to time a script's step: the first round has a few steps, and the second several. Each round
// reports the exchange of the one before.
const measuredVersions = 3

// simulatedRun is weir run in the simulator: weir sim, with speeds from the script's measured step.
type simulatedRun struct {
	*runCmd
	term    console.Terminal
	scratch string
	gpus    []string
}

func (r simulatedRun) run(ctx context.Context) error {
	if slices.ContainsFunc(r.Simulate, func(t float64) bool { return !(t >= 0.001 && t <= 1000) }) {
		return console.Usagef("--simulate: each time must be between 0.001 and 1000, as in 1,1,2,4")
	}
	if r.DDP {
		return simulatedDDP{r}.run(ctx)
	}
	sections := r.describeMachines(r.Simulate, time.Second)
	_, given, err := r.loadConfig(r.scratch, sections)
	if err != nil { // before the measurement, which takes a while
		return err
	}
	step, exchange, model, err := r.measureStep(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(r.term.Err, "a step takes %s ms here\n", console.FormatNumber(step.Seconds()*1000))
	sections = r.describeMachines(r.Simulate, step)
	sections.isCompressed = r.chooseCompression(given, step, model)
	if err := r.chargeRoundCost(ctx, sections, step, exchange, model.Dim); err != nil {
		return err
	}
	var baseline alone.Outcome
	listWritten := func() map[string]int64 { return nil }
	if r.Compare {
		// What the run would refuse at its start must not wait for the script alone.
		if _, err := r.tryFirstRounds(ctx, sections, simulate.Options{}); err != nil {
			return err
		}
		if baseline, listWritten, err = r.runAlone(ctx, given.Seed); err != nil {
			return err
		}
	}
	out, err := r.runSimulation(ctx, sections)
	if err != nil {
		return err
	}
	return r.printComparison(out, step, baseline, listWritten())
}

// runSimulation runs the simulation that the user has asked for, and returns its folder.
func (r simulatedRun) runSimulation(ctx context.Context, sections runSections) (out string, err error) {
	path, cfg, err := r.loadConfig(r.scratch, sections)
	out = r.Out
	if err == nil && out == "" {
		out, err = runfolder.NextRunFolder(runfolder.DefaultParent, cfg.Name)
	}
	if err != nil {
		return "", err
	}
	if err := (&simCmd{Config: path, Set: r.Set, Out: out, showsOneScript: true}).Run(ctx, r.term); err != nil {
		return out, err
	}
	return out, recordInvocation(out, record.Invocation{Command: r.invocation})
}

// describeMachines returns the sections for machines whose steps take the given multiples of a time.
func (r simulatedRun) describeMachines(times []float64, step time.Duration) runSections {
	clients := map[string]any{"speed": describeSpeeds(times, step)}
	link := map[string]string{}
	if r.Bandwidth != "" {
		link["up"], link["down"] = r.Bandwidth, r.Bandwidth
	}
	clients["link"] = link
	return runSections{count: len(times), clients: clients, devices: rotateGPUs(r.gpus, len(times))}
}

func describeSpeeds(times []float64, step time.Duration) map[string]any {
	return map[string]any{"kind": "listed", "unit": (step * config.PreparedRoundSteps).String(), "times": times}
}

// chargeRoundCost gives the simulated links the time of a round's own work, as their latency, and says what they assume.
// exchange is the script's part of that work.
func (r simulatedRun) chargeRoundCost(ctx context.Context, sections runSections, step, exchange time.Duration, parameters int) error {
	_, cfg, err := r.loadConfig(r.scratch, sections)
	if err != nil {
		return err
	}
	links := "the links have no limit (set one with --bandwidth)"
	if rate := cfg.FindLinkRate(); rate > 0 {
		links = fmt.Sprintf("the links carry %s Mbit/s", console.FormatNumber(rate/1e6))
	}
	if slices.ContainsFunc(r.Set, func(set string) bool { return strings.Contains(set, "latency") }) {
		fmt.Fprintf(r.term.Err, "a round costs twice clients.link.latency, and %s\n", links)
		return nil
	}
	cost, err := measureRoundCost(ctx, cfg, parameters, r.scratch)
	if err != nil {
		return fmt.Errorf("timing a round: %w", err)
	}
	fmt.Fprintf(r.term.Err, "a round costs %s ms here besides its steps, and %s\n",
		console.FormatNumber((cost+exchange).Seconds()*1000), links)
	if cfg.Local.HasAutoOverlap() { // an overlap hides any latency, so the script's copies are spread over a round's steps
		copying := exchange.Seconds() / step.Seconds()
		share := copying / timeline.EstimateRoundSteps(cost.Seconds()/step.Seconds(), copying)
		sections.clients["speed"] = describeSpeeds(r.Simulate, step+time.Duration(share*float64(step)))
	} else {
		cost += exchange
	}
	sections.clients["link"].(map[string]string)["latency"] = (cost / 2).Round(time.Microsecond).String()
	return nil
}

// chooseCompression reports whether compression saves time on the links of cfg.
func (r simulatedRun) chooseCompression(cfg config.Config, step time.Duration, model *problem.Description) bool {
	roundSteps := math.Sqrt(float64(model.Timeline.Steps) / float64(len(r.Simulate))) // see docs/one-script-reference.md#how-it-works
	if cfg.RaisesRate() && !model.Timeline.HasFixedRate || r.DDP {
		roundSteps = timeline.MinRoundSteps
	}
	round := time.Duration(roundSteps * slices.Min(r.Simulate) * float64(step))
	choice := compressionChoice{cfg.FindLinkRate() / 8, model.Dim, round}
	if len(r.Simulate) == 1 || r.setsCompression() || !choice.savesTime() {
		return false
	}
	fmt.Fprintln(r.term.Err, choice.explain())
	return true
}

// measureStep runs the script for its first rounds, with this machine to itself. exchange is the time that the script
// spends on a round besides its steps.
func (r simulatedRun) measureStep(ctx context.Context) (step, exchange time.Duration, model *problem.Description, err error) {
	fmt.Fprintln(r.term.Err, "measuring the script's step")
	command := *r.runCmd
	command.Set, r.runCmd = nil, &command // the user's settings are for all machines
	loaded, err := r.tryFirstRounds(ctx, r.describeMachines([]float64{1}, time.Second), simulate.Options{
		Opened: func(d *problem.Description) { model = d },
		Warn:   func(err error) { fmt.Fprintf(r.term.Err, "weir: %v\n", err) },
	})
	if err != nil {
		return 0, 0, nil, err
	}
	fastest, isKnown := alone.FindFastest(loaded)
	if !isKnown {
		return 0, 0, nil, errors.New(cmp.Or(loaded.Summary.Error, "the script has taken no step"))
	}
	return max(time.Microsecond, time.Duration(fastest.StepSeconds*float64(time.Second))), alone.FindExchange(loaded), model, nil
}

// withOwnFolder calls use with a copy of the current folder. The copy is beside the results, since the system's temporary
// folder may be too small for checkpoints.
func (r simulatedRun) withOwnFolder(use func(*alone.Folder) error) error {
	current, err := os.Getwd()
	if err != nil {
		return err
	}
	parent := filepath.Dir(filepath.Clean(cmp.Or(r.Out, filepath.Join(runfolder.DefaultParent, "run"))))
	if !runfolder.PathExists(parent, "") {
		parent = current
	}
	folder, err := alone.NewFolder(current, parent)
	if err != nil {
		if folder, err = alone.NewFolder(current, r.scratch); err != nil {
			return fmt.Errorf("copying the current folder for a trial of the script: %w", err)
		}
	}
	defer folder.Remove() //nolint:errcheck // what is left only takes space
	linked := folder.ListLinked()
	err = use(folder)
	if changed := alone.ListNames(folder.ListLinked().FindWritten(linked)); len(changed) > 0 {
		fmt.Fprintf(r.term.Err, "weir: warning: a trial of the script has changed what was too large to copy for it, and the run will see that: %s\n",
			display.ReplaceUnprintable(words.ShortList(changed)))
	}
	return err
}

// withTrial calls use with a simulation whose scripts work in a copy of the current folder. Its record is temporary.
func (r simulatedRun) withTrial(sections runSections, use func(*runfolder.Run, *alone.Folder) error) error {
	return r.withOwnFolder(func(own *alone.Folder) error {
		sections.folder = own.Dir
		_, cfg, err := r.loadConfig(r.scratch, sections)
		if err != nil {
			return err
		}
		folder, err := runfolder.Create("", r.scratch, "trial")
		if err != nil {
			return err
		}
		trial, err := runfolder.Begin(cfg, folder)
		if err != nil {
			return err
		}
		return use(trial, own)
	})
}

// explainTrialError names the user's folder in place of those that are about to be deleted.
func (r simulatedRun) explainTrialError(err error, own *alone.Folder) error {
	return withoutScratchPaths(errors.New(own.RestorePaths(fmt.Sprint(err))), r.scratch)
}

// tryFirstRounds simulates the first rounds in a folder of their own. It then interrupts the scripts, so that the code
// after their loops does not run.
func (r simulatedRun) tryFirstRounds(ctx context.Context, sections runSections, opt simulate.Options) (loaded *record.Loaded, err error) {
	err = r.withTrial(sections, func(trial *runfolder.Run, own *alone.Folder) error {
		trying, interrupt := context.WithCancel(ctx)
		defer interrupt()
		opt.Machine.Env = []string{trainer.TrialVariable}
		opt.Progress = func(at simulate.Progress) {
			if at.Row.Version >= measuredVersions {
				interrupt()
			}
		}
		if loaded, _, err = trial.Simulate(trying, opt); loaded == nil || ctx.Err() != nil {
			return cmp.Or(ctx.Err(), r.explainTrialError(err, own))
		}
		return nil
	})
	return loaded, err
}

// runAlone runs the script alone, in a folder of its own. listWritten returns what has been written into the current folder since.
func (r simulatedRun) runAlone(ctx context.Context, seed uint64) (o alone.Outcome, listWritten func() map[string]int64, err error) {
	fmt.Fprintln(r.term.Err, "running the script alone")
	err = r.withOwnFolder(func(own *alone.Folder) error {
		o, err = alone.Run(r.scratch, seed, func(env []string, resultFile string, output io.Writer) ([]byte, map[string]int64, error) {
			path, before := filepath.Join(r.scratch, "alone.json"), own.List(own.Dir)
			script := exec.CommandContext(ctx, r.Command[0], r.Command[1:]...)
			script.Dir, script.Stdout, script.Stderr = own.Dir, output, output
			script.Env = slices.Concat(env, script.Environ(), []string{resultFile + "=" + path})
			if err := script.Run(); err != nil {
				return nil, nil, err
			}
			result, err := os.ReadFile(path)
			return result, own.List(own.Dir).FindWritten(before), err
		})
		before := own.List(".")
		listWritten = func() map[string]int64 { return own.List(".").FindWritten(before) }
		return err
	})
	return o, listWritten, err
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

// printComparison prints the simulated time beside that of the fastest machine alone, whose own steps and metrics are known with --compare.
func (r simulatedRun) printComparison(out string, step time.Duration, baseline alone.Outcome, written map[string]int64) error {
	if err := baseline.CopyLog(out); err != nil {
		return err
	}
	loaded, err := record.Open(out)
	if err != nil {
		return err
	}
	script, fastest := chooseSimulatedScript(out), slices.Min(r.Simulate)
	log := filepath.Join(out, "trainers", fmt.Sprint(script.Client, ".log"))
	run := alone.NewOutcome(loaded, words.Count(len(r.Simulate), "simulated machine"), log, script.ScriptResult)
	validation := alone.SumValidations(loaded, script.Client) + script.ValidationSeconds
	run.TrainingSeconds, run.Written = run.TrainingSeconds+fastest*validation, written
	note := "Both times are simulated for each side's steps and validations. They leave out the start and the setup."
	switch steps := baseline.CountSteps(loaded); {
	case !r.Compare:
		baseline.TrainingSeconds = float64(loaded.Summary.Steps)*step.Seconds() + validation
		note = "Both times are simulated for the run's steps and validations. They leave out the start and the setup."
	case steps > 0: // on the run's clock, since the script alone has more threads than a simulated machine
		baseline.TrainingSeconds = steps*step.Seconds() + validation*steps/float64(max(1, loaded.Summary.Steps))
	default:
		note = "The time alone is measured, and the run's is simulated. Both leave out the start and the setup."
	}
	baseline.Name, baseline.TotalSeconds, baseline.TrainingSeconds = "the fastest alone", 0, fastest*baseline.TrainingSeconds
	lines := alone.Compare(loaded, baseline, run)
	return r.publishComparison(r.term.Out, out, append(lines, note), lines[len(lines)-1])
}
