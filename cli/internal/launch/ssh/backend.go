package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/local"
	"weir/coordinator/web"
	"weir/internal/build"
	"weir/internal/logline"
	"weir/internal/words"
	"weir/record"
)

// Launcher launches over ssh.
var Launcher = launch.Launcher{
	WriteFiles:   func(l *launch.Launch, p launch.Project) error { return layout{l}.writeFiles(p) },
	FormatSubmit: func(l *launch.Launch) string { return l.FormatCommand("start") },
	NewBackend: func(l *launch.Launch, term console.Terminal, run launch.Runner) launch.Backend {
		term.Err = l.NameMachinesIn(term.Err)
		return &backend{layout: layout{l}, run: run, term: term}
	},
}

// layout is a launch as ssh has it: which process runs on which machine.
type layout struct{ *launch.Launch }

// backend is the Backend that runs a launch on Hosts, in a folder of its own on each machine.
type backend struct {
	layout
	run              launch.Runner
	term             console.Terminal
	lingering, stuck stopwatch
	saving, offline  stopwatch
	lost             stopwatch
	observed         inspection // by the last Observe
}

// maxOfflineTime is how long weir run waits while no machine answers, as on a laptop without its network.
const maxOfflineTime = time.Hour

// listHostProcesses returns the nodes, and every worker that the run has had.
func (l layout) listHostProcesses() (all []Process) {
	if l.Roles != nil {
		return l.listRoleProcesses()
	}
	flags := launch.AddResumeFlag(l.Launch, "--job")
	if path.IsAbs(l.Data) {
		flags = append(flags, "--data="+l.Data)
	} else if l.Data != "" {
		flags = append(flags, "--data="+path.Join("../..", strings.TrimPrefix(l.Data, "~/")))
	}
	for _, id := range l.Plan.Nodes {
		all = append(all, Process{nodeRole, id, l.locateNode(id).Destination, slices.Clip(flags)})
	}
	flags = append(flags, "--send-errors") // all machines of a launch have one owner
	if l.IsDDP {                           // its script resumes from its own files, so the open round is of no use
		flags = append(flags, "--drain=0s")
	} else if l.DrainSeconds > 0 {
		flags = append(flags, fmt.Sprintf("--drain=%ds", l.DrainSeconds))
	}
	for i, m := range slices.Concat(l.Machines, l.AddedMachines) {
		needs := l.Needs
		if !l.HasClientPerSlot() {
			needs.Processes = m.Slots
		} else if m.Slots > 1 && needs.GPUs == 0 {
			needs.GPUs, needs.AssignsDevices = m.Slots, true
		}
		all = append(all, Process{workerRole, l.Plan.NameWorker(i), m.Destination, slices.Concat(flags, needs.BuildWorkerFlags(nil))})
	}
	return all
}

func (l layout) listWorkerIDs() (ids []string) {
	for _, w := range l.Plan.Workers {
		ids = append(ids, w.ID)
	}
	return ids
}

func (s *backend) newHosts(l layout) *Hosts {
	isRemoved := func(p Process) bool { return p.Role == workerRole && !slices.Contains(l.listWorkerIDs(), p.ID) }
	h := &Hosts{
		Term: console.Terminal{Out: io.Discard, Err: s.term.Err}, Run: s.run,
		Processes:   slices.DeleteFunc(l.listHostProcesses(), isRemoved),
		Dir:         l.NameRemoteFolder(),
		ClusterFile: l.JoinPath(launch.ClusterFile), Keys: l.JoinPath(launch.KeysFolder),
		runDir: launch.StateFolder, projectDir: launch.ProjectFolder, hasPackage: l.IsFromRun,
		settings: hostSettings{
			Trainer: l.Trainer, Source: l.Source, IsPrivate: l.IsPrivate, DrainSeconds: l.DrainSeconds, Environment: l.Environment,
		},
	}
	if r := l.Roles; r != nil {
		h.Processes, h.Dir, h.ClusterFile, h.Keys = l.listRoleProcesses(), r.Dir, r.ClusterFile, r.Keys
		h.runDir, h.projectDir = r.RunFolder, r.RunFolder+"/"+launch.ProjectFolder
	}
	h.settings.Config = h.projectDir + "/" + record.ConfigFile
	return h
}

