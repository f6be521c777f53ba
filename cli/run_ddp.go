package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/alone"
	"weir/cli/internal/delivery"
	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/cli/internal/ranks"
	"weir/cli/internal/runfolder"
	"weir/internal/words"
	"weir/problem"
	"weir/record"
	"weir/simulate"
	"weir/trainer"
)

// checkDDP refuses what weir run --ddp cannot do.
func (c *runCmd) checkDDP() error {
	switch {
	case !c.DDP && slices.ContainsFunc(c.Set, func(set string) bool { return strings.HasPrefix(strings.TrimSpace(set), "problem.ddp") }):
		return console.Usagef("--set problem.ddp needs --ddp")
	case !c.DDP:
		return nil
	case trainer.StartsRanks(c.Command):
		return console.Usagef("--ddp starts the ranks itself: leave out the launcher and its options, as in -- python train.py")
	case c.Compare && len(c.Simulate) == 0:
		return console.Usagef("--compare with --ddp is for --simulate: on real machines, repeat the run with --set problem.ddp=plain")
	}
	return nil
}

// simulatedDDP is simulatedRun for a script for torchrun, whose ranks cannot run without each other.
type simulatedDDP struct{ simulatedRun }

func (r simulatedDDP) run(ctx context.Context) error {
	_, given, err := r.loadConfig(r.scratch, r.describeMachines(r.Simulate, time.Second))
	if err != nil {
		return err
	}
	model, err := r.describeScript(ctx)
	if err != nil {
		return err
	}
	found := model.Timeline.DDP
	step := max(time.Microsecond, time.Duration(found.StepSeconds*float64(time.Second)))
	fmt.Fprintf(r.term.Err, "a step takes %s ms here\n", console.FormatNumber(step.Seconds()*1000))
	// All ranks wait for the slowest, and with DDP also for its averaging.
	plainStep := slices.Max(r.Simulate)*step.Seconds() + found.AveragingSeconds
	plainSections := r.describeMachines(slices.Repeat([]float64{plainStep}, len(r.Simulate)), time.Second)
	sections := plainSections
	if found.IsLocal {
		sections = r.describeMachines(r.Simulate, step)
		sections.isCompressed = r.chooseCompression(given, step, model)
		if err := r.chargeRoundCost(ctx, sections, step, 0, model.Dim); err != nil {
			return err
		}
	}
	if !r.Compare || !found.IsLocal {
		_, err := r.runSimulation(ctx, sections)
		return err
	}
	baseline, listWritten, err := r.runPlain(ctx, plainSections)
	if err != nil {
		return err
	}
	out, err := r.runSimulation(ctx, sections)
	if err != nil {
		return err
	}
	return r.printComparison(out, baseline, listWritten())
}

// describeScript runs the first steps of all ranks, in a folder of their own.
func (r simulatedDDP) describeScript(ctx context.Context) (model *problem.Description, err error) {
	fmt.Fprintln(r.term.Err, "measuring the script's step")
	err = r.withOwnFolder(func(own *alone.Folder) error {
		sections := r.describeMachines(r.Simulate, time.Second)
		sections.folder = own.Dir
		_, cfg, err := r.loadConfig(r.scratch, sections)
		if err != nil {
			return err
		}
		opened, err := cfg.OpenProblem(ctx, problem.Machine{Env: []string{trainer.TrialVariable}, Logs: filepath.Join(r.scratch, "trial")})
		if err != nil {
			return r.explainTrialError(err, own)
		}
		model = opened.(interface{ Describe() *problem.Description }).Describe()
		return problem.Close(opened)
	})
	return model, err
}

// runPlain runs the script with DDP's averaging, in a folder of its own. listWritten is as for runAlone.
func (r simulatedDDP) runPlain(
	ctx context.Context, sections runSections,
) (o alone.Outcome, listWritten func() map[string]int64, err error) {
	fmt.Fprintln(r.term.Err, "running the script with DDP's averaging")
	command := *r.runCmd
	command.Set, r.runCmd = append(slices.Clip(command.Set), "problem.ddp=plain"), &command
	err = r.withTrial(sections, func(trial *runfolder.Run, own *alone.Folder) error {
		before := own.List(own.Dir)
		loaded, _, err := trial.Simulate(ctx, simulate.Options{})
		if err != nil {
			return r.explainTrialError(err, own)
		}
		o = newDDPOutcome(loaded, "DDP", own.List(own.Dir).FindWritten(before))
		before = own.List(".")
		listWritten = func() map[string]int64 { return own.List(".").FindWritten(before) }
		return nil
	})
	return o, listWritten, err
}

