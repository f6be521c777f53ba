package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"weir/cli/internal/launch"
	"weir/internal/words"
)

const (
	reachTimeout = 15 * time.Second
	// joinTimeout is how long a change watches its new workers. A slower trainer is no failure.
	joinTimeout = time.Minute
	// failedStartTime is how long a node that cannot start takes to exit.
	failedStartTime = time.Second
	// minReportedLoading is how long a prepared script may load before weir says that it waits for it.
	minReportedLoading = 5 * time.Second
	// usersReloadDelay lets the nodes read the new users, which they do every second.
	usersReloadDelay = 2 * time.Second
	// stopTimeoutSeconds exceeds the time for which a worker finishes its rounds by default.
	stopTimeoutSeconds = 60
)

// checkEnvironment runs the lines of --setup on each machine, and looks for the trainer on those of workers.
func (h *Hosts) checkEnvironment(ctx context.Context, processes []Process) error {
	return h.visitMachines(processes, io.Discard, func(machine string, own []Process, _ io.Writer) error {
		command, trainer := "true", h.settings.Trainer
		needsTrainer := slices.ContainsFunc(own, func(p Process) bool { // a worker's own flags may name another
			return p.Role == workerRole && !strings.Contains(strings.Join(p.Flags, " "), "problem")
		})
		// A relative path is a file of the project, and so may be a path in the machine's folder.
		if needsTrainer && trainer != "" && (path.IsAbs(trainer) && !strings.Contains(trainer, h.Dir+"/") ||
			!strings.Contains(trainer, "/")) {
			command = fmt.Sprintf("command -v %s || { echo %s >&2; exit 1; }", words.ShellQuote(trainer), words.ShellQuote(
				"has no "+trainer+" after the setup: let --setup activate its environment, as in '. ~/venv/bin/activate'"))
		}
		return h.runAfterSetup(ctx, machine, nil, command)
	})
}

// checkReach returns an error if a worker's machine cannot connect to any node.
func (h *Hosts) checkReach(ctx context.Context, workers []Process) error {
	return h.visitMachines(workers, io.Discard, func(machine string, own []Process, _ io.Writer) error {
		command := fmt.Sprintf("./weir launch step reach %s --wait=%v", launch.ClusterFile, reachTimeout)
		if why := launch.FindUnreachable(h.runRemotely(ctx, machine, nil, nil, h.inDir(command))); why != "" {
			return fmt.Errorf("%s on %s %s: open the port, or give the nodes addresses that all machines reach", own[0].ID, machine, why)
		}
		return nil
	})
}

// formatStart returns the command that starts a process, unless it runs.
func (h *Hosts) formatStart(p Process) string {
	own := h.runDir + "/" + p.ID
	args := []string{
		"./weir", p.Role, "--id", p.ID, "--config", h.settings.Config, "--cluster", launch.ClusterFile, "--dir", own, "--insecure",
	}
	if h.Keys != "" {
		args = append(args[:len(args)-1], "--keys", launch.KeysFolder+"/"+p.ID)
	}
	prepare := `if [ -f $i.log ] && [ ! -L $i.log ]; then mkdir -p state; rm -f state/$i.log; mv $i.log state/; fi; mkdir -p $s; ` +
		`rm -f $i.pid $o.exit $o.public; touch $o.log; ln -sf $o.log $i.log; wc -l <$o.log >$o.begin; echo $s >$i.run; ` +
		`printf '%s\n' "$PWD" ` + words.ShellQuote(h.settings.Source) + ` >$o.origin; `
	if !h.settings.IsPrivate {
		prepare += "touch $o.public; "
	}
	// A shell stays beside the process, to record its exit status.
	start := fmt.Sprintf(`nohup sh -c '"$@" & echo $! >%s.pid; wait $!; echo $? >%s.exit' sh %s >>$o.log 2>&1 </dev/null &`,
		p.ID, own, quoteWords(slices.Concat(args, p.Flags)...))
	return fmt.Sprintf("i=%s s=%s o=%s; if %s; then echo $i runs already; else %s%s echo $i started; fi; ",
		p.ID, h.runDir, own, isAliveCommand, prepare, start)
}

func (h *Hosts) startTogether(ctx context.Context, processes []Process) error {
	return h.visitMachines(processes, h.Term.Out, func(machine string, own []Process, out io.Writer) error {
		var command strings.Builder
		for _, p := range own {
			command.WriteString(h.formatStart(p))
		}
		return h.runAfterSetup(ctx, machine, out, h.inDir(command.String()))
	})
}

