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
	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/internal/finding"
	"weir/internal/words"
	"weir/record"
)

// maxAddedMachines is how many machines weir launch scale can add to a launch of weir run.
const maxAddedMachines = 64

// hostedRun is weir run on machines that ssh reaches: weir launch ssh, start, wait and delete.
type hostedRun struct {
	*runCmd
	term    console.Terminal
	scratch string
}

func (r hostedRun) run(ctx context.Context) error {
	began := time.Now()
	dir, out, err := r.createLaunch(ctx)
	if err != nil {
		return err
	}
	arg, silent := launchArg{dir}, console.Terminal{Out: io.Discard, Err: r.term.Err}
	if err := (&launchStartCmd{launchArg: arg}).Run(ctx, silent); err != nil {
		return errors.Join(err, removeUnstartedLaunch(dir))
	}
	l, err := launch.Open(dir)
	if err != nil {
		return err
	}
	wait := l.FormatCommand("wait") + " --out " + display.ShellQuote(out)
	fmt.Fprintf(r.term.Err, "%s is started. From another terminal, in this folder:\n  pause          %s\n  resume         %s && %s\n"+
		"  add a machine  %s --add HOST\n", l.Name, l.FormatCommand("pause"), l.FormatCommand("start"), wait, l.FormatCommand("scale"))
	err = (&launchWaitCmd{launchFetchCmd: launchFetchCmd{arg, out}}).Run(ctx, r.term)
	if ctx.Err() != nil {
		fmt.Fprintf(r.term.Err, "weir: the run continues on its machines: %s follows it again, and %s ends it\n", wait, l.FormatCommand("stop"))
	}
	if err != nil && r.Compare {
		fmt.Fprintln(r.term.Err, "weir: --compare needs a run that finishes within this command, so it is left out")
	}
	if err != nil {
		return err
	}
	if r.Compare {
		err = arg.withBackend(r.term, func(l *launch.Launch, b launch.Backend) error {
			return r.printComparison(ctx, l, b, out, time.Since(began))
		})
	}
	if deleteErr := (&launchDeleteCmd{launchArg: arg}).Run(ctx, silent); deleteErr != nil {
		fmt.Fprintf(r.term.Err, "weir: the machines keep their files of this run: %s --force removes them\n", l.FormatCommand("delete"))
	}
	return err
}

// createLaunch returns the folders of the launch and of its results.
func (r hostedRun) createLaunch(ctx context.Context) (dir, out string, err error) {
	name, err := r.chooseName()
	if err != nil {
		return "", "", err
	}
	ssh := &launchSSHCmd{
		Machines: r.Hosts, Hostfile: r.Hostfile, Set: r.Set, Name: name, GPUs: r.GPUs, Port: r.Port, shellFlags: r.shellFlags,
	}
	machines, err := ssh.resolveMachines(ctx, r.term)
	if err != nil {
		return "", "", err
	}
	count := launch.CountSlots(machines)
	clients := map[string]any{"maximum": count + maxAddedMachines, "concurrency": 0}
	if ssh.Config, err = r.writeConfig(r.scratch, count, clients); err != nil {
		return "", "", err
	}
	dir, out = filepath.Join(launch.DefaultParent, name), cmp.Or(r.Out, filepath.Join(runfolder.DefaultParent, name))
	return dir, out, ssh.writeLaunch(console.Terminal{Out: io.Discard, Err: r.term.Err}, machines)
}

// chooseName returns SCRIPT-N, with a number that neither a run nor a launch has.
func (r hostedRun) chooseName() (string, error) {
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

// removeUnstartedLaunch removes the folder of a launch that has left nothing on its machines.
func removeUnstartedLaunch(dir string) error {
	if l, err := launch.Open(dir); err != nil || l.HasSubmission() {
		return nil //nolint:nilerr // the folder stays
	}
	return os.RemoveAll(dir)
}

// printComparison runs the script alone on the fastest machine, and prints both results.
func (r hostedRun) printComparison(ctx context.Context, l *launch.Launch, b launch.Backend, out string, took time.Duration) error {
	loaded, err := record.Open(out)
	if err != nil {
		return err
	}
	runner, canRun := b.(launch.AloneRunner)
	fastest, isKnown := alone.FindFastest(loaded)
	i := slices.IndexFunc(l.Plan.Workers, func(w config.Worker) bool { return w.Clients.Has(uint32(fastest.Client)) })
	if !canRun || !isKnown || i < 0 {
		return errors.New("--compare: the run has measured no machine that is still there")
	}
	worker := l.Plan.Workers[i].ID
	machine := runner.NameMachine(worker)
	fmt.Fprintf(r.term.Err, "running the script alone on %s, the fastest machine\n", machine)
	baseline, err := alone.Run(out, loaded.Summary.Seed, func(env []string, resultFile string, output io.Writer) ([]byte, error) {
		return runner.RunAlone(ctx, worker, launch.AloneCommand{Words: r.Command, Env: env, ResultFile: resultFile}, output)
	})
	if err != nil {
		return err
	}
	baseline.Name = "alone on " + machine
	run := alone.NewOutcome(loaded, words.Count(loaded.Summary.Clients, "machine"), launch.FindScriptLog(out))
	run.TotalSeconds = took.Seconds()
	if finding.Set(loaded.Summary.ListFindings()).Has(finding.AbsentSites) {
		run.Name += ", not all throughout"
	}
	_, err = io.WriteString(r.term.Out, strings.Join(alone.Compare(loaded, baseline, run), "\n")+"\n")
	return err
}