// ListProcesses implements launch.ProcessLister.
func (s *backend) ListProcesses(ctx context.Context) launch.ProcessList {
	h := s.newHosts(s.layout)
	in := h.inspectProcesses(ctx, h.Processes)
	list := launch.ProcessList{Alive: len(in.selectProcesses(isAlive)), AliveWorkers: in.countAlive(workerRole)}
	list.IsUnderWay = in.hasVersion() && in.findOutcome() == ""
	for _, p := range in {
		_, sentence := in.describeProcess(p)
		list.Sentences = append(list.Sentences, launch.MaskLines(sentence))
	}
	return list
}

// ReadStatus implements launch.StatusReader.
func (s *backend) ReadStatus(ctx context.Context) *web.Status {
	return s.newHosts(s.layout).readFirstStatus(ctx)
}

// inspectLaunch returns the state of the present processes, or an error if none was ever started.
func (s *backend) inspectLaunch(ctx context.Context) (*Hosts, inspection, error) {
	h := s.newHosts(s.layout)
	if !s.HasSubmission() {
		return h, nil, console.Usagef("%s has not been started: %s", s.Name, s.FormatCommand("start"))
	}
	return h, h.inspectProcesses(ctx, h.Processes), ctx.Err()
}

// installProject gives a machine weir, the project and the files of --copy, unless it has them.
func (s *backend) installProject(ctx context.Context, machine string) error {
	if err := s.installArchive(ctx, machine); err != nil {
		return err
	}
	if h := s.newHosts(s.layout); s.Roles != nil {
		return h.runRemotely(ctx, machine, nil, nil, h.inDir("./weir launch step link-own "+h.projectDir+" ."))
	}
	return s.newCopier().installCopies(ctx, machine, launch.ProjectFolder)
}

func (s *backend) installArchive(ctx context.Context, machine string) error {
	h := s.newHosts(s.layout)
	var out strings.Builder
	err := h.runRemotely(ctx, machine, nil, &out,
		fmt.Sprintf(`if grep -qs '^%s' %s/%s/%s; then echo has-project; fi`, s.UpdateDigest, h.Dir, h.projectDir, launch.UnpackedMarker))
	if err != nil || strings.Contains(out.String(), "has-project") {
		return err
	}
	if err := s.installWeir(ctx, machine); err != nil {
		return err
	}
	command := "./weir launch step install " + h.projectDir
	if s.Roles != nil {
		command += " --own=."
	}
	return h.runRemotely(ctx, machine, launch.CopyFile(s.JoinPath(launch.ProjectFile)), nil, h.inDir(command))
}

// installWeir gives a machine's folder this build of weir, and for weir run the Python package that it contains.
func (s *backend) installWeir(ctx context.Context, machine string) error {
	h := s.newHosts(s.layout)
	if err := h.installBinary(ctx, machine); err != nil || !h.hasPackage {
		return err
	}
	return h.runRemotely(ctx, machine, nil, nil, h.inDir("./weir launch step package "+launch.PackageFolder))
}

// installBinary sends this program. If the machine has that build, as from the same wheel, it uses its own, and so may
// have another system than this one.
func (h *Hosts) installBinary(ctx context.Context, machine string) error {
	var out strings.Builder
	// Before the first project, only PrepareMachines can have put weir there.
	err := h.runAfterSetup(ctx, machine, &out, "umask 077; mkdir -p "+h.Dir+"; "+h.inDir(fmt.Sprintf(
		`if [ ! -e %[2]s ] && [ "$(./weir launch step build 2>/dev/null)" = %[1]s ]; then echo has-weir; `+
			`elif w=$(command -v weir) && [ "$("$w" launch step build)" = %[1]s ]; then `+
			`rm -f weir; { ln -L "$w" weir || cp "$w" weir; } && echo has-weir; fi`, words.ShellQuote(build.Version()), launch.ProjectFolder)))
	if err != nil || strings.Contains(out.String(), "has-weir") {
		return err
	}
	self, err := os.Executable()
	if err == nil {
		err = h.sendFile(ctx, machine, launch.CopyFile(self), launch.BinaryFile, "755")
	}
	if err != nil {
		return err
	}
	if err := h.runRemotely(ctx, machine, nil, nil, h.inDir("./weir launch step build")); err != nil {
		return fmt.Errorf("%w\nthis machine's weir does not run there: install %s there, and put it on the PATH with --setup", err,
			build.Version())
	}
	return nil
}

