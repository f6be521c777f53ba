package cli

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"sync"

	"weir/internal/atomicfile"
	"weir/service"
	"weir/service/member"
)

// findNewestModel asks every server to save its newest model of the run, and describes the newest
// of them. The next request goes to the server that has this model. If the servers that respond have
// no model, the error has the status 404.
func (f *serviceRun) findNewestModel(ctx context.Context) (newest service.SavedModel, err error) {
	servers := f.link.Membership().Servers
	models, errs := make([]service.SavedModel, len(servers)), make([]error, len(servers))
	var all sync.WaitGroup
	for i, server := range servers {
		all.Go(func() { errs[i] = f.link.CallServer(ctx, server, f.apiPath("/model"), true, &models[i]) })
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
	f.link.PreferServer(servers[best].Name)
	return models[best], nil
}

// downloadModel saves the run's model as a file. Call findNewestModel first.
func (f *serviceRun) downloadModel(ctx context.Context, path string) error {
	return f.link.TryServers(ctx, func(server service.Member, _ int) error {
		body, err := f.link.Send(ctx, server, http.MethodGet, f.apiPath("/model"), nil)
		if err != nil {
			return err
		}
		defer body.Close()
		return atomicfile.Write(path, func(w io.Writer) error { _, err := io.Copy(w, body); return err })
	})
}
