// Package program is a problem that delegates training to an external program: a trainer in Python,
// C++ or another language (trainer/PROTOCOL.md).
package program

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"weir/internal/json"
	"weir/internal/safetensors"
	"weir/kind"
	"weir/problem"
	"weir/trainer"
	"weir/vec"
)

// Config holds the settings of the problem kind program.
type Config struct {
	Command []string       `yaml:"command" example:"[python, train.py]" doc:"trainer command and its arguments"`
	Folder  kind.Path      `yaml:"folder" doc:"working directory of the trainer; by default the folder of the config"`
	Args    map[string]any `yaml:"args" doc:"custom hyperparameters and other settings, passed to the trainer"`
	DType   string         `yaml:"dtype" options:"float32,float64" doc:"data type of the model's parameters"`

	Blocks bool `yaml:"blocks" method:"+" doc:"block-coordinate updates: each client owns a part of the model that no other client changes, so updates are applied in full"`

	Prepared   bool    `yaml:"prepared" before:"false" doc:"script with weir.prepare: its own epochs and schedule set the length of the run, of its rounds and between its evaluations; weir run sets it"`
	StepFactor float64 `yaml:"step_factor" before:"0" range:"[0,16]" doc:"multiplier of the steps that a prepared script takes on each machine: more steps take longer, and usually reach a lower loss; 0 means 1"`

	Asynchronous bool `yaml:"asynchronous" before:"false" doc:"asynchronous rounds of a prepared script: a round closes by the clock, and the update of a machine that validates, restarts or stalls joins a later version; problem.prepared implies it for several clients"`

	DDP    string `yaml:"ddp" before:"none" options:"none,auto,local,plain" doc:"script for torchrun, whose ranks weir starts: local replaces DDP's averaging between machines by local steps, plain keeps it, and auto decides in the first steps; weir run --ddp sets auto"`
	Ranks  []int  `yaml:"ranks" doc:"number of ranks on each machine, with problem.ddp; empty gives each machine one"`
	Master string `yaml:"master" doc:"address and port at which the ranks meet on the first machine, with problem.ddp; empty is on loopback"`

	LoadedCodeOnly bool `yaml:"loaded_code_only" before:"false" doc:"code identity: sweeps and reports compare only the modules that the trainer has loaded, even if it starts other processes or searches a folder for modules"`

	Processes   int           `yaml:"processes" range:"[0,4096]" doc:"number of parallel trainer processes; 0 is one per device, or one per core without devices"`
	Threads     int           `yaml:"threads" range:"[0,4096]" doc:"threads per process, which may affect the last digits of a result; 0 is one, or the cores divided by processes, and at most an exported OMP_NUM_THREADS"`
	Isolate     bool          `yaml:"isolate" doc:"process isolation: each client runs all its rounds in its own process; for scripts that call weir.join"`
	Devices     []string      `yaml:"devices" doc:"GPUs, named as in CUDA_VISIBLE_DEVICES; assigned to the processes round-robin, or divided among jobs of several ranks"`
	Timeout     kind.Duration `yaml:"timeout" doc:"timeout of a round or evaluation, after which the process is considered hung and is replaced; 0 is no limit"`
	ExitTimeout kind.Duration `yaml:"exit_timeout" before:"10m0s" doc:"timeout for the code after a script's loop, such as a test pass or saving the model; a script that takes longer is terminated; 0 is no limit"`
	Retries     int           `yaml:"retries" range:"[0,1000]" doc:"retries of a round whose process crashed or hung; 0 also turns off the minute for which a cluster retries after errors"`
}

func init() {
	problem.Kinds.Add(kind.Kind[problem.Config]{
		Name: "program", Doc: "external trainer, written in any language",
		Default: Config{Folder: ".", DType: "float32", DDP: "none", Retries: 3},
		Uses:    slices.Concat(problem.StepKeys, []string{"local.overlap"}),
	})
}

// Float64 implements problem.Config.
func (c Config) Float64() bool { return c.DType == "float64" }

// OwnsBlocks implements problem.ByBlock.
func (c Config) OwnsBlocks() bool { return c.Blocks }

// HoldsOut implements problem.HoldsOut.
func (Config) HoldsOut() {}

// Measures implements problem.Config. The trainer declares the actual metrics when it starts.
func (Config) Measures() []problem.Measure { return []problem.Measure{{Range: "(,)"}} }

// Open implements problem.Config.
func (c Config) Open(ctx context.Context, r problem.Run) (any, error) {
	if len(r.Attached) == 0 && (len(c.Command) == 0 || c.Command[0] == "") {
		return nil, problem.Fault("problem.command", "must be the command that starts the trainer, such as [python, train.py]")
	}
	if c.Isolate && c.Processes != 0 {
		return nil, problem.Fault("problem.processes", "must be 0 with problem.isolate, which gives each client a process")
	}
	if c.Float64() {
		return openTrainerPool[float64](ctx, &c, &r)
	}
	return openTrainerPool[float32](ctx, &c, &r)
}

