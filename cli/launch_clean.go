package cli

import (
	"context"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/internal/launch/ssh"
)

type launchCleanCmd struct {
	Machines []string `arg:"" optional:"" help:"The ssh destinations or aliases of the machines."`
	Hostfile string   `placeholder:"F" help:"A file with the machines, as for weir run."`
}

// Run removes the stores of --copy from the machines.
func (c *launchCleanCmd) Run(ctx context.Context, term console.Terminal) error {
	if (c.Hostfile == "") == (len(c.Machines) == 0) {
		return console.Usagef("name the machines either as arguments or with --hostfile")
	}
	named := launchSSHCmd{Machines: c.Machines, Hostfile: c.Hostfile}
	if _, err := named.readHostFile(term); err != nil {
		return err
	}
	machines, err := ssh.ResolveMachines(ctx, launch.RunProgram, named.Machines, 0)
	if err != nil {
		return err
	}
	return ssh.RemoveCopies(ctx, term, launch.RunProgram, machines)
}
