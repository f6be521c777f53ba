package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
)

type launchWaitCmd struct {
	launchFetchCmd
	Client *uint32 `placeholder:"N" help:"Also show what the script of this client prints (default: none, or after weir run the first)."`

	commandStart  time.Time                   // of weir run
	isCleanedUp   bool                        // the caller deletes the launch
	describeModel func(parameters int) string // see launch.ProgressStyle
}

// Run waits for the end of a run or a sweep, and fetches its results.
func (c *launchWaitCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.withBackend(term, func(l *launch.Launch, b launch.Backend) error {
		stopFollowing, style := func() {}, launch.ProgressStyle{Format: formatLaunchProgress, DescribeModel: c.describeModel}
		if l.CommandStart = c.commandStart; l.HasClientPerSlot() {
			style.Footer, term = display.NewFooter(term)
			term = launch.OmitRepeatedErrors(term)
		}
		if c.Client == nil && l.HasClientPerSlot() && !l.IsPrivate {
			c.Client = &slices.Collect(l.Plan.Workers[0].Clients.All())[0]
		}
		if c.Client != nil {
			var err error
			if stopFollowing, err = followScript(ctx, term, l.Dir, *c.Client); err != nil {
				return err
			}
		}
		outcome := l.Wait(ctx, term, b, style)
		stopFollowing()
		if ctx.Err() != nil && l.Nodes > 0 {
			fmt.Fprintf(term.Err, "weir: the run continues on its machines: %s follows it again, and %s ends it\n",
				l.FormatCommand("wait"), l.FormatCommand("stop"))
			return ctx.Err()
		}
		err := c.reportOutcome(ctx, term, l, b, outcome)
		if err != nil && l.IsFromRun && !runfolder.PathExists(l.Dir, "") && hasFetchedEnd(l.Out) {
			// weir run or --wait may follow the same launch, and deletes it after a success.
			_, err = fmt.Fprintf(term.Out, "%s has ended, and another command has fetched its results into %s\n", l.Name, l.Out)
			return err
		}
		if ctx.Err() != nil {
			fmt.Fprintf(term.Err, "weir: the results are not fetched yet: %s fetches them\n", l.FormatCommand("wait"))
		}
		if err == nil && l.IsFromRun && !c.isCleanedUp {
			fmt.Fprintf(term.Err, "the machines keep their files of this run: %s removes them\n", l.FormatCommand("delete"))
		}
		return err
	})
}

// waitFlag lets one command continue a launch, and follow it.
type waitFlag struct {
	Wait bool `help:"Then show the progress, and fetch the results, as weir launch wait does. A launch of weir run is then deleted, as by that command."`
}

// followStart says what comes after a start, or does that.
func (f waitFlag) followStart(ctx context.Context, term console.Terminal, arg launchArg) error {
	l, err := launch.Open(arg.Dir)
	switch {
	case err != nil || l.Traits().Subject == launch.Site:
		return err
	case f.Wait:
		wait := launchWaitCmd{launchFetchCmd: launchFetchCmd{launchArg: arg}}
		if l.IsFromRun {
			lock, err := lockCleanUp(l)
			wait.isCleanedUp = err == nil && lock.Close() == nil
		}
		if err = wait.Run(ctx, term); err == nil && wait.isCleanedUp {
			arg.cleanUp(ctx, term)
		}
		return err
	}
	_, err = fmt.Fprintf(term.Out, "next: %s\n", l.FormatCommand("wait"))
	return err
}
