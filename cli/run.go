package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"weir/cli/console"
	"weir/config"
	"weir/internal/json"
)

type runCmd struct {
	Command []string `arg:"" passthrough:"partial" help:"The command that starts the script, after --, such as python train.py --lr 3e-4."`

	Hosts     []string  `xor:"where" placeholder:"A,B" help:"The machines, as ssh destinations or aliases."`
	Hostfile  string    `xor:"where" placeholder:"F" help:"A file with the machines, as for MPI or DeepSpeed. slots=N runs the script on N GPUs of a machine."`
	Simulate  []float64 `xor:"where" placeholder:"1,1,2" help:"Simulate machines with these times for a step, as multiples of this machine's."`
	DDP       bool      `name:"ddp" help:"The script is one for torchrun, and runs unchanged, with a rank for each GPU or slot."`
	Bandwidth string    `placeholder:"RATE" help:"The bandwidth of each simulated machine, such as 100Mbit (default: unlimited)."`
	Compare   bool      `help:"Also run the script alone on the fastest machine, or with --ddp with its own averaging, and compare the results."`
	Out       string    `placeholder:"DIR" help:"Folder for the results (default: runs/SCRIPT-N, with the next free N)."`
	Set       []string  `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key, such as problem.step_factor=1.4. May be repeated."`
	Copy      []string  `sep:"none" placeholder:"PATH" help:"Also send this file or folder, such as data or .env, whatever its size and although git ignores it. The machines keep it for the next run. May be repeated."`
	GPUs      int       `name:"gpus" placeholder:"N" help:"GPUs that a machine's slots share (default: one for each slot). With --ddp, the ranks of each machine."`
	Port      int       `placeholder:"N" help:"The first of four ports in a row for each node (default: 7001, 4222, 6222 and 8080, or free ones from 24000 on)."`
	shellFlags

	invocation string // for the record of the run
}

func (runCmd) Help() string {
	return `With --ddp, a script for torchrun needs no change: every rank takes every step, and on slow links weir replaces DDP's averaging
between the machines by local steps. Any other script needs two lines, and still runs alone:

  loader = weir.prepare(model, optimizer, loader, scheduler)
  for epoch in loader.epochs(args.epochs):

A transformers.Trainer needs weir.hf.prepare(trainer), and a Lightning trainer weir.lightning.prepare(trainer).

The machines get weir, and a copy of the current folder. Each must accept ssh without a password, and have your libraries. Each
needs all of the data, which --copy sends. The command makes a launch, starts it, and waits for it, so the commands of
weir launch pause it or add a machine.

Examples:

  weir run --ddp --hosts gpu1,gpu2,gpu3,gpu4 -- python train.py
  weir run --hosts gpu1,gpu2,gpu3,gpu4 --setup '. ~/venv/bin/activate' -- python train.py --lr 3e-4
  weir run --simulate 1,1,2,4 --bandwidth 100Mbit --compare -- python train.py`
}

