package ssh

import (
	"context"
	"fmt"
	"io"
	"strings"
)

// checkGPUsCommand fails on a machine that has GPUs, but fewer than it needs. CUDA would show a script with a higher number no
// device, and most scripts then train on the CPU without a word. The worker itself checks the GPUs that the variable allots.
const checkGPUsCommand = `[ -z "${CUDA_VISIBLE_DEVICES+set}" ] || exit 0; ` +
	`n=$(nvidia-smi -L 2>/dev/null </dev/null | grep -c '^GPU ' || true); ` +
	`[ $n -eq 0 ] || [ $n -ge %d ] || { echo "has $n GPU(s), but needs %[1]d: lower its slots or --gpus, ` +
	`let its slots share one with --gpus 1, ` +
	`or choose GPUs or MIG instances with --env CUDA_VISIBLE_DEVICES=LIST, which is empty for the CPU" >&2; exit 1; }`

// checkGPUs returns an error if a worker would give a trainer a GPU that its machine does not have.
func (h *Hosts) checkGPUs(ctx context.Context, processes []Process) error {
	return h.visitMachines(selectRole(processes, workerRole), io.Discard, func(machine string, own []Process, _ io.Writer) error {
		needed := 0
		for _, p := range own {
			needed = max(needed, countDevices(p.Flags))
		}
		if needed < 2 { // a machine with any GPU has the first
			return nil
		}
		return h.runAfterSetup(ctx, machine, nil, fmt.Sprintf(checkGPUsCommand, needed))
	})
}

func countDevices(flags []string) (count int) {
	for _, flag := range flags {
		if strings.HasPrefix(flag, "--device=") {
			count++
		}
	}
	return count
}
