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
	Address string `arg:"" name:"run" help:"Address of a finished run, such as team:17."`
	Out     string `placeholder:"DIR" help:"Folder for the run (default: runs/NAME-N, with the next free N)."`
}

func (fetchCmd) Help() string {
	return `Downloads a run from a service into an ordinary run folder, which weir report, calibrate and predict accept.

Example:

  weir fetch team:17`
}

// Run copies the run's folder.
func (c *fetchCmd) Run(ctx context.Context, term console.Terminal) error {
	f, err := findServiceRun(ctx, c.Address)
	if err != nil {
		return err
	}
	if !f.State.IsFinished() || f.Began == 0 {
		return console.Usagef("%s: there is nothing to fetch", f.statusLine())
	}
	folder, err := createRunFolder(c.Out, runsFolder, filepath.Base(f.Name))
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(folder.Dir, record.ConfigFile)); err == nil {
		return errors.Join(console.Usagef("--out %s: already holds a run: choose another folder", c.Out), folder.Close())
	}
	if err := f.download(ctx, folder.Dir); err != nil {
		return errors.Join(refusalAsUsageError(err), folder.Remove())
	}
	fmt.Fprintln(term.Out, folder.Dir)
	return folder.Close()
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
	if err := record.AddRefusals(dir, refusalsPattern.FindString(f.Result)); err != nil {
		return err
	}
	loaded, err := record.Open(dir)
	if err != nil {
		return err
	}
	return report.WriteFile(filepath.Join(dir, record.ReportFile), []*record.Loaded{loaded}, nil)
}
