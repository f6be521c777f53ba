package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/internal/launch/ssh"
	"weir/internal/words"
)

// stepClusterCmd does the work of scripts/cluster, which has checked these options, and describes them.
type stepClusterCmd struct {
	Verb    string `arg:"" enum:"start,status,wait,watch,stop,collect,add,remove"`
	Subject string

	Process, Set, Setup, Named                              []string `sep:"none"`
	Config, Hosts, Cluster, Keys, Dir, Out, Binary, RunName string
	DryRun, Resume, SendTables, Force                       bool
}

// Run runs one command of the script.
func (c *stepClusterCmd) Run(ctx context.Context, term console.Terminal) error {
	connections := ssh.NewConnections(launch.RunProgram)
	defer connections.Close()
	s := &ssh.Script{
		Hosts:     ssh.Hosts{Term: term, Run: connections.Run, Dir: c.Dir, ClusterFile: c.Cluster, Keys: c.Keys, IsDryRun: c.DryRun},
		HostsFile: c.Hosts, Binary: c.Binary,
	}
	for _, line := range c.Process {
		p, err := ssh.ParseProcess(line)
		if err != nil {
			return err
		}
		s.Processes = append(s.Processes, p)
	}
	if len(s.Processes) == 0 {
		return console.Usagef("only scripts/cluster calls this command")
	}
	if err := c.runVerb(ctx, term, s); !errors.Is(err, ssh.ErrReported) {
		return err
	}
	return errAlreadyReported
}

func (c *stepClusterCmd) runVerb(ctx context.Context, term console.Terminal, s *ssh.Script) error {
	switch c.Verb {
	case "status":
		return s.Status(ctx)
	case "wait":
		return s.Wait(ctx, formatLaunchProgress)
	case "watch":
		return s.Watch(ctx)
	case "stop":
		return s.Stop(ctx)
	case "collect":
		err := s.Collect(ctx, filepath.Join(c.Out, incomingFolder), c.RunName)
		if c.DryRun || ctx.Err() != nil {
			return cmp.Or(ctx.Err(), err)
		}
		return errors.Join(err, (&nodesCollectCmd{Dir: c.Out}).Run(term))
	}
	project, err := c.readProject(term, s.Processes[0].Flags)
	switch {
	case err != nil:
		return err
	case c.Verb == "add":
		return s.Resize(ctx, project, launch.Resize{Add: []string{c.Subject}})
	case c.Verb == "remove":
		return s.Resize(ctx, project, launch.Resize{Remove: []string{c.Subject}, IsForced: c.Force})
	}
	return s.Start(ctx, project, c.Resume)
}

// readProject loads the config with the overrides among flags, which the hosts file must give every process.
func (c *stepClusterCmd) readProject(term console.Terminal, flags []string) (ssh.ScriptProject, error) {
	sets := slices.Clone(c.Set)
	for i, flag := range flags {
		if set, isSet := strings.CutPrefix(flag, "--set="); isSet || i > 0 && flags[i-1] == "--set" {
			sets = append(sets, set)
		}
	}
	p := ssh.ScriptProject{ConfigFile: c.Config, Sets: c.Set, Setup: c.Setup, NamedFiles: c.Named}
	list, err := (&nodesFilesCmd{Config: c.Config, Set: sets, Cluster: c.Cluster, SendTables: c.SendTables}).listFiles(term)
	if p.Config, p.Files = list.cfg, list.files; err != nil || c.Verb != "start" {
		return p, err
	}
	isNamed := func(name string) bool { return slices.Contains(c.Named, name) }
	if tables := slices.DeleteFunc(list.tables, isNamed); len(tables) > 0 {
		fmt.Fprintf(term.Err, "cluster: the sites have their own data, so these tables stay here (--send-tables copies them): %s\n",
			strings.Join(tables, " "))
	}
	if leftOut := slices.DeleteFunc(list.leftOut, isNamed); len(leftOut) > 0 {
		fmt.Fprintf(term.Err, "cluster: not copied: %s\n", words.ShortList(leftOut))
	}
	describeLaunchedRun(term, p.Config)
	return p, nil
}
