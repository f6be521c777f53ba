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
	"weir/cli/internal/delivery"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/ending"
	"weir/internal/words"
	"weir/record"
	"weir/replica"
	"weir/report"
)

// launchArg names the launch that a command acts on.
type launchArg struct {
	Dir string `arg:"" name:"launch" help:"The folder of the launch, such as launches/train."`
}

// withBackend calls use with the launch and its backend.
func (a launchArg) withBackend(term console.Terminal, use func(*launch.Launch, launch.Backend) error) error {
	l, err := launch.Open(a.Dir)
	if err != nil {
		return err
	}
	b, disconnect := openBackend(l, term)
	defer disconnect()
	return launch.Reword(use(l, b), l.AddMachineNames)
}

// changeLaunch is withBackend for a command that no other may run beside.
func (a launchArg) changeLaunch(ctx context.Context, term console.Terminal, use func(*launch.Launch, launch.Backend) error) error {
	return a.withBackend(term, func(l *launch.Launch, b launch.Backend) error {
		return l.WithLock(ctx, term, func() error { return use(l, b) })
	})
}

type launchStartCmd struct {
	launchArg
	waitFlag
	Drain *time.Duration `placeholder:"TIME" help:"Over ssh, how long pause, scale and delete wait for rounds in progress (default: the last value, at first 25s). Workers that already run keep their limit."`
}

// saveDrainTimeout records --drain for this start and all later ones.
func (c *launchStartCmd) saveDrainTimeout(l *launch.Launch) error {
	switch {
	case c.Drain == nil:
		return nil
	case !l.Traits().NamesMachines:
		return console.Usagef("--drain is for a launch over ssh: leave it out")
	case *c.Drain < time.Second:
		return console.Usagef("--drain %v: must be at least 1s", *c.Drain)
	}
	l.DrainSeconds = int(c.Drain.Seconds())
	return l.Save()
}

// Run submits a launch, or continues it.
func (c *launchStartCmd) Run(ctx context.Context, term console.Terminal) error {
	err := c.changeLaunch(ctx, term, func(l *launch.Launch, b launch.Backend) error {
		if advice := adviseAfterFailedLaunch(l); advice != "" && l.ReadResults().IsFinal {
			return console.Usagef("%s has failed; %s", l.Name, advice)
		}
		if err := c.saveDrainTimeout(l); err != nil {
			return err
		}
		warnOfUnsentEdits(term, l)
		wasStarted := l.HasSubmission()
		err := startLaunch(ctx, term, l, b)
		if err == nil && wasStarted && l.Nodes > 0 {
			warnOfExcludedClients(ctx, term, l, b)
		}
		return err
	})
	if err != nil {
		return err
	}
	return c.followStart(ctx, term, c.launchArg)
}

// warnOfExcludedClients names the clients that a start has not brought back, since it leaves their workers alone.
func warnOfExcludedClients(ctx context.Context, term console.Terminal, l *launch.Launch, b launch.Backend) {
	state, err := b.Observe(ctx)
	if err != nil || state.Status == nil {
		return
	}
	var excluded []string
	for _, c := range state.Status.Clients {
		if c.Standing == replica.Excluded && c.Worker != "" {
			excluded = append(excluded, fmt.Sprint("client ", c.ID))
		}
	}
	if len(excluded) > 0 {
		fmt.Fprintf(term.Err, "weir: warning: the run still excludes %s, until the workers restart: correct the cause, and use %s\n",
			l.AddMachineNames(words.ShortList(excluded)), l.FormatCommand("update"))
	}
}

func startLaunch(ctx context.Context, term console.Terminal, l *launch.Launch, b launch.Backend) error {
	if err := b.Start(ctx); err != nil {
		return explainUndoneStart(l, err)
	}
	fmt.Fprintf(term.Out, "%s is started\n", l.Name)
	if results := l.ReadResults().Dir; l.IsDDP && results != "" {
		return launch.ForgetFetchedJob(results)
	}
	return nil
}