// Start implements launch.Backend. A run that has begun continues on the machines that answer.
func (s *backend) Start(ctx context.Context) error {
	if _, err := s.FormatSecrets(); err != nil {
		return err
	}
	if err := cmp.Or(s.reloadRoles(), s.locateStoredRun(ctx)); err != nil {
		return err
	}
	h, isNew := s.newHosts(s.layout), !s.HasSubmission()
	in := h.inspectProcesses(ctx, h.Processes)
	if err := in.checkNoOtherRun(); err != nil {
		return err
	}
	if s.IsDDP && !isNew {
		var err error
		if in, err = s.renewJob(ctx, h, in); err != nil {
			return err
		}
	}
	processes := in.selectProcesses(isAnswering)
	if in.findOutcome() != "" {
		return s.RefuseFinished()
	}
	if err := in.findInPhases(phaseUnreachable); err != nil && (isNew || len(selectRole(processes, nodeRole)) <= len(s.Plan.Nodes)/2) {
		return err
	}
	(&launch.NotePrinter{Out: s.term.Err}).PrintNew(in.listInPhases(phaseUnreachable)...)
	if err := h.checkEnvironment(ctx, processes); err != nil {
		return err
	}
	if !isNew {
		if stopped, err := s.upgradeMachines(ctx, h, in); err != nil {
			return err
		} else if len(stopped) > 0 { // a failed start must stop them again
			in = h.inspectProcesses(ctx, h.Processes)
		}
	} else if err := h.checkGPUs(ctx, processes); err != nil {
		return err
	}
	err := s.installAndStart(ctx, h, processes)
	if lost := in.findInPhases(phaseUnreachable); err == nil && lost != nil && s.Roles != nil { // the user has asked for each process
		return fmt.Errorf("%w\nthe processes of the other machines are started", lost)
	} else if err == nil {
		return nil
	}
	if isNew && s.IsFromRun {
		err = s.explainFailedStart(ctx, h, err)
	}
	return launch.UndoChange(ctx, err, func(ctx context.Context) error {
		started := in.selectProcesses(func(p processState) bool { return isAnswering(p) && !isAlive(p) })
		if err := h.stopProcesses(ctx, started, io.Discard); err != nil || !isNew || h.inspectProcesses(ctx, processes).hasVersion() {
			return err
		}
		if err := s.Delete(ctx, false); err != nil {
			return err
		}
		return os.RemoveAll(s.JoinPath(launch.SubmissionFile))
	})
}

func (s *backend) installAndStart(ctx context.Context, h *Hosts, processes []Process) error {
	if err := cmp.Or(s.SaveSubmission(launch.Submission{}), s.ReopenResults(), s.writeCluster()); err != nil {
		return err
	}
	if err := s.newCopier().fillCopyStores(ctx, processes); err != nil {
		return err
	}
	for _, own := range groupByMachine(processes) {
		if err := s.installProject(ctx, own[0].Machine); err != nil {
			return err
		}
	}
	if err := h.sendCluster(ctx, processes); err != nil {
		return err
	}
	if err := h.startProcesses(ctx, processes); err != nil {
		return err
	}
	return h.awaitWorkers(ctx, processes)
}

// Pause implements launch.Backend.
func (s *backend) Pause(ctx context.Context) error {
	h, in, err := s.inspectLaunch(ctx)
	if err != nil {
		return err
	}
	(&launch.NotePrinter{Out: s.term.Err}).PrintNew(in.listInPhases(phaseUnreachable)...)
	if len(in.selectProcesses(isAnswering)) == 0 {
		return errors.New("no machine answers, so nothing is paused")
	}
	if s.IsDDP {
		return h.stopJob(ctx, in)
	}
	alive := in.selectProcesses(isAlive)
	if err := h.stopProcesses(ctx, alive, io.Discard); err != nil {
		return err
	}
	// A stuck script has taken no step in its round, and no longer wait would end that round.
	hasLostSteps := func(p processState) bool {
		return logline.DrainTimedOut.IsIn(p.logEnd) && !s.IsWorkerStuck(ctx, s, p.ID)
	}
	if late := h.inspectProcesses(ctx, selectRole(alive, workerRole)).selectProcesses(hasLostSteps); len(late) > 0 {
		fmt.Fprintf(s.term.Err, "weir: warning: %s stopped within a round, whose steps may be lost: "+
			"to make later pauses wait longer, continue with %s --drain TIME\n", words.ShortList(listIDs(late)), s.FormatCommand("start"))
	}
	return nil
}

