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
	"weir/record"
)

type fetchCmd struct {
	Addresses []string `arg:"" name:"run" help:"Addresses of runs that have started, such as team:17."`
	Out       string   `placeholder:"DIR" help:"Folder for a single run (default: runs/NAME-N, with the next free N)."`
}

func (fetchCmd) Help() string {
	return `Downloads a run from a service into an ordinary run folder, which weir report, calibrate and predict accept. A run that
is still training comes with its newest model, and continues.

At a site it downloads only model.safetensors, and only of a finished run in which the site took part.

Examples:

  weir fetch team:17
  weir fetch team:17 team:18`
}

// Run downloads the runs, one after another.
func (c *fetchCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Out != "" && len(c.Addresses) > 1 {
		return console.Usagef("--out %s: holds one run; remove the flag, or fetch one run at a time", c.Out)
	}
	for _, address := range c.Addresses {
		if err := c.fetchRun(ctx, term, address); err != nil {
			return err
		}
	}
	return nil
}

func (c *fetchCmd) fetchRun(ctx context.Context, term console.Terminal, address string) error {
	f, err := findStartedRun(ctx, address)
	if err != nil {
		return err
	}
	folder, err := runfolder.Create(c.Out, runfolder.DefaultParent, f.Name)
	if err != nil {
		return err
	}
	model := filepath.Join(folder.Dir, record.ResultFiles[0])
	for _, path := range []string{filepath.Join(folder.Dir, record.ConfigFile), model} {
		if _, err := os.Stat(path); err == nil {
			return errors.Join(console.Usagef("--out %s: already holds a run: choose another folder", c.Out), folder.Close())
		}
	}
	wasActive := f.State.IsActive()
	saved, err := f.FindNewestModel(ctx)
	if !f.IsAtSite() {
		err = f.Download(ctx, folder.Dir) // a run without a model still has logs
	} else if err == nil {
		err = f.DownloadModel(ctx, model)
	}
	if err != nil {
		return errors.Join(remote.RefusalAsUsageError(err), folder.Remove())
	}
	if err := record.ExtractModelConfig(folder.Dir); err != nil {
		fmt.Fprintf(term.Err, "warning: %v\n", err)
	}
	if _, err := os.Stat(model); wasActive && err == nil {
		fmt.Fprintf(term.Err, "weir: %s has not finished; its model is that of version %d\n", f.Address(), saved.Version)
	} else if wasActive {
		fmt.Fprintf(term.Err, "weir: %s has not finished, and has no saved model yet\n", f.Address())
	}
	fmt.Fprintln(term.Out, folder.Dir)
	return folder.Close()
}

// findStartedRun is like findServiceRun, but fails for a run that has never started.
func findStartedRun(ctx context.Context, address string) (*remote.Run, error) {
	f, err := remote.FindRun(ctx, address)
	if err == nil && f.Began == 0 {
		err = console.Usagef("%s: there is nothing to fetch", f.StatusLine())
	}
	return f, err
}
