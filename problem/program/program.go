// Package program is a problem that any program solves: a trainer in Python, C++ or another
// language (trainer/PROTOCOL.md).
package program

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"weir/internal/safetensors"
	"weir/kind"
	"weir/problem"
	"weir/trainer"
	"weir/vec"
)

// Config has the settings of the problem kind program.
type Config struct {
	Command []string       `yaml:"command" example:"[python, train.py]" doc:"the trainer and its arguments"`
	Folder  kind.Path      `yaml:"folder" doc:"working folder of the trainer; by default the config's"`
	Args    map[string]any `yaml:"args" doc:"the trainer's own settings"`
	DType   string         `yaml:"dtype" options:"float32,float64" doc:"numbers of the model"`

	Blocks bool `yaml:"blocks" doc:"each client owns a part of the model, which no other client changes: updates count whole"`

	Processes int           `yaml:"processes" range:"[0,4096]" doc:"processes that work at once; 0 is one for each of the devices, or else for each core"`
	Threads   int           `yaml:"threads" range:"[0,4096]" doc:"threads of each process, on which the last digits of a result may depend; 0 is one, or the cores divided by processes"`
	Isolate   bool          `yaml:"isolate" doc:"a process for each client, which gets all of its rounds: for scripts that call weir.join"`
	Devices   []string      `yaml:"devices" doc:"GPUs, as CUDA_VISIBLE_DEVICES names them; the processes take turns"`
	Timeout   kind.Duration `yaml:"timeout" doc:"longest round or evaluation, after which a process is taken to hang and is replaced; 0 is no limit"`
	Retries   int           `yaml:"retries" range:"[0,1000]" doc:"how often a round is repeated whose process crashed or hung"`
}

func init() {
	problem.Kinds.Add(kind.Kind[problem.Config]{
		Name: "program", Doc: "what a program in any language trains", Default: Config{Folder: ".", DType: "float32", Retries: 3},
		Uses: problem.StepKeys,
	})
}

// Float64 implements problem.Config.
func (c Config) Float64() bool { return c.DType == "float64" }

// OwnsBlocks implements problem.ByBlock.
func (c Config) OwnsBlocks() bool { return c.Blocks }

// HoldsOut implements problem.HoldsOut.
func (Config) HoldsOut() {}

// Measures implements problem.Config: only the trainer knows.
func (Config) Measures() []problem.Measure { return []problem.Measure{{Range: "(,)"}} }

// Open implements problem.Config.
func (c Config) Open(ctx context.Context, r problem.Run) (any, error) {
	if len(r.Attached) == 0 && (len(c.Command) == 0 || c.Command[0] == "") {
		return nil, problem.Fault("problem.command", "must start the trainer, such as [python, train.py]")
	}
	if c.Isolate && c.Processes != 0 {
		return nil, problem.Fault("problem.processes", "must be 0 with problem.isolate, which gives each client a process")
	}
	if c.Float64() {
		return open[float64](ctx, &c, &r)
	}
	return open[float32](ctx, &c, &r)
}

// runOf is what programs are told of their run, without their settings.
func runOf(r *problem.Run) trainer.Run {
	run := trainer.Run{Name: r.Name, Kind: "sim", Seed: r.Seed, Clients: r.Clients, Local: r.Local, Rules: r.Rules}
	if lr, schedule := r.Local.LR, r.Schedule; schedule != nil {
		run.LR = func(version uint64) float64 { return schedule.Of(lr, version) }
	}
	if r.Cluster {
		run.Kind = "cluster"
	}
	return run
}

// environment names the program weir, whose partitions weir.split returns.
func environment() []string {
	self, err := os.Executable()
	if err != nil {
		return nil
	}
	return []string{"WEIR_BINARY=" + self}
}

func open[T vec.Float](ctx context.Context, c *Config, r *problem.Run) (any, error) {
	run := runOf(r)
	run.Args = typed(c.Args)
	if r.Rules.Number() == 0 { // 0.1.0 sent 2.0 as 2
		run.Args = c.Args
	}
	start, err := safetensors.OpenOptional(r.Start, r.Cluster)
	if err != nil {
		return nil, problem.Fault("problem.start", "%w", err)
	}
	run.Start = start.Tensors
	how := trainer.Config{
		Command: c.Command, Dir: string(c.Folder), Processes: c.Processes, Threads: c.Threads, Devices: c.Devices,
		Timeout: time.Duration(c.Timeout), Retries: c.Retries, Logs: r.Logs, Print: r.Print, Warn: r.Warn,
		Isolate: c.Isolate && len(r.Attached) == 0, Hosted: r.Hosted, Env: environment(),
	}
	if how.Threads == 0 && c.Processes == 0 && len(c.Devices) == 0 {
		how.Threads = 1 // the same in a simulation and on each machine: results may depend on it
	}
	how.Command = slices.Concat(r.Wrap, how.Command)
	if r.Devices != nil {
		how.Devices = r.Devices
	}
	if r.Processes > 0 {
		how.Processes = r.Processes
	}
	if n := len(r.Hosted); n > 0 && how.Processes == 0 && len(how.Devices) == 0 {
		how.Processes = min(n, runtime.GOMAXPROCS(0)) // a client does one round at a time
	}
	if len(r.Attached) > 0 {
		if len(r.Attached) != 2 {
			return nil, fmt.Errorf("descriptors %v: must be two, a socket and shared memory", r.Attached)
		}
		how.Attached = &trainer.Attached{Socket: uintptr(r.Attached[0]), Memory: uintptr(r.Attached[1])}
	}
	pool, err := trainer.Open[T](ctx, how, run)
	if err != nil {
		return nil, err // not a nil pool in an interface
	}
	return pool, nil
}