// Observe implements launch.Backend. A run continues while it has a worker and a majority of its nodes.
func (s *backend) Observe(ctx context.Context) (launch.State, error) {
	h, in, err := s.inspectLaunch(ctx)
	if err != nil {
		return launch.State{}, err
	}
	s.observed = in
	isOffline := s.IsFromRun && len(in.selectProcesses(isAnswering)) == 0
	if offlineTime := s.offline.measureDuration(isOffline); isOffline {
		s.stuck, s.lingering = stopwatch{}, stopwatch{} // the machines may answer again one by one
		return s.describeOffline(offlineTime), nil
	}
	state := launch.State{Status: h.readStatus(ctx, in), Notes: in.listInPhases(phaseUnreachable, phaseSaving)}
	if s.HasClientPerSlot() {
		state.Notes = append(in.listSilentMachines(), s.describeEndingScripts(in)...)
	}
	resume := "\ncontinue with " + s.FormatCommand("start")
	if s.IsDDP {
		if why := s.findJobFailure(in, state); why != "" {
			return launch.State{Stage: launch.Failed, Why: why}, nil
		}
	}
	hasEnded, isIdle := in.findOutcome() != "", len(in.selectProcesses(isAlive)) == 0
	isEnding := in.findInPhases(phaseSaving, phaseFinished) != nil
	isStuck := !hasEnded && !isEnding && (in.countAlive(workerRole) == 0 || in.countAlive(nodeRole) <= len(s.Plan.Nodes)/2)
	lingerTime := s.lingering.measureDuration(hasEnded && in.findInPhases(phaseSaving) == nil)
	stuckTime := s.stuck.measureDuration(isStuck || isIdle)
	switch failure := in.findInPhases(phaseFailed); {
	case hasEnded && (isIdle || lingerTime > lingerTimeout):
		state.Stage = launch.Finished
		// The record says why a run has failed, and the delivery whether a script's result has needed that worker.
		if isBroken := in.hasBrokenWorker() && !in.hasRunFailed(); isBroken && s.HasClientPerSlot() {
			state.Notes = append(state.Notes, in.listInPhases(phaseFailed)...)
		} else if isBroken {
			state.Stage, state.Why = launch.Failed, failure.Error()
		}
	case hasEnded || state.Status != nil && state.Status.Stopped != "":
		if lingerTime > launch.MaxWaitInterval {
			state.Notes = append(state.Notes,
				"the run has ended; waiting up to a minute for "+words.ShortList(listIDs(in.selectProcesses(isAlive))))
		}
	case failure != nil && (isStuck || in.hasBrokenWorker()):
		state.Stage, state.Why = launch.Failed, failure.Error()+resume+", or send corrected code with "+s.FormatCommand("update")
	case isIdle && in.findInPhases(phaseStopped) != nil:
		state.Stage, state.Why = launch.Failed, s.Name+" is paused: continue with "+s.FormatCommand("start")+" --wait"
	case isStuck && in.findInPhases(phaseUnreachable) == nil || stuckTime > launch.MaxSilence:
		state.Stage, state.Why = launch.Failed, "the run lacks a worker or a majority of its nodes"+resume
		fallthrough
	default:
		if s.IsDDP { // no machine can return to its job
			break
		}
		if in.findInPhases(phaseUnreachable) != nil {
			state.Notes = append(state.Notes, fmt.Sprintf("when a machine is back: %s; if it is lost: %s --remove MACHINE --force",
				s.FormatCommand("start"), s.FormatCommand("scale")))
		}
		for _, p := range in {
			if phase, _ := in.describeProcess(p); phase >= phaseStopped {
				state.Notes = append(state.Notes, fmt.Sprintf("%s on %s does not run: %s starts it", p.ID, p.Machine,
					s.FormatCommand("start")))
			}
		}
	}
	return state, nil
}

