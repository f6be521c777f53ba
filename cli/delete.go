package cli

import (
	"context"
	"fmt"

	"weir/cli/console"
	"weir/cli/internal/remote"
)

type deleteCmd struct {
	Addresses []string `arg:"" name:"run" help:"Addresses of finished runs, such as team:17."`
}

func (deleteCmd) Help() string {
	return `Removes finished runs from a service's list, and their models, records, logs and submitted files from its servers. This
cannot be undone, so fetch what you need first. Sites keep their own logs and audit records.

Example:

  weir delete team:17 team:18`
}

// Run deletes the runs. It checks all addresses before it deletes the first run.
func (c *deleteCmd) Run(ctx context.Context, term console.Terminal) error {
	var runs []*remote.Run
	for _, address := range c.Addresses {
		if !remote.AddressPattern.MatchString(address) {
			return console.Usagef("%s: must be the address of a submitted run, such as team:17", address)
		}
		f, err := remote.FindRun(ctx, address)
		if err != nil {
			return err
		}
		if !f.State.IsFinished() {
			return console.Usagef("%s is %s; stop it first with weir stop %s", f.Address(), f.State, f.Address())
		}
		runs = append(runs, f)
	}
	for _, f := range runs {
		if err := f.Link.Call(ctx, f.APIPath("/delete"), true, nil); err != nil {
			return remote.RefusalAsUsageError(err)
		}
		fmt.Fprintln(term.Out, f.Address(), "is deleted")
	}
	return nil
}
