package remote

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"weir/cli/console"
	"weir/internal/atomicfile"
	"weir/record"
	"weir/report"
	"weir/service"
	"weir/service/bundle"
	"weir/service/keeper"
	"weir/service/member"
)

// FindNewestModel asks every server to save its newest model of the run, and describes the newest
// of them. The next request goes to the server that has this model. If the servers that respond have
// no model, the error has the status 404.
func (f *Run) FindNewestModel(ctx context.Context) (newest service.SavedModel, err error) {
	servers := f.Link.Membership().Servers
	models, errs := make([]service.SavedModel, len(servers)), make([]error, len(servers))
	var all sync.WaitGroup
	for i, server := range servers {
		all.Go(func() { errs[i] = f.Link.CallServer(ctx, server, f.APIPath("/model"), true, &models[i]) })
	}
	all.Wait()
	best := -1
	for i := range servers {
		switch {
		case errs[i] == nil && (best < 0 || models[i].Version > models[best].Version):
			best = i
		case member.HasStatus(errs[i], http.StatusNotFound), member.HasStatus(errs[i], http.StatusForbidden):
			err = errs[i]
		default:
			err = cmp.Or(err, errs[i])
		}
	}
	if best < 0 {
		return newest, err
	}
	f.Link.PreferServer(servers[best].Name)
	return models[best], nil
}

// DownloadModel saves the run's model as a file. Call findNewestModel first.
func (f *Run) DownloadModel(ctx context.Context, path string) error {
	return f.Link.TryServers(ctx, func(server service.Member, _ int) error {
		body, err := f.Link.Send(ctx, server, http.MethodGet, f.APIPath("/model"), nil)
		if err != nil {
			return err
		}
		defer body.Close()
		return atomicfile.Write(path, func(w io.Writer) error { _, err := io.Copy(w, body); return err })
	})
}

// Download copies the record of a run into dir. For a run of a remote service it also downloads the
// submitted files, which the config refers to, and the logs of all machines, and writes the report.
func (f *Run) Download(ctx context.Context, dir string) error {
	part := filepath.Join(dir, ".part")
	defer os.RemoveAll(part) //nolint:errcheck // the wanted files have been moved out
	get := func(path string, take bundle.UnpackMode) error {
		err := f.Link.TryServers(ctx, func(server service.Member, _ int) error {
			body, err := f.Link.Send(ctx, server, http.MethodGet, path, nil)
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
	err := get(f.APIPath("/record?whole"), bundle.UnpackRecord)
	if member.HasStatus(err, http.StatusNotFound) {
		err = get(f.APIPath("/record"), bundle.UnpackRecord)
	}
	if err != nil || f.Link.Membership().Service == service.LocalName {
		return err
	}
	if err := get("/bundles/"+f.Bundle, bundle.UnpackProgram); err != nil {
		return err
	}
	if _, err := NewLogMirror(f, dir).Update(ctx); err != nil {
		return err
	}
	if err := record.AddRefusals(dir, cmp.Or(f.Refusals, findRefusalsOfRelease070(f.Result))); err != nil {
		return err
	}
	loaded, err := record.Open(dir)
	if err != nil {
		return err
	}
	return report.WriteFile(filepath.Join(dir, record.ReportFile), []*record.Loaded{loaded}, nil)
}

// RelativizeConfig removes the run's own folder in the local queue from the paths in a downloaded
// config. Otherwise all runs would seem to differ in their files, and seeds would not be pooled.
func (f *Run) RelativizeConfig(dir string) error {
	queue, err := ServiceFolder()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, record.ConfigFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	prefix := filepath.Join(keeper.RunFolder(queue, f.Number), member.BundleFolder) + string(filepath.Separator)
	return os.WriteFile(path, []byte(strings.ReplaceAll(string(text), prefix, "")), 0o666)
}

// ObtainBundle returns a folder with the run's unpacked bundle. The local queue deletes a bundle
// with its environment variables when the run ends, but keeps the unpacked files.
func (f *Run) ObtainBundle(ctx context.Context, tempDir string) (string, error) {
	if f.Link.Membership().Service != service.LocalName {
		file, folder := filepath.Join(tempDir, "bundle.tar"), filepath.Join(tempDir, member.BundleFolder)
		if err := f.Link.DownloadBundle(ctx, f.Bundle, file); err != nil {
			return "", err
		}
		return folder, bundle.UnpackFile(file, folder, bundle.UnpackProgram)
	}
	dir, err := ServiceFolder()
	folder := filepath.Join(keeper.RunFolder(dir, f.Number), member.BundleFolder)
	if _, statErr := os.Stat(folder); err == nil && statErr != nil {
		err = console.Usagef("--resume %s: the queue no longer has the run's files; submit its config again", f.Address())
	}
	return folder, err
}

// ListRemainingSites returns the sites that the run was offered to and that are still members.
func (f *Run) ListRemainingSites(ctx context.Context) ([]string, error) {
	if f.Link.Membership().Service == service.LocalName {
		return nil, nil
	}
	var members []service.Member
	if err := f.Link.Call(ctx, "/members", nil, &members); err != nil {
		return nil, RefusalAsUsageError(err)
	}
	sites := slices.DeleteFunc(f.Sites, func(name string) bool {
		return !slices.ContainsFunc(members, func(m service.Member) bool { return m.Name == name && m.Works })
	})
	if len(sites) == 0 {
		return nil, console.Usagef("--resume %s: the service lists none of the run's sites; name the sites with --sites", f.Address())
	}
	return sites, nil
}