// describeOffline returns the state of a run of which nothing is known.
func (s *backend) describeOffline(offlineTime time.Duration) launch.State {
	if offlineTime > maxOfflineTime {
		return launch.State{Stage: launch.Failed, Why: "no machine has answered over ssh for an hour, but the run may continue on them: " +
			s.FormatCommand("wait") + " follows it again"}
	}
	return launch.State{Notes: []string{"no machine answers over ssh, so this one may be offline. The run does not need it, " +
		"and weir keeps trying for an hour; if the machines have restarted, use " + s.FormatCommand("start")}}
}

// ControlRun implements launch.Backend.
func (s *backend) ControlRun(ctx context.Context, command ...string) error {
	h, in, err := s.inspectLaunch(ctx)
	if err != nil {
		return err
	}
	return s.controlNodes(ctx, h, in, s.term.Out, command...)
}

// Fetch implements launch.Backend. The record of one node is enough.
func (s *backend) Fetch(ctx context.Context, dir string, stage launch.Stage) error {
	if s.HasClientPerSlot() {
		s := s.skipSilentMachines()
		return scriptFetch{s, s.newHosts(s.layout), dir}.fetchAll(ctx, stage)
	}
	err := s.fetchProcesses(ctx, dir, s.chooseAllResults)
	mayHaveRun := func(p processState) bool { return !isAnswering(p) || p.runDir != "" }
	if err != nil && s.Roles != nil && s.observed != nil && !slices.ContainsFunc(s.observed, mayHaveRun) { // its launch cannot know that
		return console.Usagef("the machines have no run %s in the folder %s: %s begins it",
			s.Roles.RunName, s.Roles.Dir, s.FormatCommand("start"))
	}
	return launch.WrapMissing(err)
}

// skipSilentMachines returns a backend that does not ask the machines that have just failed to answer Observe. Each step of
// a fetch would wait for them again.
func (s *backend) skipSilentMachines() *backend {
	quick := *s
	quick.run = func(ctx context.Context, env []string, in io.Reader, out io.Writer, name string, args ...string) error {
		for _, p := range s.observed {
			if !isAnswering(p) && p.Machine == args[len(args)-2] {
				return errors.Unwrap(p.err) // the caller adds the machine's name again
			}
		}
		return s.run(ctx, env, in, out, name, args...)
	}
	return &quick
}

// chooseAllResults returns the flags with which a process sends all that it may.
func (s *backend) chooseAllResults(p Process) string {
	if p.Role == nodeRole {
		return "--private"
	}
	h, isPrivate := s.newHosts(s.layout), fmt.Sprint(s.IsPrivate)
	if s.Roles != nil { // the folder may be that of another run than the launch's
		isPrivate = fmt.Sprintf("$([ -e %s/%s.public ] && echo false || echo true)", h.runDir, p.ID)
	}
	return fmt.Sprintf("--private=%s --project=%s", isPrivate, h.projectDir)
}

func (h *Hosts) formatResultsCommand(p Process, flags string) string {
	return fmt.Sprintf("./weir launch step results %s %s/%[1]s %[3]s", p.ID, h.runDir, flags)
}

