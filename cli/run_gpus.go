package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

// gpuListTimeout bounds the wait for a driver that hangs.
const gpuListTimeout = 10 * time.Second

// listGPUs returns the GPUs that a script sees here, as CUDA_VISIBLE_DEVICES names them.
func listGPUs(ctx context.Context) (gpus []string) {
	if allotted, isSet := os.LookupEnv("CUDA_VISIBLE_DEVICES"); isSet {
		return strings.FieldsFunc(allotted, func(r rune) bool { return r == ',' || r == ' ' })
	}
	ctx, cancel := context.WithTimeout(ctx, gpuListTimeout)
	defer cancel()
	listing, _ := exec.CommandContext(ctx, "nvidia-smi", "-L").Output() // a machine without it has none
	for line := range strings.Lines(string(listing)) {
		if strings.HasPrefix(line, "GPU ") {
			gpus = append(gpus, strconv.Itoa(len(gpus)))
		}
	}
	return gpus
}

// rotateGPUs returns problem.devices for simulated machines, or nil if there is no choice. Each script sees as many GPUs as it
// does alone, since a trainer's batch depends on that number. But each has another one first.
func rotateGPUs(gpus []string, machines int) (devices []string) {
	if len(gpus) < 2 || machines < 2 {
		return nil
	}
	for i := range min(len(gpus), machines) {
		devices = append(devices, strings.Join(slices.Concat(gpus[i:], gpus[:i]), ","))
	}
	return devices
}

// explainLackOfMemory adds the likely cause to the error of a simulation whose script has had enough memory alone.
func explainLackOfMemory(err error, machines, gpus int) error {
	if err == nil || machines < 2 || !strings.Contains(strings.ToLower(err.Error()), "out of memory") {
		return err
	}
	where := "this machine's memory"
	if gpus > 0 {
		where = fmt.Sprintf("this machine, up to %d on a GPU", (machines+gpus-1)/gpus)
	}
	return errors.Join(err, fmt.Errorf("a simulation holds %d copies of the script in %s: simulate fewer machines, or use --hosts, "+
		"where each has one", machines, where))
}
