package trainer

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/phase"
	"weir/kind"
	"weir/problem"
)

// Config says how to run the program.
type Config struct {
	Command   []string      // the program and its arguments
	Dir       string        // the working directory; empty uses the current one
	Env       []string      // NAME=VALUE, in addition to the environment of this process
	Processes int           // 0 starts one process per device, or else one per core
	Threads   int           // threads per process; 0 divides the cores among the processes
	Devices   []string      // GPUs as named in CUDA_VISIBLE_DEVICES, assigned to the processes round-robin
	Timeout   time.Duration // limit for one request; a process that exceeds it is replaced. 0 is no limit
	Retries   int           // how often a round is retried after its process crashed or hung
	Logs      string        // folder for the output of process N, in N.log; empty keeps no logs
	Print     func(string)  // receives each line that the program prints, in addition to the log; may be nil
	Warn      func(error)   // receives warnings, such as of rounds that seem to hang; may be nil

	// ShowSteps and ShowPhases are those of problem.Machine; they may be nil.
	ShowSteps  func(problem.RoundSteps)
	ShowPhases func([]phase.Status)
	// PrintsErrors gives Print the program's standard error too.
	PrintsErrors bool
	// BacksOff restarts a process for about a minute if it has trained before, and now fails to start.
	BacksOff bool

	// HonoursThreadLimits keeps the threads within what OMP_NUM_THREADS and the like allow.
	HonoursThreadLimits bool

	// ExitTimeout is how long a program may run after it has the final model; 0 is no limit.
	ExitTimeout time.Duration

	// Isolate gives each client its own process, and overrides Processes. The process starts with
	// the client's first round, or at once if it must report the size of the client's data.
	Isolate bool
	Hosted  []uint32 // with Isolate: the clients on this machine; nil means all

	// Attached is an already running program to use instead of starting Command.
	Attached *AttachedProgram
}

// AttachedProgram holds the descriptors that connect this process to the trainer that started it.
type AttachedProgram struct {
	Socket, Memory uintptr
}

// processCount returns the number of processes to start, at least 1.
func (c *Config) processCount() int {
	switch {
	case c.Attached != nil:
		return 1
	case c.Processes > 0:
		return c.Processes
	case len(c.Devices) > 0: // each process needs its own memory on its device
		return len(c.Devices)
	}
	return runtime.GOMAXPROCS(0)
}

// threadCount returns the threads per process. Results may differ between thread counts.
func (c *Config) threadCount() int {
	if c.Threads > 0 {
		return c.Threads
	}
	return max(1, runtime.GOMAXPROCS(0)/c.processCount())
}

// threadVariables set the threads of numerical libraries. Each library falls back on the first.
var threadVariables = []string{"OMP_NUM_THREADS", "MKL_NUM_THREADS", "OPENBLAS_NUM_THREADS"}

// readExportedThreads returns the threads that the user has exported for a library, or 0.
func readExportedThreads(variable string) int {
	// OpenMP takes a list.
	outermost, _, _ := strings.Cut(cmp.Or(os.Getenv(variable), os.Getenv(threadVariables[0])), ",")
	n, _ := strconv.Atoi(strings.TrimSpace(outermost)) //nolint:errcheck // the libraries ignore an invalid value too
	return max(0, n)
}

// limitThreads returns the value of one of the threadVariables. An exported value is a limit, and
// not a demand: a batch system exports the cores of the whole job, which all processes share.
func (c *Config) limitThreads(variable string) int {
	if limit := readExportedThreads(variable); limit > 0 && c.HonoursThreadLimits {
		return min(limit, c.threadCount())
	}
	return c.threadCount()
}

// ExplainThreads returns the number of threads as a guess, if it is below an exported one.
func (c *Config) ExplainThreads() []kind.ResolvedSetting {
	exported := readExportedThreads(threadVariables[0])
	if c.Attached != nil || c.threadCount() >= exported {
		return nil
	}
	return []kind.ResolvedSetting{kind.NewGuess("problem.threads", strconv.Itoa(c.threadCount()),
		fmt.Sprintf("the trainer's processes share the cores, although %s allows %d", threadVariables[0], exported))}
}

// environment returns the environment variables for the process with the given number.
func (c *Config) environment(number int) []string {
	env := slices.Concat(gpuMemoryDefaults(), os.Environ(), []string{"WEIR_TRAINER=1", "PYTHONUNBUFFERED=1"})
	for _, name := range threadVariables {
		env = append(env, fmt.Sprint(name, "=", c.limitThreads(name)))
	}
	if n := len(c.Devices); n > 0 {
		env = append(env, visibleDevicesVar+"="+c.Devices[c.positionOf(number)%n])
	}
	return append(env, c.Env...)
}

// labelOutput returns Print for one process. The lines of several clients' own processes get their numbers.
func (c *Config) labelOutput(number int) func(string) {
	if !c.Isolate || c.Processes < 2 {
		return c.Print
	}
	return func(line string) { c.Print(fmt.Sprintf("[client %d] %s", number, line)) }
}

// positionOf returns the index of a process among those on this machine.
func (c *Config) positionOf(number int) int {
	if i := slices.Index(c.Hosted, uint32(number)); c.Isolate && i >= 0 {
		return i
	}
	return number
}
