package ssh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/config"
	"weir/internal/json"
	"weir/internal/words"
	"weir/service/bundle"
)

// planSlots returns a copy of a prepared script's launch with the named workers. No client moves.
func planSlots(l *launch.Launch, names []string) (*launch.Launch, error) {
	resized := *l
	machines := slices.Concat(l.Machines, l.AddedMachines)
	if len(names) == 0 {
		return nil, console.Usagef("a run needs a machine: add one first")
	}
	if launch.CountSlots(machines) > l.MaxClients {
		return nil, console.Usagef("the run has room for %d clients: to add machines, start a run with a larger clients.maximum", l.MaxClients)
	}
	resized.Plan.Workers, resized.MaxWorkers = l.Plan.AssignSlots(machines, names), len(machines)
	return &resized, nil
}

// retireClients keeps the run from waiting for the clients of removed workers.
func (s *backend) retireClients(ctx context.Context, before []config.Worker) {
	h, in, err := s.inspectLaunch(ctx)
	for _, w := range before {
		if err != nil || slices.Contains(s.listWorkerIDs(), w.ID) {
			continue
		}
		for client := range w.Clients.All() {
			// If this fails, the client counts as absent, which does no harm.
			_ = s.controlNodes(ctx, h, in, io.Discard, "retire", strconv.Itoa(int(client)))
		}
	}
}

// NameMachine implements launch.ScriptBackend.
func (s *backend) NameMachine(worker string) string {
	all := s.listHostProcesses()
	if i := slices.Index(listIDs(all), worker); i >= 0 {
		return all[i].Machine
	}
	return "a new machine" // a resize has yet to record it
}

// listSilentMachines returns a sentence for each machine that does not answer.
func (in inspection) listSilentMachines() (sentences []string) {
	for _, own := range groupByMachine(in.selectProcesses(func(s processState) bool { return !isAnswering(s) })) {
		sentences = append(sentences, own[0].Machine+" does not answer over ssh")
	}
	return sentences
}

// minReportedEnding is how long scripts may run after their loops before weir says that it waits for them.
const minReportedEnding = 5 * time.Second

// describeEndingScripts returns a sentence if the command waits for the code after the scripts' loops.
func (s *backend) describeEndingScripts(in inspection) []string {
	var machines []string
	for _, own := range groupByMachine(in.selectProcesses(func(p processState) bool { return isAlive(p) && p.isSaving })) {
		machines = append(machines, own[0].Machine)
	}
	if s.saving.measureDuration(len(machines) > 0) < minReportedEnding {
		return nil
	}
	const text = "training is over; waiting for the last validation and the code after the script's loop on %s. %s brings the files so far"
	return []string{fmt.Sprintf(text, words.ShortList(machines), s.FormatCommand("fetch"))}
}

// ListFolders implements launch.ScriptBackend.
func (s *backend) ListFolders() (folders []string) {
	for _, own := range groupByMachine(s.listHostProcesses()) {
		folders = append(folders, own[0].Machine+":"+s.newHosts(s.layout).Dir)
	}
	return folders
}

// freshProject is a copy of the project for a script that is no part of the run. Its .. and ../.. are fresh too.
const (
	freshFolder  = "alone"
	freshProject = freshFolder + "/" + launch.ProjectFolder
)

func (s *backend) installFreshCopy(ctx context.Context, machine string) error {
	h := s.newHosts(s.layout)
	err := h.runRemotely(ctx, machine, launch.CopyFile(s.JoinPath(launch.ProjectFile)), nil,
		h.inDir("rm -rf "+freshFolder+"; ./weir launch step install "+freshProject))
	if err != nil {
		return err
	}
	return s.newCopier().installCopies(ctx, machine, freshProject)
}

// keepFirstGPU is a shell command that hides all GPUs but the first.
const keepFirstGPU = `g=${CUDA_VISIBLE_DEVICES-0}; export CUDA_VISIBLE_DEVICES="${g%%,*}"; `

// assignsGPUs reports whether a worker gives each of its scripts one GPU. The script alone then gets one too, since a trainer's
// batch depends on their number.
func (s *backend) assignsGPUs(worker string) bool {
	hasDevices := func(p Process) bool { return p.ID == worker && countDevices(p.Flags) > 0 }
	return slices.ContainsFunc(s.listHostProcesses(), hasDevices)
}

// RunAlone implements launch.ScriptBackend.
func (s *backend) RunAlone(
	ctx context.Context, worker string, c launch.AloneCommand, output io.Writer,
) (result []byte, written map[string]int64, err error) {
	const resultFile = freshFolder + "/result.json"
	h, machine := s.newHosts(s.layout), s.NameMachine(worker)
	if err := s.installFreshCopy(ctx, machine); err != nil {
		return nil, nil, err
	}
	// The shell also restores the files if this machine has gone away meanwhile.
	const undoFolder = freshFolder + "/undo"
	const undo = "./weir launch step undo " + undoFolder
	command := fmt.Sprintf(`trap : HUP INT TERM PIPE; r=$PWD; (cd %s/%s && exec env %s="$r/%s" %s="$r/%s" %s) </dev/null 2>&1; `+
		`status=$?; %s 2>/dev/null; exit $status`, freshProject, bundle.FilesFolder, c.ResultFile, resultFile,
		launch.UndoVariable, undoFolder, quoteWords(slices.Concat(c.Env, c.Words)...), undo)
	if s.assignsGPUs(worker) {
		command = keepFirstGPU + command
	}
	err = h.runAfterSetup(ctx, machine, output, h.inDir(command))
	if undoErr := h.runRemotely(ctx, machine, nil, nil, h.inDir(undo)); undoErr != nil {
		err = errors.Join(err, fmt.Errorf("%w: when it has ended, run %s in ~/%s on %s: %w",
			launch.ErrNotUndone, undo, h.Dir, machine, undoErr))
	}
	if err != nil {
		return nil, nil, err
	}
	var text bytes.Buffer
	if err := h.runRemotely(ctx, machine, nil, &text, h.inDir("head -c 16000000 "+resultFile)); err != nil {
		return nil, nil, err
	}
	var listing launch.LimitedBuffer
	listErr := h.runRemotely(ctx, machine, nil, &listing, h.inDir("./weir launch step written "+freshProject))
	if listErr != nil || json.Unmarshal(listing, &written) != nil {
		written = nil // the comparison says that it lacks the files
	}
	return text.Bytes(), written, nil
}
