package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"weir/cli/console"
	"weir/cli/internal/remote"
	"weir/cli/internal/runfolder"
	"weir/internal/dirlock"
	"weir/record"
)

type stopCmd struct {
	Runs []string `arg:"" name:"run" help:"Folders in which weir sim, up or sweep is running, or addresses of submitted runs, such as team:17."`
}

func (stopCmd) Help() string {
	return `Has the same effect as Ctrl-C in the run's terminal: the run stops cleanly, keeps its record, and can be resumed. The
command returns when the run has stopped. For a cluster on several machines, use weir nodes stop.

Examples:

  weir stop runs/quickstart-1
  weir stop runs/asynchrony                a sweep`
}

// Run stops the runs, one after another.
func (c *stopCmd) Run(ctx context.Context, term console.Terminal) error {
	for _, dir := range c.Runs {
		if remote.IsAddress(dir) {
			said, err := stopServiceRun(ctx, dir)
			if err != nil {
				return err
			}
			fmt.Fprintln(term.Out, said)
			continue
		}
		if _, err := os.Stat(dir); err != nil {
			return console.Usagef("%s: no such folder: weir runs lists all runs", dir)
		}
		if isClusterProcessFolder(dir) {
			return console.Usagef("%s: is the folder of a cluster's node or worker: weir nodes stop ends its run, and SIGTERM stops only that process",
				dir)
		}
		err := dirlock.StopOwner(ctx, dir)
		if errors.Is(err, dirlock.ErrNotLocked) {
			return console.Usagef("%s: is not running", dir)
		} else if err != nil {
			return err
		}
		text := dir + " has ended"
		if _, err := os.Stat(filepath.Join(dir, "config.yaml")); err == nil { // a sweep's folder has no config.yaml
			run, err := readRunListing(dir)
			if err != nil {
				return err
			}
			if run.Next != "" {
				text += "; " + run.Next
			}
		}
		fmt.Fprintln(term.Out, text)
	}
	return nil
}

// isClusterProcessFolder reports whether dir is the folder of a node or worker, or a node's record.
func isClusterProcessFolder(dir string) bool {
	for _, file := range []string{"node.json", "worker.json", "../node.json"} {
		if _, err := os.Stat(filepath.Join(dir, file)); err == nil {
			return true
		}
	}
	// A worker of weir up that has not started yet has an empty folder.
	workers := filepath.Join(dir, "..")
	return filepath.Base(workers) == "workers" && runfolder.PathExists(filepath.Join(workers, ".."), record.ClusterFile)
}

// stopServiceRun stops a submitted run, waits until it has stopped, and returns a line to print.
func stopServiceRun(ctx context.Context, address string) (string, error) {
	f, err := remote.FindRun(ctx, address)
	if err != nil {
		return "", err
	}
	if f.State.IsFinished() {
		return "", console.Usagef("%s", f.StatusLine())
	}
	if err := f.Link.Call(ctx, f.APIPath("/stop"), true, nil); err != nil {
		return "", remote.RefusalAsUsageError(err)
	}
	if err := f.PollUntil(ctx, func() bool { return f.State.IsFinished() }); err != nil || f.Began == 0 {
		return f.StatusLine(), err
	}
	return f.StatusLine() + "; weir fetch " + address + " brings its record", nil
}