// explainUndoneStart says what a failed start has left. "The change is undone" would seem to mean an update before it.
func explainUndoneStart(l *launch.Launch, err error) error {
	var undone *launch.UndoneError
	switch {
	case !errors.As(err, &undone):
		return err
	case !l.HasSubmission() || l.Nodes == 0:
		return fmt.Errorf("%w\n%s is not started", undone.Cause, l.Name)
	}
	code := "its code"
	if l.IsUpdated {
		code = "the new code"
	}
	return fmt.Errorf("%w\nthe start has failed, but the launch has %s and all its rounds: send a corrected program with %s, "+
		"or after another repair use %s", undone.Cause, code, l.FormatCommand("update"), l.FormatCommand("start"))
}

type launchPauseCmd struct{ launchArg }

// Run stops the workers, and keeps all state.
func (c *launchPauseCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.changeLaunch(ctx, term, func(l *launch.Launch, b launch.Backend) error {
		err := b.Pause(ctx)
		if err == nil {
			_, err = fmt.Fprintf(term.Out, "%s is paused: continue with %s --wait\n", l.Name, l.FormatCommand("start"))
		}
		return err
	})
}

type launchFetchCmd struct {
	launchArg
	Out string `placeholder:"DIR" help:"Folder for the results (default: that of the last fetch, that of weir run, or runs/NAME-N)."`
}

type launchFetchRunCmd struct {
	launchFetchCmd
	Earlier string `name:"run" placeholder:"NAME" help:"For a launch with --cluster, fetch this earlier run of its machines into --out."`
}

// Run fetches the results so far.
func (c *launchFetchRunCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.withBackend(term, func(l *launch.Launch, b launch.Backend) error {
		if c.Earlier != "" {
			return fetchEarlierRun(ctx, term, l, b, c.Earlier, c.Out)
		}
		state, err := b.Observe(ctx)
		if err != nil && l.Traits().SharesFiles && ctx.Err() == nil { // its files need no answer from the cluster
			state, err = launch.State{}, nil
		}
		if err != nil {
			return err
		}
		out, err := c.fetchResults(ctx, term, l, b, state.Stage)
		if err != nil {
			return err
		}
		return checkDeliveredStatus(out)
	})
}

// fetchResults makes a run folder or a sweep's folder, and returns its path.
func (c *launchFetchCmd) fetchResults(
	ctx context.Context, term console.Terminal, l *launch.Launch, b launch.Backend, stage launch.Stage,
) (out string, err error) {
	err = l.WithFetchLock(ctx, term, func() error {
		out, err = c.fetchResultsLocked(ctx, term, l, b, stage)
		return err
	})
	return out, err
}

// chooseFolder returns the folder for the results.
func (c *launchFetchCmd) chooseFolder(l *launch.Launch) (string, error) {
	if out := cmp.Or(c.Out, l.ReadResults().Dir); out != "" {
		return out, nil
	}
	if entries, _ := os.ReadDir(l.Out); l.Out != "" && len(entries) == 0 { // another run may have taken that folder
		return l.Out, nil
	}
	return runfolder.NextRunFolder(runfolder.DefaultParent, l.Name)
}

