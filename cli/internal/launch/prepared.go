package launch

import (
	"context"
	"io"
	"slices"

	"weir/config"
)

// The clients of a script that calls weir.prepare have no data of their own. So each slot of a machine is one client,
// which comes and goes with its machine. All scripts write the same files, of which a launch delivers one copy.

// CountSlots returns the number of clients that a prepared script has on the machines.
func CountSlots(machines []Machine) (count int) {
	for _, m := range machines {
		count += max(1, m.Slots)
	}
	return count
}

// AssignSlots returns the named workers with a client for each slot. Worker N runs on machine N.
func (p Plan) AssignSlots(machines []Machine, names []string) (workers []config.Worker) {
	for i := range machines {
		var own []uint32
		for id := CountSlots(machines[:i]); id < CountSlots(machines[:i+1]); id++ {
			own = append(own, uint32(id))
		}
		if slices.Contains(names, p.NameWorker(i)) {
			workers = append(workers, config.Worker{ID: p.NameWorker(i), Clients: config.NewClientIDs(own)})
		}
	}
	return workers
}

// LimitedBuffer keeps the beginning of what another machine prints.
type LimitedBuffer []byte

func (b *LimitedBuffer) Write(p []byte) (int, error) {
	const maxBytes = 1 << 20
	*b = append(*b, p[:min(len(p), maxBytes-len(*b))]...)
	return len(p), nil
}

// AloneCommand is a script that runs without weir.
type AloneCommand struct {
	Words, Env []string
	ResultFile string // the variable that names the file in which the script notes its result
}

// ScriptBackend is a Backend whose machines have names, and a folder each.
type ScriptBackend interface {
	NameMachine(worker string) string
	// ListFolders returns the launch's folder on each machine, as scp takes it.
	ListFolders() []string
	// PrepareMachines checks the machines of a launch that has not been started, names other runs on them, and gives
	// them weir, which the next two methods need.
	PrepareMachines(ctx context.Context) error
	// CheckPorts fails if the machines do not reach each other. It returns the launch's FirstPort, or another if that
	// is 0 and the usual ports are in use.
	CheckPorts(ctx context.Context) (firstPort int, err error)
	// MeasureLinks returns the bytes a second that the first machine can send to each other at once, or 0 if they are one machine.
	MeasureLinks(ctx context.Context) (float64, error)
	// CountGPUs returns the number of GPUs that a script sees on each machine.
	CountGPUs(ctx context.Context) (map[string]int, error)
	// RemoveUnstarted removes what those have left on the machines of a launch that has not been started.
	RemoveUnstarted(ctx context.Context) error
	// RunAlone runs a script without weir, on a worker's machine and in a fresh copy of the project. It returns the
	// script's result file, and the sizes of the files that it has written.
	RunAlone(ctx context.Context, worker string, c AloneCommand, output io.Writer) (result []byte, written map[string]int64, err error)
}
