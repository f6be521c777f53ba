package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/cli/console"
	"weir/cli/internal/alone"
	"weir/cli/internal/delivery"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/internal/dirlock"
	"weir/internal/finding"
	"weir/internal/words"
	"weir/problem/program"
	"weir/record"
)

// maxAddedMachines is how many machines weir launch scale can add to a launch of weir run.
const maxAddedMachines = 64

// hostedRun is weir run on machines that ssh reaches: weir launch ssh, start, wait and delete.
type hostedRun struct {
	*runCmd
	term    console.Terminal
	scratch string

	describeModel func(parameters int) string // nil unless weir has chosen the compression
}

func (r *hostedRun) run(ctx context.Context) error {
	began := time.Now()
	dir, out, err := r.createLaunch(ctx)
	if err != nil {
		return err
	}
	arg, silent := launchArg{dir}, console.Terminal{Out: io.Discard, Err: r.term.Err}
	if err := (&launchStartCmd{launchArg: arg}).Run(ctx, silent); err != nil {
		err = errors.Join(err, r.removeUnstartedLaunch(ctx, dir))
		if ctx.Err() == nil { // a launch that has trained already stays
			arg.nameKeptFolders(r.term)
		}
		return err
	}
	l, err := launch.Open(dir)
	if err != nil {
		return err
	}
	lock, err := lockCleanUp(l)
	if err != nil {
		return err
	}
	unlock := sync.OnceValue(lock.Close)
	defer unlock() //nolint:errcheck // it ends with the process
	fmt.Fprintf(r.term.Err, "%s is started. From another terminal, in this folder:\n  pause          %s\n  resume         %s --wait\n",
		l.Name, l.FormatCommand("pause"), l.FormatCommand("start"))
	if !r.DDP {
		fmt.Fprintf(r.term.Err, "  add a machine  %s --add HOST\n", l.FormatCommand("scale"))
	}
	wait := launchWaitCmd{launchFetchCmd: launchFetchCmd{arg, out}, commandStart: began, isCleanedUp: true, describeModel: r.describeModel}
	err = wait.Run(ctx, r.term)
	if err != nil && r.Compare {
		fmt.Fprintln(r.term.Err, "weir: --compare needs a run that finishes within this command, so it is left out")
	}
	if err != nil {
		failure, hasFailed := errors.AsType[*launch.Failure](err)
		if isPaused := hasFailed && failure.IsPaused; ctx.Err() == nil && !isPaused {
			arg.nameKeptFolders(r.term)
		}
		return err
	}
	if r.Compare {
		err = arg.withScriptBackend(r.term, func(l *launch.Launch, b launch.ScriptBackend) error {
			return r.printComparison(ctx, l, b, out, time.Since(began))
		})
	}
	if unlock() != nil || errors.Is(err, launch.ErrNotUndone) {
		arg.nameKeptFolders(r.term)
	} else {
		arg.cleanUp(ctx, r.term)
	}
	return err
}

// lockCleanUp is held by weir run while it follows its launch. No other command then cleans up, since --compare needs the machines.
func lockCleanUp(l *launch.Launch) (*dirlock.Folder, error) {
	return dirlock.Lock(l.JoinPath("locks", "clean-up"))
}

// cleanUp deletes a launch of weir run that has just been fetched, unless its result is in doubt.
func (a launchArg) cleanUp(ctx context.Context, term console.Terminal) {
	l, err := launch.Open(a.Dir)
	if err != nil { // another command has deleted it
		return
	}
	results, silent := l.ReadResults(), console.Terminal{Out: io.Discard, Err: term.Err}
	switch isWhole := hasFetchedEnd(results.Dir); {
	case isWhole && results.Missing != "": // a deletion would wait for that machine again
		fmt.Fprintf(term.Err, "weir: when all machines answer, %s removes the run from them; --force skips a lost one\n",
			l.FormatCommand("delete"))
	case !isWhole || (&launchDeleteCmd{launchArg: a}).Run(ctx, silent) != nil:
		a.nameKeptFolders(term)
	}
}

// nameKeptFolders says where the machines have their files of a run whose result is in doubt.
func (a launchArg) nameKeptFolders(term console.Terminal) {
	_ = a.withScriptBackend(term, func(l *launch.Launch, b launch.ScriptBackend) error { // the user may have deleted the launch
		fmt.Fprintf(term.Err, "weir: the machines keep their files of this run: %s --force removes them\n  %s\n",
			l.FormatCommand("delete"), strings.Join(b.ListFolders(), "\n  "))
		return nil
	})
}

