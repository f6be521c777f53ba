package ssh

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/config"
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

// NameMachine implements launch.AloneRunner.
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

// RunAlone implements launch.AloneRunner.
func (s *backend) RunAlone(ctx context.Context, worker string, c launch.AloneCommand, output io.Writer) ([]byte, error) {
	const folder, resultFile = "alone", "result.json"
	h, machine := s.newHosts(s.layout), s.NameMachine(worker)
	err := h.runRemotely(ctx, machine, newFileInput(s.JoinPath(launch.ProjectFile)), nil,
		h.inDir("rm -rf "+folder+"; ./weir launch step install "+folder))
	if err != nil {
		return nil, err
	}
	command := fmt.Sprintf(`r="$PWD/%s/%s"; cd %[1]s/%[3]s && env %[4]s="$r" %[5]s </dev/null 2>&1`,
		folder, resultFile, bundle.FilesFolder, c.ResultFile, quoteWords(slices.Concat(c.Env, c.Words)...))
	if err := h.runAfterSetup(ctx, machine, output, h.inDir(command)); err != nil {
		return nil, err
	}
	var result bytes.Buffer
	err = h.runRemotely(ctx, machine, nil, &result, h.inDir("head -c 16000000 "+folder+"/"+resultFile))
	return result.Bytes(), err
}
