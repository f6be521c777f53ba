package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/internal/launch/ssh"
	"weir/config"
	"weir/record"
	"weir/transport"
)

// roleFlags are the flags of a launch over ssh whose host file gives the roles.
type roleFlags struct {
	Cluster  string `placeholder:"F" help:"Your own cluster file. Each line of --hostfile then has coordinator or worker, an id, an ssh destination and any flags."`
	Keys     string `xor:"keys" placeholder:"DIR" help:"With --cluster, the output of weir keys make (default: keys)."`
	Insecure bool   `xor:"keys" help:"With --cluster, run without keys. Only where everybody who can reach the machines is trusted."`
	Dir      string `placeholder:"DIR" help:"With --cluster, the folder on the machines, which keeps each run in runs/NAME (default: weir)."`
}

func (c *launchSSHCmd) newRoles() (*launch.Roles, error) {
	switch {
	case c.Hostfile == "" || len(c.Machines) > 0:
		return nil, console.Usagef("--cluster: name the processes and their machines with --hostfile")
	case c.Nodes != 0 || c.Port != 0 || c.GPUs != 0 || c.Data != "":
		return nil, console.Usagef("--nodes, --port, --gpus and --data do not go with --cluster: write them into it, or into the host file")
	}
	r := &launch.Roles{Dir: cmp.Or(c.Dir, "weir")}
	var hostsErr, clusterErr, keysErr error
	r.HostFile, hostsErr = filepath.Abs(c.Hostfile)
	r.ClusterFile, clusterErr = filepath.Abs(c.Cluster)
	if !c.Insecure {
		r.Keys, keysErr = filepath.Abs(cmp.Or(c.Keys, launch.KeysFolder))
	}
	return r, cmp.Or(ssh.CheckFolder(r.Dir), hostsErr, clusterErr, keysErr)
}

// writeRolesLaunch writes the launch of a host file with roles. It replaces an earlier one, unless that trains.
func (c *launchSSHCmd) writeRolesLaunch(ctx context.Context, term console.Terminal) error {
	roles, err := c.newRoles()
	if err != nil {
		return err
	}
	plan, cluster, err := ssh.ReadRoles(roles)
	if err != nil {
		return err
	}
	run := c.newRunFlags(len(plan.Workers))
	cfg, err := run.loadConfig()
	if err != nil {
		return err
	}
	if _, err := cluster.For(cfg); err != nil && !slices.ContainsFunc(roles.Processes, overridesConfig) {
		return err
	}
	if cfg, err = run.keepFolderNames(cfg, roles.Dir); err != nil {
		return err
	}
	roles.RunName, roles.RunFolder = cfg.Name, ssh.NameRunFolder(cfg.Name)
	s := launch.Spec{
		Kind: launch.SSHRun, Name: transport.Token(cfg.Name), Nodes: len(cluster.Nodes), Roles: roles, SendsTables: c.SendTables,
	}
	if s.Environment, err = c.newEnvironment(); err != nil {
		return err
	}
	project, err := run.packRun(term, cfg, &s)
	if err != nil {
		return err
	}
	run.Out = cmp.Or(run.Out, filepath.Join(launch.DefaultParent, s.Name))
	if !isLaunchFolder(run.Out) {
		return run.createLaunch(term, s, plan, project)
	}
	return launchArg{run.Out}.changeLaunch(ctx, term, func(old *launch.Launch, b launch.Backend) error {
		if old.Roles == nil { // launch.Create says whether it may be replaced
			return run.createLaunch(term, s, plan, project)
		}
		switch processes := b.(launch.ProcessLister).ListProcesses(ctx); {
		case ctx.Err() != nil:
			return ctx.Err()
		case processes.Alive > 0 && old.Roles.RunName != cfg.Name:
			return console.Usagef("%s still runs: end it with %s or %s, or use another --dir and other ports",
				old.Name, old.FormatCommand("wait"), old.FormatCommand("pause"))
		case processes.AliveWorkers > 0:
			return keepTrainingLaunch(term, old, s, project)
		case old.Roles.RunName == cfg.Name && !old.HasProject(project) && processes.IsUnderWay:
			fmt.Fprintln(term.Err, "weir: warning: the project or its settings have changed, and the run continues with the new ones")
			fallthrough
		case processes.Alive > 0 && !old.HasProject(project): // the nodes may read the project too
			if err := b.Pause(ctx); err != nil {
				return err
			}
		}
		return run.createLaunch(term, s, plan, project)
	})
}