func (a launchArg) withScriptBackend(term console.Terminal, use func(*launch.Launch, launch.ScriptBackend) error) error {
	return a.withBackend(term, func(l *launch.Launch, b launch.Backend) error {
		machines, isOverSSH := b.(launch.ScriptBackend)
		if !isOverSSH {
			return console.Usagef("%s is no launch over ssh", l.Dir)
		}
		return use(l, machines)
	})
}

// createLaunch returns the folders of the launch and of its results.
func (r *hostedRun) createLaunch(ctx context.Context) (dir, out string, err error) {
	name, err := r.chooseName()
	if err != nil {
		return "", "", err
	}
	ssh := &launchSSHCmd{
		Machines: r.Hosts, Hostfile: r.Hostfile, Set: r.Set, Name: name, GPUs: r.GPUs, Port: r.Port, shellFlags: r.shellFlags,
		isFromRun: true,
	}
	if ssh.copies, err = launch.ResolveCopies(r.Copy); err != nil {
		return "", "", err
	}
	machines, err := ssh.resolveMachines(ctx, r.term)
	if err != nil {
		return "", "", err
	}
	count := launch.CountSlots(machines)
	sections := runSections{count: count, clients: map[string]any{"maximum": count + maxAddedMachines, "concurrency": 0}}
	if r.DDP { // a machine is one client, and its ranks see all of its GPUs
		count, ssh.GPUs = len(machines), 0
		sections = runSections{count: count, clients: map[string]any{}}
		for i := range machines {
			sections.ranks, machines[i].Slots = append(sections.ranks, cmp.Or(r.GPUs, machines[i].Slots)), 0
		}
	}
	givenRanks := sections.ranks
	sections.ranks = nil
	var notes bytes.Buffer                              // they describe the config, which the measurement may change
	defer func() { _, _ = notes.WriteTo(r.term.Err) }() // as all that goes to the terminal
	write := func() (err error) {
		notes.Reset()
		if ssh.Config, err = r.writeConfig(r.scratch, sections); err != nil {
			return err
		}
		return ssh.writeLaunch(console.Terminal{Out: io.Discard, Err: &notes}, machines)
	}
	dir, out = filepath.Join(launch.DefaultParent, name), cmp.Or(r.Out, filepath.Join(runfolder.DefaultParent, name))
	if err := write(); err != nil {
		return "", "", err
	}
	if advice := r.adviseOnTokens(); advice != "" {
		fmt.Fprintln(r.term.Err, "weir: "+advice)
	}
	if ssh.Port, err = r.prepareLaunch(ctx, dir); err == nil && r.DDP {
		sections.ranks, sections.master, err = r.placeRanks(ctx, dir, givenRanks, ssh.Port)
	}
	if err == nil && (ssh.Port != r.Port || r.DDP) {
		err = write()
	}
	if err == nil && count > 1 && !r.setsCompression() {
		r.chooseCompression(ctx, dir, &sections)
		err = write()
	}
	if err != nil {
		return "", "", errors.Join(err, r.removeUnstartedLaunch(ctx, dir))
	}
	return dir, out, recordOut(dir, out, r.invocation)
}

// recordOut lets a later weir launch wait write the folder that this command would have.
func recordOut(dir, out, invocation string) error {
	l, err := launch.Open(dir)
	if err == nil {
		l.Invocation = invocation
		l.Out, err = filepath.Abs(out)
	}
	if err != nil {
		return err
	}
	return l.Save()
}

// prepareLaunch finds the mistakes that need no script, the quickest first. It returns the first port of the nodes.
func (r *hostedRun) prepareLaunch(ctx context.Context, dir string) (firstPort int, err error) {
	err = launchArg{dir}.withScriptBackend(r.term, func(l *launch.Launch, b launch.ScriptBackend) (err error) {
		if err = b.PrepareMachines(ctx); err != nil {
			return err
		}
		if firstPort, err = b.CheckPorts(ctx); err != nil {
			return err
		}
		return l.RecordCopies(ctx, r.term.Err)
	})
	return firstPort, err
}

// masterPortOffset takes the port of a job's master beyond the rows of ports that other launches try.
const masterPortOffset = 100

