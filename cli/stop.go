package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"weir/internal/dirlock"
)

type stopCmd struct {
	Runs []string `arg:"" name:"run" help:"Folders of runs that weir sim, up or sweep works in, or addresses of runs of a service, such as team:17."`
}

func (stopCmd) Help() string {
	return `Does what Ctrl-C does in the terminal of the run: it ends cleanly, keeps its record, and can be resumed. The command
returns when the run has ended. weir nodes stop ends the run of a cluster of several machines.

Examples:

  weir stop runs/quickstart-1
  weir stop runs/asynchrony                a sweep`
}

// Run ends the runs, one after another.
func (c *stopCmd) Run(ctx context.Context, term terminal) error {
	for _, dir := range c.Runs {
		if isAddress(dir) {
			said, err := stopAt(ctx, dir)
			if err != nil {
				return err
			}
			fmt.Fprintln(term.out, said)
			continue
		}
		if _, err := os.Stat(dir); err != nil {
			return usage("%s: no such folder: weir runs lists all runs", dir)
		}
		if ofCluster(dir) {
			return usage("%s: is the folder of a cluster's node or worker: weir nodes stop ends its run, and SIGTERM that process alone",
				dir)
		}
		err := dirlock.End(ctx, dir)
		if errors.Is(err, dirlock.ErrFree) {
			return usage("%s: is not running", dir)
		} else if err != nil {
			return err
		}
		text := dir + " has ended"
		if _, err := os.Stat(filepath.Join(dir, "config.yaml")); err == nil { // not a sweep
			run, err := list(dir)
			if err != nil {
				return err
			}
			if run.Next != "" {
				text += "; " + run.Next
			}
		}
		fmt.Fprintln(term.out, text)
	}
	return nil
}

// ofCluster reports whether a process of a cluster works in dir, or has its record there.
func ofCluster(dir string) bool {
	for _, file := range []string{"node.json", "worker.json", "../node.json"} {
		if _, err := os.Stat(filepath.Join(dir, file)); err == nil {
			return true
		}
	}
	return false
}

// stopAt stops a run of a service, and waits until it is over.
func stopAt(ctx context.Context, address string) (string, error) {
	f, err := find(ctx, address)
	if err != nil {
		return "", err
	}
	if f.State.Over() {
		return "", usage("%s", f.says())
	}
	if err := f.link.Ask(ctx, f.path("/stop"), true, nil); err != nil {
		return "", turnedDown(err)
	}
	if err := f.await(ctx, func() bool { return f.State.Over() }); err != nil || f.Began == 0 {
		return f.says(), err
	}
	return f.says() + "; weir fetch " + address + " brings its record", nil
}