// startProcesses starts the nodes, and then the workers if they reach them.
func (h *Hosts) startProcesses(ctx context.Context, processes []Process) error {
	nodes, workers := selectRole(processes, nodeRole), selectRole(processes, workerRole)
	if err := h.startTogether(ctx, nodes); err != nil {
		return err
	}
	if len(nodes) > 0 { // otherwise somebody may start them later
		if err := h.checkReach(ctx, workers); err != nil {
			return cmp.Or(h.inspectProcesses(ctx, nodes).findInPhases(phaseFailed, phaseFinished), err)
		}
	}
	return h.startTogether(ctx, workers)
}

// awaitWorkers returns when the workers among processes have joined the run, or one process has failed.
func (h *Hosts) awaitWorkers(ctx context.Context, processes []Process) error {
	began, notes := time.Now(), launch.NotePrinter{Out: h.Term.Err}
	return launch.PollUntil(ctx, func() (bool, error) {
		in := h.inspectProcesses(ctx, processes)
		if in.findOutcome() != "" {
			return true, nil
		}
		if err := in.findInPhases(phaseFailed); err != nil || in.countAlive(nodeRole) == 0 {
			return true, err
		}
		status := h.readStatus(ctx, in)
		var loading []string
		for _, p := range selectRole(processes, workerRole) {
			if !launch.HasJoined(status, p.ID) {
				loading = append(loading, p.Machine)
			}
		}
		if h.hasPackage && loading != nil && time.Since(began) > minReportedLoading { // only weir run sends the package
			notes.PrintNew("the script is loading on " + words.ListMachines(loading))
		}
		// Without any worker, only an answer or some time shows that the nodes have started.
		return loading == nil && (status != nil || time.Since(began) > failedStartTime) || time.Since(began) > joinTimeout, nil
	})
}

// stopProcesses stops the workers, and then the nodes. All of a role get their signal before any is
// waited for, so that the run does not continue with some of its clients.
func (h *Hosts) stopProcesses(ctx context.Context, processes []Process, out io.Writer) (err error) {
	const signal = `if ` + isAliveCommand + `; then touch $i.stopping; kill -TERM $p || true; else echo $i does not run; fi`
	timeout := stopTimeoutSeconds + h.settings.DrainSeconds
	await := fmt.Sprintf(`rm $i.stopping 2>/dev/null || continue; n=0; while %s; do n=$((n + 1)); `+
		`if [ $n -gt %d ]; then echo $i still runs after %d s, process $p >&2; exit 1; fi; sleep .25; done; echo $i has ended`,
		isAliveCommand, 4*timeout, timeout)
	for _, role := range []string{workerRole, nodeRole} {
		var roleErr error
		for _, command := range []string{signal, await} {
			visitErr := h.visitMachines(selectRole(processes, role), out, func(machine string, own []Process, out io.Writer) error {
				return h.runRemotely(ctx, machine, nil, out, "cd "+h.Dir+" 2>/dev/null || exit 0; "+loopOver(own, command))
			})
			roleErr = cmp.Or(roleErr, visitErr)
		}
		err = errors.Join(err, roleErr)
	}
	return err
}

// workerChange is a change of the workers of Hosts.
type workerChange struct {
	next     []Process // all processes afterwards
	moves    []launch.Move
	isForced bool
	// keepsOthers stops only the workers that are removed. No client moves then.
	keepsOthers bool
	// install gives a new machine weir and the run's own project.
	install func(ctx context.Context, machine string) error
	// save and restore write this machine's files for the new workers, and for the old ones.
	save, restore func() error
}

// checkChange refuses a change that needs a machine that does not answer. It returns the moves that are
// possible.
func (h *Hosts) checkChange(in inspection, c workerChange) ([]launch.Move, error) {
	if in.findOutcome() != "" {
		return nil, errors.New("the run has ended, so its workers stay as they are")
	}
	moves := slices.Clone(c.moves)
	for _, s := range in {
		switch isRemoved := !slices.Contains(listIDs(c.next), s.ID); {
		case s.err == nil || s.Role == nodeRole: // a node gets the new keys with its next start
		case isRemoved && h.settings.IsPrivate:
			return nil, fmt.Errorf("%s has its clients' privacy accounts, so they cannot move while its machine does not answer: %w",
				s.ID, s.err)
		case isRemoved && c.isForced:
			moves = slices.DeleteFunc(moves, func(m launch.Move) bool { return m.From == s.ID })
			fmt.Fprintf(h.Term.Err, "weir: warning: the clients of %s continue without their state\n", s.ID)
		case !c.isForced || slices.ContainsFunc(moves, func(m launch.Move) bool { return m.From == s.ID }):
			return nil, fmt.Errorf("%w\nnothing is changed: if that machine is lost, remove %s with --force, without its clients' state",
				s.err, s.ID)
		default: // a second lost worker, which is removed next
			moves = slices.DeleteFunc(moves, func(m launch.Move) bool { return m.To == s.ID })
		}
	}
	return moves, nil
}