func (c *launchFetchCmd) fetchResultsLocked(
	ctx context.Context, term console.Terminal, l *launch.Launch, b launch.Backend, stage launch.Stage,
) (out string, err error) {
	if out, err = c.chooseFolder(l); err != nil {
		return "", err
	}
	// The runs of a launch with roles follow each other, and the collector moves an earlier one aside.
	if entries, _ := os.ReadDir(out); len(entries) > 0 && l.Roles == nil && !launch.IsSameFile(out, l.ReadResults().Dir) {
		return "", console.Usagef("--out %s: is not empty: choose another", out)
	}
	incoming := filepath.Join(out, incomingFolder)
	if err := os.RemoveAll(incoming); err != nil {
		return "", err
	}
	var lacking error // what the folder lacks, although the command succeeds
	if l.Traits().Subject == launch.Sweep {
		if err = b.Fetch(ctx, out, stage); err == nil {
			fmt.Fprintf(term.Err, "weir: the sweep is in %s\n", out)
		}
	} else if err = b.Fetch(ctx, incoming, stage); runfolder.PathExists(incoming, "") && ctx.Err() == nil {
		isMissing := errors.As(err, new(*launch.MissingResults))
		switch {
		case isMissing && launch.IsSameFile(out, l.ReadResults().Dir) && hasFetchedAll(l):
			fmt.Fprintf(term.Err, "weir: a machine does not answer, but %s has all results already\n", out)
			return out, os.RemoveAll(incoming)
		case errors.Is(err, launch.ErrNotStored):
			err = fmt.Errorf("%w\nthe cluster still has all results: mend that, or choose another --out, and run %s", err, l.FormatCommand("fetch"))
		case errors.Is(err, launch.ErrIncomplete):
			err = fmt.Errorf("%w\nthe cluster still has all results: repeat this command", err)
		case isMissing && runfolder.PathExists(incoming, launch.OutputFolder):
			fmt.Fprintln(term.Err, "weir: a machine does not answer, so its logs are missing; the results come from the others")
			fmt.Fprintln(term.Err, err)
			lacking, err = err, nil
		case isMissing:
			fmt.Fprintf(term.Err, "weir: warning: some results are missing; use %s when their machines answer, "+
				"or give them up with delete --force:\n%v\n", l.FormatCommand("fetch"), err)
			lacking, err = err, nil
		}
		if collectErr := collectFetched(term, l, out, stage); errors.Is(collectErr, errForeignFile) {
			lacking = errors.Join(lacking, collectErr)
		} else if errors.Is(collectErr, errPendingExtension) {
			stage = launch.Running // the cluster may have rounds that the folder lacks
		} else {
			err = cmp.Or(err, collectErr)
		}
	}
	if runfolder.PathExists(out, "") {
		isFinal := err == nil && lacking == nil && ctx.Err() == nil && stage != launch.Running
		results := launch.Results{Dir: out, IsFinal: isFinal, HasSavedFiles: true, IsVerified: true}
		if lacking != nil {
			results.Missing = lacking.Error()
		}
		err = errors.Join(err, l.RecordResults(results))
	}
	return out, err
}

// collectFetched makes the run folder out of what has arrived. After an error its logs may show the cause.
func collectFetched(term console.Terminal, l *launch.Launch, out string, stage launch.Stage) error {
	incoming := filepath.Join(out, incomingFolder)
	late, err := l.Plan.SettleStates(incoming)
	if len(late) > 0 && stage == launch.Finished && !l.IsFromRun { // the result of weir run is the script's files
		fmt.Fprintf(term.Err, "weir: warning: %s missed the end of the run, so clients/ has the states of the last rounds there\n",
			words.ShortList(late))
	}
	collect := &collector{Dir: out, shown: l.ShownFindings(), omitsMethods: l.HasClientPerSlot()}
	collect.amend = func(incoming string) error { return settleDelivery(l, incoming, out, stage) }
	collect.earlier, collect.mayBeExtended = l.ReadEarlierFindings(), l.IsUpdated && stage != launch.Finished
	return cmp.Or(err, copyCodeRecord(l.Dir, incoming), collect.collectRun(term))
}

