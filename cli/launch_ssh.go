package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/cli/internal/launch/ssh"
	"weir/config"
	"weir/problem/program"
)

type launchSSHCmd struct {
	Config   string   `arg:"" builtin:"" help:"The config of the run, a YAML file."`
	Machines []string `arg:"" optional:"" help:"An ssh destination or alias for each worker, such as ada@10.0.0.1. The first ones run the nodes too; DESTINATION=ADDRESS says where the others reach such a machine."`
	Hostfile string   `placeholder:"F" help:"A file with the machines, as for MPI or DeepSpeed. slots=N gives a machine N trainer processes. With --cluster, a file with the processes."`
	Set      []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key. May be repeated."`
	Nodes    int      `placeholder:"N" help:"Number of coordinator nodes (default: 3, or 1 with fewer machines)."`
	Name     string   `placeholder:"NAME" help:"Name of the launch (default: that of the run)."`
	Out      string   `placeholder:"DIR" help:"Folder for the launch (default: launches/NAME), or for the files of scripts/cluster."`
	GPUs     int      `name:"gpus" placeholder:"N" help:"GPUs of each worker."`
	Port     int      `placeholder:"N" help:"The first of four ports in a row for each node (default: 7001, 4222, 6222 and 8080)."`
	Data     string   `placeholder:"DIR" help:"Folder of the data sets on the machines, absolute or in the home folder."`
	shellFlags
	roleFlags
	SendTables bool `help:"With clients.own_data, also copy the tables that the config does not name."`

	// Only weir run sets these.
	isFromRun bool
	copies    []string
}

func (launchSSHCmd) Help() string {
	return `With no other flags than --set, --nodes and --out, the command also writes cluster.yaml, hosts and keys for scripts/cluster,
into the current folder. With --out it then writes only those.

With --cluster, your own files decide which process runs where, and scale rewrites them. Repeating the command then replaces the
launch, unless its workers train. The machines keep the run, and continue it with the new files.

Examples:

  weir launch ssh train.yaml gpu1 gpu2 gpu3 --setup '. ~/venv/bin/activate'
  weir launch ssh train.yaml --hostfile hosts --cluster cluster.yaml
  weir launch start launches/train`
}

// Run writes a launch, or the files from which scripts/cluster makes one.
func (c *launchSSHCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Cluster != "" {
		return c.writeRolesLaunch(ctx, term)
	}
	if c.roleFlags != (roleFlags{}) {
		return console.Usagef("--keys, --insecure and --dir need --cluster")
	}
	machines, err := c.resolveMachines(ctx, term)
	if err != nil {
		return err
	}
	hasLaunchFlags := c.Name+c.Data+c.Hostfile != "" || c.GPUs != 0 || c.Port != 0 || len(c.Env)+len(c.Secret)+len(c.Setup) > 0 ||
		c.SendTables
	hasAddresses := slices.ContainsFunc(c.Machines, func(m string) bool { return strings.Contains(m, "=") })
	if hasLaunchFlags || hasAddresses {
		return c.writeLaunch(term, machines)
	}
	if err := c.writeScriptFiles(term, machines); err != nil || c.Out != "" {
		return err
	}
	fmt.Fprintln(term.Out, "or, without that script:")
	if err := c.writeLaunch(term, machines); err != nil {
		fmt.Fprintf(term.Err, "weir: warning: there is no new launch: %v\n", err)
	}
	return nil
}

// resolveMachines returns the machines with their addresses and slots, and settles the number of nodes.
func (c *launchSSHCmd) resolveMachines(ctx context.Context, term console.Terminal) ([]launch.Machine, error) {
	slots, err := c.readHostFile(term)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(c.Machines[0]); err == nil && info.Mode().IsRegular() && len(c.Machines) == 1 && c.Hostfile == "" {
		fmt.Fprintf(term.Err, "weir: warning: %q counts as a machine; to read the file of that name, put --hostfile before it\n", c.Machines[0])
	}
	if c.Nodes == 0 {
		c.Nodes = 1
		if len(c.Machines) >= 3 {
			c.Nodes = 3
		}
	}
	machines, err := ssh.ResolveMachines(ctx, launch.RunProgram, c.Machines, c.Nodes)
	if err != nil {
		return nil, err
	}
	if warning := ssh.CheckAddresses(machines, c.Nodes); warning != "" {
		fmt.Fprintln(term.Err, "weir: warning: "+warning)
	}
	for i, n := range slots {
		machines[i].Slots = n
	}
	return machines, nil
}