// Run trains a prepared script on several machines, real or simulated.
func (c *runCmd) Run(ctx context.Context, term console.Terminal, parsed *kong.Context) error {
	c.invocation = formatInvocation(parsed.Args)
	if len(c.Command) > 0 && c.Command[0] == "--" {
		c.Command = c.Command[1:]
	}
	isSimulated, hasMachineFlags := len(c.Simulate) > 0, len(c.Setup)+len(c.Env)+len(c.Secret)+len(c.Copy) > 0 || c.GPUs != 0 || c.Port != 0
	switch {
	case len(c.Command) == 0:
		return console.Usagef("which script? Try: weir run --simulate 1,1 -- python train.py")
	case strings.HasSuffix(c.Command[0], ".py") && !strings.Contains(c.Command[0], "/"):
		return console.Usagef("%s: name the whole command, as in -- python %[1]s", c.Command[0])
	case !isSimulated && len(c.Hosts) == 0 && c.Hostfile == "":
		return console.Usagef("which machines? Give --hosts gpu1,gpu2 or --hostfile FILE, or try some here with --simulate 1,1")
	case !isSimulated && c.Bandwidth != "":
		return console.Usagef("--bandwidth is for --simulate: real links are measured")
	case isSimulated && hasMachineFlags:
		return console.Usagef("--copy, --setup, --env, --secret, --gpus and --port are for real machines: a simulation uses this shell")
	}
	if err := cmp.Or(c.checkDDP(), c.checkScriptExists()); err != nil {
		return err
	}
	if entries, _ := os.ReadDir(c.Out); len(entries) > 0 { // a missing folder has none
		return console.Usagef("--out %s: is not empty: choose another", c.Out)
	}
	scratch, err := os.MkdirTemp("", "weir-run-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch) //nolint:errcheck // in the system's temporary folder
	if isSimulated {
		gpus := listGPUs(ctx)
		return explainLackOfMemory(simulatedRun{c, term, scratch, gpus}.run(ctx), len(c.Simulate), len(gpus))
	}
	return (&hostedRun{runCmd: c, term: term, scratch: scratch}).run(ctx)
}

// nameScript returns the name of the script's file or module, which names its runs.
func (c *runCmd) nameScript() string {
	name := c.Command[0]
	if i := slices.IndexFunc(c.Command, func(word string) bool { return strings.HasSuffix(word, ".py") }); i >= 0 {
		name = c.Command[i]
	} else if i := slices.Index(c.Command[:len(c.Command)-1], "-m"); i >= 0 {
		return c.Command[i+1]
	}
	return strings.TrimSuffix(filepath.Base(name), filepath.Ext(name))
}

// runSections are the parts of weir run's config that depend on where it runs.
type runSections struct {
	folder       string // the script's working folder; empty for the current one
	count        int
	clients      map[string]any // that section, without count
	isCompressed bool
	devices      []string
	ranks        []int  // with --ddp; empty for one on each machine
	master       string // with --ddp; empty on this machine

	minCompressedParameters int // 0 if the model is known
}

// writeConfig writes the run's config into dir, and returns its path.
func (c *runCmd) writeConfig(dir string, s runSections) (string, error) {
	folder, err := filepath.Abs(s.folder)
	if err != nil {
		return "", err
	}
	s.clients["count"] = s.count
	script := map[string]any{"kind": "program", "command": c.Command, "folder": folder, "prepared": true}
	if s.devices != nil {
		script["devices"] = s.devices
		script["threads"] = 1 // as without devices
	}
	if c.DDP {
		script["ddp"], script["ranks"], script["master"] = "auto", s.ranks, s.master
	}
	sections := map[string]any{"name": c.nameScript(), "problem": script, "clients": s.clients}
	if s.count > 1 && !c.DDP { // one machine ends with the weights of the script alone; shared-data.yaml explains these methods
		sections["aggregate"] = map[string]any{"kind": "fedavg", "memory": "none", "weights": "steps"}
		sections["outer"], script["asynchronous"] = map[string]any{"kind": "gain"}, true
	}
	if s.count > 1 && (s.isCompressed || c.setsCompression()) {
		compression := maps.Clone(twoBitCompression)
		if c.setsCompression() {
			compression = maps.Clone(sparseCompression)
		}
		if s.minCompressedParameters > 0 {
			compression["min_parameters"] = s.minCompressedParameters
		}
		sections["compress"] = compression
	}
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(sections)) {
		value, err := json.Marshal(sections[key])
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&text, "%s: %s\n", key, value)
	}
	path := filepath.Join(dir, "run.yaml")
	return path, os.WriteFile(path, []byte(text.String()), 0o666)
}

// loadConfig writes and loads the run's config, with the user's settings.
func (c *runCmd) loadConfig(dir string, s runSections) (string, config.Config, error) {
	path, err := c.writeConfig(dir, s)
	if err != nil {
		return "", config.Config{}, err
	}
	cfg, err := config.Load(path, c.Set)
	return path, cfg, err
}