// fetchProcesses fetches the logs and the results of all processes.
func (s *backend) fetchProcesses(ctx context.Context, dir string, chooseFlags func(Process) string) error {
	h := s.newHosts(s.layout)
	return h.visitMachines(s.listHostProcesses(), io.Discard, func(machine string, own []Process, _ io.Writer) error {
		var there strings.Builder
		err := h.runRemotely(ctx, machine, nil, &there, h.inDir("pwd"))
		if err != nil && slices.Contains(s.LostMachines, machine) {
			return nil
		} else if err == nil {
			err = cmp.Or(s.WriteOrigin(dir, own[0].ID, path.Join(strings.TrimSpace(there.String()), h.projectDir)),
				h.copyLogs(ctx, own, filepath.Join(dir, local.FetchedFolder)))
		}
		if err == nil && s.Roles != nil { // a run that began without a launch has its project in the machine's folder itself
			err = launch.WritePathOrigin(dir, own[0].ID+"-own", strings.TrimSpace(there.String()), s.Source)
		}
		for _, p := range own {
			if err == nil {
				err = launch.FetchArchive(h.newRemoteInput(ctx, machine, h.formatResultsCommand(p, chooseFlags(p))), dir)
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", strings.Join(listIDs(own), ", "), err)
		}
		return nil
	})
}

// CopyLogs implements launch.Backend.
func (s *backend) CopyLogs(ctx context.Context, dir string) error {
	processes := slices.DeleteFunc(s.listHostProcesses(), func(p Process) bool { return slices.Contains(s.LostMachines, p.Machine) })
	return launch.WrapMissing(s.newHosts(s.layout).copyLogs(ctx, processes, dir))
}

// RunInWorkerFolder implements launch.Backend.
func (s *backend) RunInWorkerFolder(ctx context.Context, worker string, out io.Writer, script string) error {
	h := s.newHosts(s.layout)
	for _, p := range s.listHostProcesses() {
		if p.ID == worker && !slices.Contains(s.LostMachines, p.Machine) {
			inFolder := fmt.Sprintf("(cd %s/%s/%s 2>/dev/null || exit 0; %s)", h.Dir, h.runDir, worker, script)
			return h.runRemotely(ctx, p.Machine, nil, out, inFolder)
		}
	}
	return nil
}

// HasState implements launch.Backend.
func (s *backend) HasState(context.Context) (bool, error) { return s.HasSubmission(), nil }

// Delete implements launch.Backend.
func (s *backend) Delete(ctx context.Context, isForced bool) error {
	if !s.HasSubmission() {
		return nil
	}
	h := s.newHosts(s.layout)
	in, folder := h.inspectProcesses(ctx, s.listHostProcesses()), h.Dir
	if s.Roles != nil { // the machines keep their other runs, and their own files
		folder += "/" + h.runDir
	}
	needed := slices.DeleteFunc(slices.Clone(in), func(p processState) bool { return slices.Contains(s.LostMachines, p.Machine) })
	if err := cmp.Or(ctx.Err(), needed.findInPhases(phaseUnreachable)); err != nil && (!isForced || ctx.Err() != nil) {
		return fmt.Errorf("%w\nnothing is deleted: --force skips that machine", err)
	}
	for _, own := range groupByMachine(in.selectProcesses(func(p processState) bool { return !isAnswering(p) })) {
		fmt.Fprintf(s.term.Err, "weir: warning: %s does not answer, and keeps ~/%s\n", own[0].Machine, folder)
	}
	if err := h.stopProcesses(ctx, in.selectProcesses(isAlive), io.Discard); err != nil {
		return err
	}
	return h.visitMachines(in.selectProcesses(isAnswering), io.Discard, func(machine string, _ []Process, _ io.Writer) error {
		return h.removeFolder(ctx, machine, folder)
	})
}

// Update implements launch.Backend. A machine that does not answer would return with the old code and the old record.
func (s *backend) Update(ctx context.Context, p launch.Project) error {
	if _, err := s.FormatSecrets(); err != nil {
		return err
	}
	h, in, err := s.inspectLaunch(ctx)
	if err = cmp.Or(err, in.findInPhases(phaseUnreachable)); err != nil {
		return fmt.Errorf("%w\nnothing is changed: an update needs all machines; give up a lost one with %s --remove MACHINE --force "+
			"while the run is paused, or give a new launch the model as problem.start", err, s.FormatCommand("scale"))
	}
	if err := in.checkNoOtherRun(); err != nil {
		return err
	}
	if err := h.stopProcesses(ctx, in.selectProcesses(isAlive), io.Discard); err != nil {
		return err
	}
	if _, err := s.SaveProject(p); err != nil {
		return err
	}
	if err := launch.RecordUpdate(s.Launch, p); err != nil {
		return err
	}
	return h.visitMachines(h.Processes, io.Discard, func(machine string, own []Process, _ io.Writer) error {
		summary := h.runDir + "/$i/run/" + record.ResultFiles[1] // a node writes it again from its log
		return h.runRemotely(ctx, machine, nil, nil, h.inDir(loopOver(own, "rm -f "+summary)))
	})
}