// changeWorkers checks all that it can while the run goes on. After a later failure, the old workers continue.
func (h *Hosts) changeWorkers(ctx context.Context, in inspection, c workerChange) error {
	moves, err := h.checkChange(in, c)
	if err != nil {
		return err
	}
	old, alive := in.selectProcesses(isAnswering), in.selectProcesses(isAlive)
	added := slices.DeleteFunc(slices.Clone(c.next), func(p Process) bool { return slices.Contains(listIDs(h.Processes), p.ID) })
	both := slices.Concat(old, added)
	next := slices.DeleteFunc(slices.Clone(c.next), func(p Process) bool { return !slices.Contains(listIDs(both), p.ID) })
	if err := h.prepareMachines(ctx, next, added, c.install); err != nil {
		return fmt.Errorf("%w\nnothing is changed", err)
	}
	if in.countAlive(nodeRole) > 0 {
		if err := h.checkReach(ctx, added); err != nil {
			return fmt.Errorf("%w\nnothing is changed", err)
		}
	}
	var movesBack []launch.Move
	stopped, started := both, next
	if c.keepsOthers { // a restart would cost their scripts their variables
		stopped = slices.DeleteFunc(slices.Clone(old), func(p Process) bool { return slices.Contains(listIDs(next), p.ID) })
		// The run may have ended while a new machine got its files. A script that started again would spoil its result.
		started = slices.DeleteFunc(slices.Clone(next), func(p Process) bool {
			return p.Role == workerRole && slices.Contains(listIDs(alive), p.ID)
		})
	}
	if err = h.moveClients(ctx, stopped, moves); err == nil {
		movesBack = launch.ReverseMoves(moves)
		err = h.restartWorkers(ctx, next, started, c.save)
	}
	if err == nil {
		return nil
	}
	return launch.UndoChange(ctx, err, func(ctx context.Context) error {
		answering := h.inspectProcesses(ctx, both).selectProcesses(isAnswering) // a lost machine may be the cause
		isLost := func(p Process) bool { return !slices.Contains(listIDs(answering), p.ID) }
		return errors.Join(h.moveClients(ctx, answering, movesBack),
			h.restartWorkers(ctx, slices.DeleteFunc(old, isLost), slices.DeleteFunc(alive, isLost), c.restore))
	})
}

func (h *Hosts) prepareMachines(ctx context.Context, all, added []Process, install func(context.Context, string) error) error {
	err := h.checkEnvironment(ctx, all)
	for _, p := range added {
		if err == nil {
			err = install(ctx, p.Machine)
		}
		if err == nil {
			err = h.sendFile(ctx, p.Machine, launch.CopyFile(h.ClusterFile), launch.ClusterFile, "600")
		}
	}
	return err
}

// restartWorkers sends the files that save writes to all processes, and then starts some.
func (h *Hosts) restartWorkers(ctx context.Context, all, started []Process, save func() error) error {
	if err := save(); err != nil {
		return err
	}
	if err := cmp.Or(h.sendCluster(ctx, all), launch.AwaitDelay(ctx, usersReloadDelay)); err != nil {
		return err
	}
	if err := h.startTogether(ctx, started); err != nil {
		return err
	}
	return h.awaitWorkers(ctx, started)
}

// moveClients stops the workers among processes, and copies the files of clients between them.
func (h *Hosts) moveClients(ctx context.Context, processes []Process, moves []launch.Move) error {
	if err := h.stopProcesses(ctx, selectRole(processes, workerRole), io.Discard); err != nil {
		return err
	}
	for _, m := range moves {
		from, to := slices.Index(listIDs(processes), m.From), slices.Index(listIDs(processes), m.To)
		if from < 0 || to < 0 {
			continue
		}
		files := launch.VerifyInTransit(h.newRemoteInput(ctx, processes[from].Machine,
			fmt.Sprintf("./weir launch step hand-over %s/%s %s", h.runDir, m.From, m.Clients)))
		if err := h.runRemotely(ctx, processes[to].Machine, files, nil,
			h.inDir("./weir launch step receive "+h.runDir+"/"+m.To)); err != nil {
			return fmt.Errorf("moving clients from %s to %s: %w", m.From, m.To, err)
		}
	}
	return nil
}
