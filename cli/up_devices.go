package cli

import (
	"runtime"
	"slices"
	"strconv"

	"weir/config"
	"weir/problem/program"
)

// defaultWorkers is the number of workers that weir up starts without --workers.
func defaultWorkers(cfg *config.Config) int {
	workers := 8
	if p, is := cfg.Problem.Config.(program.Config); is && p.Processes == 0 { // each starts a process that may be large
		workers = trainerProcesses(&p)
	}
	return min(workers, cfg.Clients.Count)
}

// trainerProcesses is the number of trainer processes on this machine, where the config has none.
func trainerProcesses(p *program.Config) int {
	if len(p.Devices) > 0 {
		return len(p.Devices)
	}
	return runtime.GOMAXPROCS(0)
}

// trainerFlags returns the flags that give one of this machine's workers its share of the cores or
// GPUs. Each worker's processes begin at the device after the last one of the worker before.
func trainerFlags(cfg *config.Config, worker, workers int) (flags []string) {
	p, is := cfg.Problem.Config.(program.Config)
	if !is {
		return nil
	}
	first := worker * p.Processes
	if p.Processes == 0 {
		total := max(workers, trainerProcesses(&p))
		first = worker * total / workers
		flags = []string{"--processes", strconv.Itoa((worker+1)*total/workers - first)}
	}
	if len(p.Devices) == 0 || p.Isolate { // an isolated client's number chooses its device
		return flags
	}
	first %= len(p.Devices)
	for _, device := range slices.Concat(p.Devices[first:], p.Devices[:first]) {
		flags = append(flags, "--device="+device)
	}
	return flags
}