// placeRanks returns problem.ranks and problem.master. A machine for which the user has given no number has a rank for each GPU.
func (r *hostedRun) placeRanks(ctx context.Context, dir string, given []int, firstPort int) (ranks []int, master string, err error) {
	err = launchArg{dir}.withScriptBackend(r.term, func(l *launch.Launch, b launch.ScriptBackend) error {
		gpus, err := b.CountGPUs(ctx)
		if err != nil {
			return err
		}
		var places []string
		for i, m := range l.Machines {
			ranks = append(ranks, cmp.Or(given[i], gpus[m.Destination], 1))
			places = append(places, fmt.Sprintf("%d on %s", ranks[i], m.Destination))
		}
		port := program.MasterPort
		if firstPort != 0 {
			port = firstPort + masterPortOffset
		}
		master = net.JoinHostPort(l.Machines[0].Address, strconv.Itoa(port))
		fmt.Fprintf(r.term.Err, "ranks: %s\nweir: torch does not encrypt its own traffic. The ranks meet at %s, and listen only on the "+
			"network that leads there\n", words.ShortList(places), master)
		return nil
	})
	return ranks, master, err
}

// chooseCompression measures the links, and adds compression to sections unless the user's settings exclude it.
func (r *hostedRun) chooseCompression(ctx context.Context, dir string, sections *runSections) {
	var choice compressionChoice
	// After an error the start fails, and says why.
	_ = launchArg{dir}.withScriptBackend(r.term, func(_ *launch.Launch, b launch.ScriptBackend) (err error) {
		choice.bytesPerSecond, err = b.MeasureLinks(ctx)
		return err
	})
	chosen := *sections
	chosen.isCompressed, chosen.minCompressedParameters = true, choice.findMinParameters()
	if _, _, err := r.loadConfig(r.scratch, chosen); err == nil {
		*sections = chosen
		r.describeModel = choice.announceFrom(chosen.minCompressedParameters)
	}
}

// chooseName returns SCRIPT-N, with a number that neither a run nor a launch has.
func (r *hostedRun) chooseName() (string, error) {
	base, err := launch.ConvertName(r.nameScript())
	if err != nil || len(base) > 24 { // the number needs room too
		base = "script"
	}
	for n := 1; ; n++ {
		name := fmt.Sprint(base, "-", n)
		if !runfolder.PathExists(runfolder.DefaultParent, name) && !runfolder.PathExists(launch.DefaultParent, name) {
			return name, nil
		}
	}
}

// removeUnstartedLaunch removes a launch that has left at most weir itself on its machines.
func (r *hostedRun) removeUnstartedLaunch(ctx context.Context, dir string) error {
	return launchArg{dir}.withScriptBackend(r.term, func(l *launch.Launch, b launch.ScriptBackend) error {
		if l.HasSubmission() {
			return nil
		}
		_ = b.RemoveUnstarted(context.WithoutCancel(ctx)) // the start has named a machine that does not answer
		return os.RemoveAll(dir)
	})
}

// printComparison runs the script alone on the fastest machine, and prints both results.
func (r *hostedRun) printComparison(
	ctx context.Context, l *launch.Launch, b launch.ScriptBackend, out string, took time.Duration,
) error {
	loaded, err := record.Open(out)
	if err != nil {
		return err
	}
	fastest, isKnown := alone.FindFastest(loaded)
	i := slices.IndexFunc(l.Plan.Workers, func(w config.Worker) bool { return w.Clients.Has(uint32(fastest.Client)) })
	if !isKnown || i < 0 {
		return errors.New("--compare: the run has measured no machine that is still there")
	}
	worker := l.Plan.Workers[i].ID
	machine := b.NameMachine(worker)
	fmt.Fprintf(r.term.Err, "running the script alone on %s, the fastest machine\n", machine)
	runOnMachine := func(env []string, resultFile string, output io.Writer) ([]byte, map[string]int64, error) {
		return b.RunAlone(ctx, worker, launch.AloneCommand{Words: r.Command, Env: env, ResultFile: resultFile}, output)
	}
	baseline, err := alone.Run(out, loaded.Summary.Seed, runOnMachine)
	if err != nil {
		return err
	}
	baseline.Name = "alone on " + machine
	script, _ := delivery.Read(out)
	run := alone.NewOutcome(loaded, words.Count(loaded.Summary.Clients, "machine"), launch.FindScriptLog(out), script.ScriptResult)
	run.TrainingSeconds += script.ValidationSeconds // the run's clock stops at the last version
	run.Written = launch.ListDeliveredFiles(out, script)
	run.TotalSeconds = took.Seconds()
	if finding.Set(loaded.Summary.ListFindings()).Has(finding.AbsentSites) {
		run.Name += ", not all throughout"
	}
	lines := alone.Compare(loaded, baseline, run)
	return r.publishComparison(r.term.Out, out, lines, lines[len(lines)-1])
}
