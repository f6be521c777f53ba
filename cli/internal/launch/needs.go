package launch

import (
	"fmt"
	"strconv"

	"weir/config"
	"weir/coordinator"
	"weir/problem/program"
	"weir/worker"
)

// Needs are the resources of each process.
type Needs struct {
	CPUs, GPUs int // of a worker
	// Processes is the number of trainer processes of a worker; 0 leaves it to the config or the GPUs.
	Processes int
	// AssignsDevices gives the worker's GPUs to its trainers, because the config names none.
	AssignsDevices bool

	NodeMemory, WorkerMemory int64 // in MiB; under Slurm 0 leaves it to the cluster
	NodeDisk, WorkerDisk     int64 // in GiB
}

const (
	// AssumedParameters is the size of a model of which nothing is known. Asking the trainer would need
	// its libraries and its data on this machine.
	AssumedParameters = 1_000_000

	trainerOverheadBytes = 1 << 30 // Python, PyTorch and some data
	trainerModelCopies   = 6       // parameters, gradients, two moments, and two vectors shared with the worker
	minClaimGiB          = 20      // also holds the caches of a trainer's libraries
)

// EstimateNeeds returns the resources for a run whose model has that many parameters.
func EstimateNeeds(cfg config.Config, parameters, workers, cpus, gpus int) Needs {
	clients := (cfg.Clients.Count + workers - 1) / workers
	n, trainers := Needs{CPUs: cpus, GPUs: gpus}, 0
	if p, isProgram := cfg.Problem.Config.(program.Config); isProgram {
		n.AssignsDevices = gpus > 0 && len(p.Devices) == 0
		switch {
		case p.Isolate:
			trainers = clients
		case p.Processes > 0:
			trainers = p.Processes
		case gpus > 0 || len(p.Devices) > 0:
			trainers = max(gpus, len(p.Devices))
		default: // a worker would start one for each core of a machine that it shares
			trainers = min(cpus, clients)
			n.Processes = trainers
		}
	}
	modelBytes := 4 * int64(parameters)
	if cfg.Problem.Float64() {
		modelBytes *= 2
	}
	node, own := coordinator.EstimateNeed(cfg, parameters), worker.EstimateNeed(cfg, parameters, clients, max(cpus, trainers))
	n.NodeMemory = (node.Memory.Max+coordinator.EstimateConnectionBytes(workers))>>20 + 1
	n.WorkerMemory = (own.Memory.Max+int64(trainers)*(trainerOverheadBytes+trainerModelCopies*modelBytes))>>20 + 1
	n.NodeDisk, n.WorkerDisk = minClaimGiB+node.Disk.Max>>30, minClaimGiB+own.Disk.Max>>30
	return n
}

// NewSiteNeeds returns the resources of a site, whose runs are not known yet.
func NewSiteNeeds(cpus, gpus int) Needs {
	return Needs{CPUs: cpus, GPUs: gpus, WorkerMemory: int64(1+max(cpus, gpus)) * trainerOverheadBytes >> 20, WorkerDisk: minClaimGiB}
}

// BuildWorkerFlags returns the flags that give a worker its share of a machine. Devices names its GPUs;
// if it is empty, they are numbered from 0.
func (n Needs) BuildWorkerFlags(devices []string) (flags []string) {
	if n.Processes > 0 {
		flags = append(flags, fmt.Sprintf("--processes=%d", n.Processes))
	}
	for i := 0; n.AssignsDevices && i < n.GPUs; i++ {
		device := strconv.Itoa(i)
		if i < len(devices) {
			device = devices[i]
		}
		flags = append(flags, "--device="+device)
	}
	return flags
}
