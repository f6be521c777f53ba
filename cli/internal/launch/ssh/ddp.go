package ssh

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/cli/internal/launch"
)

// The ranks of a script for torchrun need each other. So a job ends with the first machine that fails, and a later start is a
// new job, in which the script resumes from its own files.

// maxJobSilence is how long a machine of such a job may not answer, unless the nodes say that its worker runs.
const maxJobSilence = 20 * time.Second

// countGPUsCommand prints the number of GPUs that a script sees.
const countGPUsCommand = `if [ -n "${CUDA_VISIBLE_DEVICES+set}" ]; then echo "$CUDA_VISIBLE_DEVICES" | tr , '\n' | grep -c '^[^-]'; ` +
	`else nvidia-smi -L 2>/dev/null </dev/null | grep -c '^GPU '; fi; true`

// CountGPUs implements launch.ScriptBackend.
func (s *backend) CountGPUs(ctx context.Context) (map[string]int, error) {
	var mu sync.Mutex
	h, counts := s.newHosts(s.layout), map[string]int{}
	return counts, h.visitMachines(h.Processes, io.Discard, func(machine string, _ []Process, _ io.Writer) error {
		var out launch.LimitedBuffer
		err := h.runAfterSetup(ctx, machine, &out, countGPUsCommand)
		printed := append([]string{""}, strings.Fields(string(out))...) // the setup may print too
		mu.Lock()
		defer mu.Unlock()
		counts[machine], _ = strconv.Atoi(printed[len(printed)-1]) // the error is that of the command
		return err
	})
}

// findJobFailure returns why a job that has not ended cannot go on, or "".
func (s *backend) findJobFailure(in inspection, state launch.State) string {
	isLost := func(p processState) bool {
		return p.Role == workerRole && !isAnswering(p) && (state.Status == nil || state.Status.Leader == "")
	}
	lost := in.selectProcesses(isLost)
	isSilentTooLong := s.lost.measureDuration(len(lost) > 0) > maxJobSilence
	if in.findOutcome() != "" || state.Status != nil && state.Status.Stopped != "" {
		return ""
	}
	if isSilentTooLong {
		return lost[0].Machine + " is lost, which ends the job"
	}
	for _, p := range in {
		switch phase, sentence := in.describeProcess(p); {
		case p.Role == workerRole && phase == phaseFailed:
			return sentence
		case p.Role == workerRole && phase == phaseKilled:
			return p.Machine + " has lost its processes, which ends the job"
		}
	}
	return ""
}

// stopJob stops the nodes first, since they would take the end of a worker for its loss.
func (h *Hosts) stopJob(ctx context.Context, in inspection) error {
	alive := in.selectProcesses(isAlive)
	err := h.stopProcesses(ctx, selectRole(alive, nodeRole), io.Discard)
	return cmp.Or(err, h.stopProcesses(ctx, selectRole(alive, workerRole), io.Discard))
}

// forgetJobCommand removes all that a process has kept of its job, except for the scripts' logs and own folders.
const forgetJobCommand = `[ ! -d ` + launch.StateFolder + `/$i ] || ` +
	`find ` + launch.StateFolder + `/$i -mindepth 1 -maxdepth 1 ! -name trainers -exec rm -rf {} + || exit`

// renewJob prepares the machines for another job, unless the present one runs. It returns their new state.
func (s *backend) renewJob(ctx context.Context, h *Hosts, in inspection) (inspection, error) {
	hasFinished := in.findOutcome() != "" && !in.hasRunFailed()
	if hasFinished || !slices.ContainsFunc(in, func(p processState) bool { return p.Role == workerRole && !isAlive(p) }) {
		return in, nil
	}
	first := selectRole(h.Processes, workerRole)[0].Machine
	if err := in.findInPhases(phaseUnreachable); err != nil {
		advice := "to train without that one, get the checkpoints with " + s.FormatCommand("fetch") +
			", and give them to a new run with --copy"
		if slices.ContainsFunc(in, func(p processState) bool { return p.Machine == first && !isAnswering(p) }) {
			advice = "repeat this command when " + first + " is back. It runs rank 0, and so may have the only checkpoints. Or, " + advice
		}
		return in, fmt.Errorf("%w\na job for DDP needs all of its machines: %s", err, advice)
	}
	if err := h.stopJob(ctx, in); err != nil {
		return in, err
	}
	err := h.visitMachines(h.Processes, io.Discard, func(machine string, own []Process, _ io.Writer) error {
		if machine != first {
			files := h.newRemoteInput(ctx, first, "./weir launch step give-files")
			if err := h.runRemotely(ctx, machine, files, nil, h.inDir("./weir launch step take-files")); err != nil {
				return err
			}
		}
		return h.runRemotely(ctx, machine, nil, nil, h.inDir(loopOver(own, forgetJobCommand)))
	})
	return h.inspectProcesses(ctx, h.Processes), err
}