// buildTrainerRunInfo returns the run description that is sent to a program, without the program's
// args.
func buildTrainerRunInfo(r *problem.Run) trainer.RunInfo {
	run := trainer.RunInfo{Name: r.Name, Kind: "sim", Seed: r.Seed, Clients: r.Clients, Local: r.Local, Rules: r.Rules}
	if r.Schedule != nil {
		run.LR = r.LearningRate().Of
	}
	run.CallsCombine, run.CallsSelect, run.Machines = r.CallsCombine, r.CallsSelect, r.Machines
	if len(r.SelectionArgs) > 0 {
		run.SelectionArgs = json.PreserveFloats(r.SelectionArgs)
	}
	if len(r.AggregationArgs) > 0 {
		run.AggregationArgs = json.PreserveFloats(r.AggregationArgs)
	}
	if r.Cluster {
		run.Kind = "cluster"
	}
	return run
}

// trainerEnv sets WEIR_BINARY to this executable, which weir.split calls to partition data.
func trainerEnv() []string {
	self, err := os.Executable()
	if err != nil {
		return nil
	}
	return []string{"WEIR_BINARY=" + self}
}

// configurePreparedScript makes all of a script's processes begin alike, so that they split and label their data alike.
// On a cluster the scripts share all of their machine's cores, as the script alone has them.
func configurePreparedScript(t *trainer.Config, c *Config, r *problem.Run) {
	if !c.IsDDP() { // torchrun sets no seed, and a script may rely on ranks that draw different batches
		t.Env = append(t.Env, fmt.Sprint("WEIR_SHARED_SEED=", r.Seed))
	}
	if os.Getenv("PYTHONHASHSEED") == "" {
		t.Env = append(t.Env, "PYTHONHASHSEED=0")
	}
	if r.Cluster && c.Threads == 0 {
		t.Threads = max(1, runtime.GOMAXPROCS(0)/max(1, len(r.Hosted)))
	}
}

func openTrainerPool[T vec.Float](ctx context.Context, c *Config, r *problem.Run) (any, error) {
	run := buildTrainerRunInfo(r)
	run.OwnData, run.MustValidate = r.OwnData, r.MustValidate
	if r.OwnData {
		run.Hosted = r.Hosted
	}
	run.Args, run.MustOverlap = json.PreserveFloats(c.Args), r.Local.Overlap > 0
	run.MayOverlap, run.IsPrepared, run.IsAsynchronous = r.Local.HasAutoOverlap, c.Prepared, c.Asynchronous
	run.PrivateSGD, run.ChangedLocalKeys, run.NeedsESS = r.PrivateSGD, r.ChangedLocalKeys, r.NeedsESS
	run.IsUnlimited, run.StepBudget = r.IsUnlimited, r.StepBudget
	run.DecidingMetrics = strings.Fields(r.Best + " " + r.Target)
	start, err := safetensors.OpenOptional(r.Start, r.Cluster)
	if err != nil {
		return nil, problem.Fault("problem.start", "%w", err)
	}
	run.Start = start.Tensors
	trainerConfig := trainer.Config{
		Command: c.Command, Dir: string(c.Folder), Processes: c.Processes, Threads: c.Threads, Devices: c.Devices,
		Timeout: time.Duration(c.Timeout), Retries: c.Retries, BacksOff: r.Cluster && c.Retries > 0,
		Logs: r.Logs, Print: r.Print, PrintsErrors: r.PrintsErrors, Warn: r.Warn, ShowSteps: r.ShowSteps, ShowPhases: r.ShowPhases,
		Isolate: c.Isolate && len(r.Attached) == 0, Hosted: r.Hosted, Env: append(trainerEnv(), r.Env...),
		ExitTimeout:         time.Duration(c.ExitTimeout),
		HonoursThreadLimits: c.Threads == 0,
	}
	if trainerConfig.Threads == 0 && c.Processes == 0 && len(c.Devices) == 0 {
		trainerConfig.Threads = 1 // results may depend on the thread count, so it must be equal in simulations and on all machines
	}
	if c.Prepared {
		configurePreparedScript(&trainerConfig, c, r)
	}
	if run.IsDDP = c.IsDDP(); run.IsDDP {
		if err := configureJob(&trainerConfig, c, r); err != nil {
			return nil, err
		}
	}
	trainerConfig.Command = slices.Concat(r.Wrap, trainerConfig.Command)
	if r.Devices != nil {
		trainerConfig.Devices = r.Devices
	}
	if r.Processes > 0 {
		trainerConfig.Processes = r.Processes
	}
	if n := len(r.Hosted); n > 0 && trainerConfig.Processes == 0 && len(trainerConfig.Devices) == 0 {
		trainerConfig.Processes = min(n, runtime.GOMAXPROCS(0)) // a client does one round at a time
	}
	if len(r.Attached) > 0 {
		if len(r.Attached) != 2 {
			return nil, fmt.Errorf("attached file descriptors %v: must be two, a socket and shared memory", r.Attached)
		}
		trainerConfig.Attached = &trainer.AttachedProgram{Socket: uintptr(r.Attached[0]), Memory: uintptr(r.Attached[1])}
	}
	pool, err := trainer.Open[T](ctx, trainerConfig, run)
	if err != nil {
		return nil, err // avoid returning a nil pool in a non-nil interface
	}
	if trainerConfig.HonoursThreadLimits {
		pool.Describe().Choices = trainerConfig.ExplainThreads()
	}
	return pool, nil
}