// reportOutcome fetches the results of a launch whose wait has ended with outcome, and returns why the
// run has not finished well.
func (c *launchFetchCmd) reportOutcome(
	ctx context.Context, term console.Terminal, l *launch.Launch, b launch.Backend, outcome error,
) error {
	stage := launch.Finished
	if failure := (*launch.Failure)(nil); errors.As(outcome, &failure) {
		stage = launch.Failed
	} else if outcome != nil {
		return outcome
	}
	out, err := c.fetchResults(ctx, term, l, b, stage)
	printStartNote(term, l)
	launch.PrintTrainerErrors(l.NameMachinesIn(term.Err), out, chooseLogScope(l, out, outcome))
	if l.IsPrivate {
		launch.PrintLoggedFindings(l.NameMachinesIn(term.Err), out, l.ShownFindings(), false)
	}
	if err != nil && outcome != nil && l.IsDDP { // as when the lost machine has had the only node
		return errors.Join(err, explainFailedJob(l, out, nil, outcome))
	}
	if err != nil || l.Traits().Subject == launch.Sweep {
		return errors.Join(outcome, err)
	}
	loaded, err := record.Open(out)
	if l.IsDDP && (outcome != nil || err != nil || checkRunResult(loaded.Summary) != nil) {
		return explainFailedJob(l, out, loaded, cmp.Or(outcome, err))
	}
	if err != nil {
		return errors.Join(outcome, err)
	}
	if outcome == nil && !hasEnded(loaded.Summary) {
		outcome = errors.New("the workers have finished, but no node has written its record yet: repeat this command")
	}
	if outcome = cmp.Or(outcome, setFirstStageAside(loaded)); outcome == nil {
		printHeadlineMetrics(term.Err, loaded)
		if stop, err := config.StopOf(loaded.Config); err == nil && stop.Steps > 0 {
			fmt.Fprintf(term.Err, "  %-19s %d of %d\n", "steps", loaded.Summary.Steps, stop.Steps)
		}
		printDDP(term.Err, &loaded.Summary)
		removePlaceholder(loaded)
		printThroughput(term.Err, loaded)
		printIncidents(term.Err, loaded)
		if l.HasClientPerSlot() {
			printDeliveredFiles(term.Err, loaded)
		}
	}
	if advice := adviseAfterFailedLaunch(l); advice != "" {
		fmt.Fprintln(term.Err, "weir: "+advice)
	}
	script, _ := delivery.Read(out)
	return cmp.Or(checkLaunchResult(l, loaded.Summary), outcome, checkDeliveredStatus(out), checkWholeResult(loaded, script))
}

// checkLaunchResult is checkRunResult with the exit status 1 for a launch of weir run, as in its simulation. Other launches keep
// the released status 2, which is that of a failed node.
func checkLaunchResult(l *launch.Launch, s record.Summary) error {
	err := checkRunResult(s)
	if err != nil && l.IsFromRun {
		return errors.New(err.Error())
	}
	return err
}

// printDeliveredFiles says where the results of a prepared script are.
func printDeliveredFiles(out io.Writer, l *record.Loaded) {
	if l.Summary.StoppedBy == ending.Scripts && l.Summary.DDP == nil {
		fmt.Fprintf(out, "  %-19s the script has stopped its training early, after step %d\n", "end", l.Summary.Steps)
	}
	if runfolder.PathExists(launch.FindScriptLog(l.Dir), "") {
		fmt.Fprintf(out, "  %-19s %s\n", "the script's output", launch.FindScriptLog(l.Dir))
	}
	for i, label := range []string{"the script's files", "its files in ..", "its files in ../.."} {
		if folder := launch.OutputFolders[i]; runfolder.PathExists(l.Dir, folder) {
			fmt.Fprintf(out, "  %-19s %s\n", label, filepath.Join(l.Dir, folder))
		}
	}
	if best := l.Summary.BestModel; best != nil && runfolder.PathExists(l.Dir, best.File) {
		fmt.Fprintf(out, "  %-19s %s, of %s\n", "best model", filepath.Join(l.Dir, best.File), report.NameVersion(l, best.Version))
	}
	if l.Summary.DDP == nil { // the result of a script for torchrun is its own checkpoint
		fmt.Fprintln(out, "next: "+suggestLoading(l.Dir))
	}
}

// chooseLogScope returns the part of the logs whose errors still matter when a run has ended with outcome.
func chooseLogScope(l *launch.Launch, out string, outcome error) launch.LogScope {
	summary, _, _ := record.ReadSummary(out) // the caller reports an error
	switch {
	case outcome != nil || checkRunResult(summary) != nil || !hasEnded(summary):
		return l.ChooseFailureScope()
	case len(summary.DepartedClients) == 0:
		return launch.WarningsSinceLastStart
	case l.IsUpdated:
		return launch.SinceLastStart
	}
	return l.ChooseFailureScope()
}

