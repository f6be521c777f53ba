package trainer

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"
)

// Config says how to run the program.
type Config struct {
	Command   []string      // the program and its arguments
	Dir       string        // its working folder; empty is the current one
	Env       []string      // NAME=VALUE, in addition to the environment of this process
	Processes int           // 0 is one a device, or else one a core
	Threads   int           // of each process; 0 divides the cores among them
	Devices   []string      // GPUs, as CUDA_VISIBLE_DEVICES names them. The processes take turns
	Timeout   time.Duration // the longest answer; a process that takes longer is replaced. 0 is no limit
	Retries   int           // how often a round is repeated whose process crashed or hung
	Logs      string        // folder for the output of process N, in N.log; empty keeps no logs
	Print     func(string)  // gets each line that the program prints, besides the log; may be nil
	Warn      func(error)   // told of rounds that seem to hang, if there is no Timeout; may be nil

	// Isolate gives each client a process of its own, instead of Processes. It starts with the
	// client's first round, or at once if it has to say how much data the client has.
	Isolate bool
	Hosted  []uint32 // with Isolate: the clients of this machine; nil is all

	// Attached is a running program that speaks the protocol, instead of Command.
	Attached *Attached
}

// Attached has the descriptors that connect this process with the program that started it.
type Attached struct {
	Socket, Memory uintptr
}

// processes is the number of processes, at least 1.
func (c *Config) processes() int {
	switch {
	case c.Attached != nil:
		return 1
	case c.Processes > 0:
		return c.Processes
	case len(c.Devices) > 0: // each process takes memory of its own on its device
		return len(c.Devices)
	}
	return runtime.GOMAXPROCS(0)
}

// threads is the number of threads of each process. Results may differ between thread counts.
func (c *Config) threads() int {
	if c.Threads > 0 {
		return c.Threads
	}
	return max(1, runtime.GOMAXPROCS(0)/c.processes())
}

// environment is that of process number.
func (c *Config) environment(number int) []string {
	env := slices.Concat(gpuMemoryDefaults(), os.Environ(), []string{"WEIR_TRAINER=1", "PYTHONUNBUFFERED=1"})
	for _, name := range []string{"OMP_NUM_THREADS", "MKL_NUM_THREADS", "OPENBLAS_NUM_THREADS"} {
		env = append(env, fmt.Sprint(name, "=", c.threads()))
	}
	if n := len(c.Devices); n > 0 {
		env = append(env, visibleDevices+"="+c.Devices[number%n])
	}
	return append(env, c.Env...)
}