func newDDPOutcome(l *record.Loaded, name string, written map[string]int64) alone.Outcome {
	o := alone.NewOutcome(l, name, filepath.Join(l.Dir, "trainers", "0.log"), trainer.ScriptResult{})
	o.Written = written
	return o
}

func (r simulatedDDP) printComparison(out string, baseline alone.Outcome, written map[string]int64) error {
	loaded, err := record.Open(out)
	if err = errors.Join(err, baseline.CopyLog(out)); err != nil {
		return err
	}
	lines := append(alone.CompareWithDDP(baseline, newDDPOutcome(loaded, "local steps", written)),
		"Both times are simulated for the same steps. They leave out the start, the validations and the script's own collectives.",
		"weir does not see the script's loss: compare these lines, or "+filepath.Join(out, alone.LogFile)+" with trainers/0.log.")
	return r.publishComparison(r.term.Out, out, lines, "")
}

// printDDP says how a script for torchrun has trained.
func printDDP(out io.Writer, s *record.Summary) {
	if s.DDP == nil {
		return
	}
	steps := fmt.Sprint(s.Steps)
	if s.DDP.IsLocal {
		steps += ", in " + words.Count(int(s.Versions), "round")
	}
	fmt.Fprintf(out, "  %-19s %s\n", "steps", steps)
	fmt.Fprintf(out, "  %-19s %s\n", "averaging", display.ReplaceUnprintable(s.DDP.DescribeAveraging()))
	if s.DDP.Collectives > 0 {
		fmt.Fprintf(out, "  %-19s %s\n", "own collectives", s.DDP.DescribeCollectives(s.Steps))
	}
}

// removePlaceholder removes the model of a run that has kept DDP's averaging. weir has never seen the script's.
func removePlaceholder(l *record.Loaded) {
	if d := l.Summary.DDP; d != nil && !d.IsLocal {
		_ = os.Remove(filepath.Join(l.Dir, record.ResultFiles[0])) // it fits no script's model, so it misleads no program
	}
}

// explainFailedJob returns the error of a launch for DDP whose files so far are in out. loaded and cause may be nil.
func explainFailedJob(l *launch.Launch, out string, loaded *record.Loaded, cause error) error {
	if loaded != nil {
		removePlaceholder(loaded)
		if loaded.Summary.Error != "" {
			cause = errors.New(loaded.Summary.Error)
		}
		cause = cmp.Or(cause, checkRunResult(loaded.Summary))
	}
	why := l.AddMachineNames(fmt.Sprint(cause))
	scripts := launch.ReadFetchedScripts(out, false)
	if i := slices.IndexFunc(scripts, func(s delivery.Script) bool { return s.Error != "" }); i >= 0 {
		failure, _, _ := strings.Cut(strings.TrimPrefix(scripts[i].Error, "the program "), "; its log: ")
		why = fmt.Sprintf("the script on %s %s\nits output is in %s", l.NameMachines().NameClient(scripts[i].Client), failure,
			filepath.Join(out, "files", scripts[i].Worker, "trainers", fmt.Sprint(scripts[i].Client, ".log")))
	}
	if !slices.ContainsFunc(scripts, func(s delivery.Script) bool { return s.Client == 0 }) {
		why += "\nnothing has arrived from " + l.NameMachines().NameClient(0) + ", which runs rank 0, and so probably has the checkpoints"
	}
	return fmt.Errorf("%s\nthe script's files so far are in %s, in a folder for each machine. Once all machines answer, %s starts the "+
		"script again, with the first machine's files on all; %s also sends your edits", launch.MaskLines(why), filepath.Join(out, "files"),
		l.FormatCommand("start")+" --wait", l.FormatCommand("update")+" --wait")
}

type stepRanksCmd struct {
	Command []string `arg:""`
}

// Run starts this machine's ranks of a script for torchrun.
func (c *stepRanksCmd) Run(ctx context.Context) error {
	// The ranks must not inherit the descriptors of the trainer protocol. The first one asks for them, as under any launcher.
	if os.Getenv("WEIR_TRAINER") == "1" {
		_, _ = os.NewFile(3, "socket").Close(), os.NewFile(4, "memory").Close() // nothing was written
	}
	err := ranks.Run(ctx, c.Command, os.Stdout, os.Stderr)
	if errors.Is(err, ranks.ErrRankFailed) {
		return errAlreadyReported
	}
	return err
}

type stepGiveFilesCmd struct{}

// Run archives the files of rank 0 for another machine.
func (stepGiveFilesCmd) Run(term console.Terminal) error { return launch.GiveFiles(term.Out) }

type stepTakeFilesCmd struct{}

// Run extracts them from stdin.
func (stepTakeFilesCmd) Run() error { return launch.TakeFiles(os.Stdin) }
