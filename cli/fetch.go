package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"weir/cli/console"
	"weir/record"
	"weir/report"
	"weir/service"
	"weir/service/bundle"
	"weir/service/member"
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
	folder, err := createRunFolder(c.Out, runsFolder, filepath.Base(f.Name))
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
	saved, err := f.findNewestModel(ctx)
	if !f.isAtSite() {
		err = f.download(ctx, folder.Dir) // a run without a model still has logs
	} else if err == nil {
		err = f.downloadModel(ctx, model)
	}
	if err != nil {
		return errors.Join(refusalAsUsageError(err), folder.Remove())
	}
	if err := record.ExtractModelConfig(folder.Dir); err != nil {
		fmt.Fprintf(term.Err, "warning: %v\n", err)
	}
	if _, err := os.Stat(model); wasActive && err == nil {
		fmt.Fprintf(term.Err, "weir: %s has not finished; its model is that of version %d\n", f.address(), saved.Version)
	} else if wasActive {
		fmt.Fprintf(term.Err, "weir: %s has not finished, and has no saved model yet\n", f.address())
	}
	fmt.Fprintln(term.Out, folder.Dir)
	return folder.Close()
}

// findStartedRun is like findServiceRun, but fails for a run that has never started.
func findStartedRun(ctx context.Context, address string) (*serviceRun, error) {
	f, err := findServiceRun(ctx, address)
	if err == nil && f.Began == 0 {
		err = console.Usagef("%s: there is nothing to fetch", f.statusLine())
	}
	return f, err
}

// download copies the record of a run into dir. For a run of a remote service it also downloads the
// submitted files, which the config refers to, and the logs of all machines, and writes the report.
func (f *serviceRun) download(ctx context.Context, dir string) error {
	part := filepath.Join(dir, ".part")
	defer os.RemoveAll(part) //nolint:errcheck // the wanted files have been moved out
	get := func(path string, take bundle.UnpackMode) error {
		err := f.link.TryServers(ctx, func(server service.Member, _ int) error {
			body, err := f.link.Send(ctx, server, http.MethodGet, path, nil)
			if err != nil {
				return err
			}
			defer body.Close()
			if err := errors.Join(os.RemoveAll(part), os.Mkdir(part, 0o777)); err != nil {
				return err
			}
			return bundle.Unpack(body, part, take)
		})
		came, _ := os.ReadDir(part) //nolint:errcheck // if this fails, err has the cause
		for _, e := range came {
			if err == nil && e.Name() != bundle.LaunchOptionsFile {
				err = os.Rename(filepath.Join(part, e.Name()), filepath.Join(dir, e.Name()))
			}
		}
		return err
	}
	err := get(f.apiPath("/record?whole"), bundle.UnpackRecord)
	if member.HasStatus(err, http.StatusNotFound) {
		err = get(f.apiPath("/record"), bundle.UnpackRecord)
	}
	if err != nil || f.link.Membership().Service == service.LocalName {
		return err
	}
	if err := get("/bundles/"+f.Bundle, bundle.UnpackProgram); err != nil {
		return err
	}
	if _, err := newLogMirror(f, dir).update(ctx); err != nil {
		return err
	}
	if err := record.AddRefusals(dir, siteRefusalsPattern.FindString(f.Result)); err != nil {
		return err
	}
	loaded, err := record.Open(dir)
	if err != nil {
		return err
	}
	return report.WriteFile(filepath.Join(dir, record.ReportFile), []*record.Loaded{loaded}, nil)
}