func printStartNote(term console.Terminal, l *launch.Launch) {
	if note := l.ReadStartNote(); note != "" {
		fmt.Fprintln(term.Err, "weir: warning: "+note)
	}
}

func hasEnded(s record.Summary) bool { return ending.Reason(s.StoppedBy).IsFinal() }

type launchStatusCmd struct {
	launchArg
	Processes bool `help:"Over ssh, say of each process whether it runs, with the end of its log after a failure. Fails unless all run."`
}

// Run shows what weir status shows.
func (c *launchStatusCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.withBackend(term, func(l *launch.Launch, b launch.Backend) error {
		if c.Processes {
			return printProcesses(ctx, term, b)
		}
		status, err := launchWatcher{launch: l, backend: b}.NewestStatus(ctx)
		if err != nil {
			return err
		}
		return printStatus(term.Out, status, web.ClientQuery{Page: 1})
	})
}

// printProcesses also fails if a process has finished: job scripts wait with a loop on it.
func printProcesses(ctx context.Context, term console.Terminal, b launch.Backend) error {
	lister, hasProcesses := b.(launch.ProcessLister)
	if !hasProcesses {
		return console.Usagef("--processes is for a launch over ssh: leave it out")
	}
	processes := lister.ListProcesses(ctx)
	fmt.Fprintln(term.Out, strings.Join(processes.Sentences, "\n"))
	if processes.Alive < len(processes.Sentences) {
		return errAlreadyReported
	}
	return nil
}

type launchStopCmd struct{ launchArg }

// Run ends the run, as weir nodes stop does.
func (c *launchStopCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.withBackend(term, func(_ *launch.Launch, b launch.Backend) error { return b.ControlRun(ctx, "stop") })
}

type launchLeadCmd struct {
	launchArg
	Node string `arg:"" help:"The node's name, as weir launch status shows it."`
}

// Run moves the leadership, as weir nodes lead does.
func (c *launchLeadCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.withBackend(term, func(l *launch.Launch, b launch.Backend) error {
		if l.Nodes > 0 && !slices.Contains(l.Plan.Nodes, c.Node) {
			return console.Usagef("%s has no node %q: choose one of %s", l.Name, c.Node, strings.Join(l.Plan.Nodes, ", "))
		}
		return b.ControlRun(ctx, "lead", c.Node)
	})
}

type launchScaleCmd struct {
	launchArg
	Workers int      `placeholder:"N" help:"The new number of workers."`
	Add     []string `placeholder:"DESTINATION" help:"Over ssh, add a worker on this machine. May be repeated."`
	Remove  []string `placeholder:"WORKER" help:"Over ssh, remove this worker, or the one on this machine. May be repeated."`
	Force   bool     `help:"Over ssh, give up a lost machine with its worker and its node. Its clients continue without their state."`
}

// Run changes the workers.
func (c *launchScaleCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.changeLaunch(ctx, term, func(l *launch.Launch, b launch.Backend) error {
		workers, namesMachines := c.Workers, len(c.Add)+len(c.Remove) > 0
		switch {
		case !l.Traits().NamesMachines && (namesMachines || c.Force):
			return console.Usagef("--add, --remove and --force are for a launch over ssh: use --workers")
		case namesMachines == (c.Workers != 0):
			return console.Usagef("give either --workers with at least 1, or over ssh --add and --remove")
		}
		if err := l.Plan.CheckWorkerCount(workers); err != nil && l.Nodes > 0 && !namesMachines {
			return err
		}
		err := b.Scale(ctx, launch.Resize{Workers: c.Workers, Add: c.Add, Remove: c.Remove, IsForced: c.Force})
		if namesMachines {
			workers = len(l.Plan.Workers)
		}
		if err == nil {
			_, err = fmt.Fprintf(term.Out, "%s has %s\n", l.Name, words.Count(workers, "worker"))
		}
		return err
	})
}