// readHostFile sets the machines if a file names them, and returns their slots.
func (c *launchSSHCmd) readHostFile(term console.Terminal) (slots []int, err error) {
	if (c.Hostfile == "") == (len(c.Machines) == 0) {
		return nil, console.Usagef("name the machines either after the config or with --hostfile")
	}
	if c.Hostfile == "" {
		return nil, nil
	}
	text, err := config.ReadFile(c.Hostfile)
	var entries []ssh.HostEntry
	if err == nil {
		entries, err = ssh.ParseHostFile(string(text))
	}
	if err != nil {
		return nil, console.Usagef("--hostfile %s: %v", c.Hostfile, err)
	}
	for _, e := range entries {
		c.Machines, slots = append(c.Machines, e.Destination), append(slots, e.Slots)
		if e.MayMeanPort {
			fmt.Fprintf(term.Err, "weir: warning: %s gets %d slots, not that port: a port belongs in ~/.ssh/config\n", e.Destination, e.Slots)
		}
	}
	return slots, nil
}

// settleSlots says what the slots of a host file do. The config wins if it decides the number of trainers.
func settleSlots(term console.Terminal, cfg config.Config, s launch.Spec) {
	if !slices.ContainsFunc(s.Machines, func(m launch.Machine) bool { return m.Slots > 0 }) {
		return
	}
	if p, isProgram := cfg.Problem.Config.(program.Config); isProgram && p.Processes == 0 && !p.Isolate {
		fmt.Fprintln(term.Err, "weir: each slot of the host file is a trainer process; --gpus says how many GPUs those of a machine share")
		return
	}
	fmt.Fprintln(term.Err, "weir: warning: the host file's slots are unused: they count trainer processes, "+
		"and the config has a built-in model, problem.processes or problem.isolate")
	for i := range s.Machines {
		s.Machines[i].Slots = 0
	}
}

func (c *launchSSHCmd) newRunFlags(workers int) launchRunFlags {
	return launchRunFlags{
		Config: c.Config, modelFlags: modelFlags{Set: c.Set, Workers: workers},
		launchFlags: launchFlags{Name: c.Name, Out: c.Out, CPUs: 1, GPUs: c.GPUs},
	}
}

func (c *launchSSHCmd) writeLaunch(term console.Terminal, machines []launch.Machine) (err error) {
	if c.Port < 0 || c.Port > math.MaxUint16-3 {
		return console.Usagef("--port %d: must be between 1 and %d", c.Port, math.MaxUint16-3)
	}
	if err := ssh.CheckDistinctNodes(machines, c.Nodes); err != nil {
		return err
	}
	s := launch.Spec{Kind: launch.SSHRun, Nodes: c.Nodes, Data: c.Data, Machines: machines, FirstPort: c.Port}
	s.IsFromRun, s.Copies, s.SendsTables = c.isFromRun, c.copies, c.SendTables
	if s.Environment, err = c.newEnvironment(); err != nil {
		return err
	}
	run := c.newRunFlags(len(machines))
	cfg, plan, project, err := run.planRun(term, &s)
	if err != nil {
		return err
	}
	if cfg.Problem.IsPrepared() && launch.CountSlots(machines) == cfg.Clients.Count {
		s.IsDDP = cfg.Problem.IsDDP()
		s.MaxClients, plan.Workers = cfg.Clients.Capacity(), plan.AssignSlots(machines, plan.ListWorkerNames(len(machines)))
	} else {
		settleSlots(term, cfg, s)
	}
	s.Needs = launch.Needs{GPUs: c.GPUs, AssignsDevices: s.Needs.AssignsDevices} // a worker has its whole machine
	return run.createLaunch(term, s, plan, project)
}

func (c *launchSSHCmd) writeScriptFiles(term console.Terminal, machines []launch.Machine) error {
	cfg, err := config.Load(c.Config, c.Set)
	if err != nil {
		return err
	}
	if c.Out != "" { // otherwise the launch does
		describeLaunchedRun(term, cfg)
	}
	dir, file := cmp.Or(c.Out, "."), c.Config
	plan, err := launch.NewPlan("", c.Nodes, len(machines), cfg.Clients.CountExpected())
	if err == nil {
		err = ssh.WriteScriptFiles(term, dir, plan, machines)
	}
	if err == nil && dir != "." {
		file, err = filepath.Abs(file)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(term.Out, "wrote cluster.yaml, hosts and keys in %s\nnext, there: scripts/cluster start --config %s", dir,
		display.ShellQuote(file))
	for _, set := range c.Set {
		fmt.Fprint(term.Out, " --set ", display.ShellQuote(set))
	}
	_, err = fmt.Fprintln(term.Out)
	return err
}
