package ssh

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"weir/internal/build"
	"weir/internal/words"
)

// upgradeMarker is in a machine's folder until it has both this build's binary and its Python package.
const upgradeMarker = "upgrading"

// Upgrade implements launch.Upgrader.
func (s *backend) Upgrade(ctx context.Context) error {
	h, in, err := s.inspectLaunch(ctx)
	if err == nil {
		_, err = s.upgradeMachines(ctx, h, in)
	}
	return err
}

// upgradeMachines gives this build to the machines that answer and have another one, since processes of two releases
// do not work together. It first stops their processes, and returns those.
func (s *backend) upgradeMachines(ctx context.Context, h *Hosts, in inspection) (stopped []Process, err error) {
	machines, err := h.listOutdatedMachines(ctx, in.selectProcesses(isAnswering))
	if err != nil || len(machines) == 0 {
		return nil, err
	}
	fmt.Fprintf(s.term.Err, "weir: sending %s to %s, in place of another build\n", build.Version(), words.ListMachines(machines))
	stopped = in.selectProcesses(func(p processState) bool { return isAlive(p) && slices.Contains(machines, p.Machine) })
	if err := h.stopProcesses(ctx, stopped, io.Discard); err != nil {
		return nil, err
	}
	for _, machine := range machines { // one by one, since machines may share their home folder
		if err := s.replaceWeir(ctx, h, machine); err != nil {
			return nil, fmt.Errorf("%w\nthe run keeps its state, and is paused: continue with %s", err, s.FormatCommand("start"))
		}
	}
	return stopped, nil
}

// listOutdatedMachines leaves out a machine without any weir, which gets it with its project.
func (h *Hosts) listOutdatedMachines(ctx context.Context, processes []Process) (machines []string, err error) {
	command := fmt.Sprintf(`cd %s 2>/dev/null && [ -e weir ] || exit 0; `+
		`if [ -e %s ] || [ "$(./weir launch step build 2>/dev/null)" != %s ]; then echo is-outdated; fi`,
		h.Dir, upgradeMarker, words.ShellQuote(build.Version()))
	var mu sync.Mutex
	err = h.visitMachines(processes, io.Discard, func(machine string, _ []Process, _ io.Writer) error {
		var answer strings.Builder
		err := h.runRemotely(ctx, machine, nil, &answer, command)
		mu.Lock()
		defer mu.Unlock()
		if strings.Contains(answer.String(), "is-outdated") {
			machines = append(machines, machine)
		}
		return err
	})
	slices.Sort(machines)
	return machines, err
}

func (s *backend) replaceWeir(ctx context.Context, h *Hosts, machine string) error {
	if err := h.runRemotely(ctx, machine, nil, nil, h.inDir("touch "+upgradeMarker)); err != nil {
		return err
	}
	if err := s.installWeir(ctx, machine); err != nil {
		return err
	}
	return h.runRemotely(ctx, machine, nil, nil, h.inDir("rm -f "+upgradeMarker))
}

// upgradeAndContinue is upgradeMachines for a change that expects the run as it was. It returns the processes' new state.
func (s *backend) upgradeAndContinue(ctx context.Context, h *Hosts, in inspection) (inspection, error) {
	if in.findOutcome() != "" { // the change is refused
		return in, nil
	}
	stopped, err := s.upgradeMachines(ctx, h, in)
	if err != nil || len(stopped) == 0 {
		return in, err
	}
	if err := h.startProcesses(ctx, stopped); err != nil {
		return in, err
	}
	if err := h.awaitWorkers(ctx, stopped); err != nil {
		return in, err
	}
	return h.inspectProcesses(ctx, h.Processes), ctx.Err()
}
