package cli

import (
	"context"
	"errors"
	"fmt"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/config"
	"weir/problem"
)

// The commands of this file run on the machines of weir run, before its start.

type stepLinkCmd struct {
	Address string `arg:""`
	Serve   int
}

// Run prints the bytes a second that arrive from an address. With --serve it sends them, to so many machines.
func (c *stepLinkCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Serve > 0 {
		return launch.ServeLinkTest(ctx, c.Address, c.Serve)
	}
	rate, err := launch.MeasureLink(ctx, c.Address)
	if err == nil {
		_, err = fmt.Fprintln(term.Out, rate)
	}
	return err
}

type stepParametersCmd struct {
	Config string `arg:""`
}

// Run prints the size of a script's model. It ends the script before its first step.
func (c *stepParametersCmd) Run(ctx context.Context, term console.Terminal) error {
	cfg, err := config.Load(c.Config, nil)
	if err != nil {
		return err
	}
	opened, err := cfg.OpenProblem(ctx, problem.Machine{})
	if err != nil {
		return err
	}
	if p, isDescribed := opened.(interface{ Describe() *problem.Description }); isDescribed {
		_, err = fmt.Fprintln(term.Out, p.Describe().Dim)
	}
	return errors.Join(err, problem.Close(opened))
}