// keepFolderNames returns a config whose run knows the config's folder by the name of dir, and any other folder by its own.
// The processes of a run must agree on those names, also the ones that are started by hand in dir, or were before there
// was a launch. So the launch's copy of the project counts as moved from there.
func (c *launchRunFlags) keepFolderNames(cfg config.Config, dir string) (config.Config, error) {
	settings, err := config.Flatten(cfg.Written())
	sets, folders := slices.Clone(c.Set), map[string]string{}
	for _, s := range settings {
		if slices.Contains([]string{"problem.folder", "aggregate.folder", "selection.folder"}, s.Key) {
			name := filepath.Base(s.Value)
			if launch.IsSameFile(s.Value, filepath.Dir(c.Config)) {
				name = path.Base(dir)
			}
			sets, folders[s.Key] = append(sets, fmt.Sprintf("%s=%q", s.Key, path.Join("/machine", name))), s.Value
		}
	}
	if err != nil || len(folders) == 0 {
		return cfg, err
	}
	if cfg, err = config.Load(c.Config, sets); err != nil {
		return cfg, err
	}
	text, err := config.MoveRunPaths(cfg.Written(), func(key, first string) string { return cmp.Or(folders[key], first) })
	if err != nil {
		return cfg, err
	}
	return config.ParseStored(text)
}

// keepTrainingLaunch takes only the user's files and the lines of --setup from a repeated command, since all
// workers must have the same code.
func keepTrainingLaunch(term console.Terminal, old *launch.Launch, asked launch.Spec, project launch.Project) error {
	if !old.HasProject(project) {
		fmt.Fprintf(term.Err, "weir: the run keeps the project and the settings that it has; to change them, use %s first\n",
			old.FormatCommand("pause"))
	}
	old.Roles.HostFile, old.Roles.ClusterFile, old.Roles.Keys = asked.Roles.HostFile, asked.Roles.ClusterFile, asked.Roles.Keys
	if len(asked.Setup) > 0 {
		old.Setup = asked.Setup
	}
	fmt.Fprintf(term.Out, "next: %s\n", old.FormatCommand("start"))
	return old.Save()
}

// checkSameRun refuses the update of a launch with roles whose config contradicts the fetched run. The nodes would refuse it too,
// but only after the update has removed the run's summary.
func checkSameRun(l *launch.Launch, results string, cfg config.Config) error {
	stored, missing := config.ReadFile(filepath.Join(results, record.ConfigFile))
	if l.Roles == nil || missing != nil {
		return nil //nolint:nilerr // a run that has not begun takes any config
	}
	for _, difference := range config.DifferencesExceptStop(stored, cfg.UnderRules(config.RulesOf(stored)).Shared()) {
		if key, _, _ := strings.Cut(difference, ":"); cfg.IsSet(key) { // any other key takes the run's value
			return console.Usagef("%s: correct the config, or begin another run with --set name=NEW", difference)
		}
	}
	return nil
}

// fetchEarlierRun fetches another run from the machines of a launch with roles. The launch does not record that.
func fetchEarlierRun(ctx context.Context, term console.Terminal, l *launch.Launch, b launch.Backend, name, out string) error {
	if l.Roles == nil || out == "" {
		return console.Usagef("--run is for a launch that weir launch ssh --cluster has made, and needs --out")
	}
	l.Roles.RunFolder = ssh.NameRunFolder(name)
	incoming := filepath.Join(out, incomingFolder)
	if err := os.RemoveAll(incoming); err != nil {
		return err
	}
	err := b.Fetch(ctx, incoming, launch.Finished)
	return errors.Join(err, (&collector{Dir: out}).collectRun(term))
}

func overridesConfig(r launch.Role) bool {
	return slices.ContainsFunc(r.Flags, func(flag string) bool { return strings.HasPrefix(flag, "--set") })
}
