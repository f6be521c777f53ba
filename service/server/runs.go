package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"weir/config"
	"weir/coordinator/web"
	"weir/keys"
	"weir/record"
	"weir/service"
	"weir/service/bundle"
)

// submit lists a run, once a majority of the servers has its bundle.
func (s *server) submit(c *call) (any, error) {
	var asked service.Submission
	if err := c.read(&asked); err != nil {
		return nil, err
	}
	if _, err := keys.Signer(c.from.Cert, asked.Bundle, asked.Signature); err != nil {
		return nil, err
	}
	c.allow(longestTransfer)
	size, err := s.have(c.Context(), asked.Bundle)
	if err != nil {
		return nil, refusal{http.StatusGone, err} // it is to be sent again
	}
	r := service.Run{By: c.from.Name, Bundle: asked.Bundle, Size: size, Signer: c.from.Cert, Signature: asked.Signature}
	if c.from.Role == service.Submitter {
		r.ByKey = c.from.Key
	}
	if r.Seats, err = c.list.Seats(asked.Sites); err != nil {
		return nil, err
	}
	cfg, err := s.configOf(asked.Bundle)
	if err != nil {
		return nil, err
	}
	r.Name, r.Clients, r.Least = cfg.Name, cfg.Clients.Count, cmp.Or(cfg.Clients.Minimum, cfg.Clients.Count)
	if err := s.spread(c.Context(), asked.Bundle); err != nil {
		return nil, err
	}
	if err := s.propose(service.Command{Kind: service.Submit, Run: r}); err != nil {
		return nil, err
	}
	r, _ = s.current().Bundled(asked.Bundle)
	return r.Number, nil
}

// configOf reads the config of a bundle.
func (s *server) configOf(digest string) (config.Config, error) {
	dir, err := os.MkdirTemp(filepath.Join(s.Dir, bundlesFolder), "config-")
	if err != nil {
		return config.Config{}, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // else the next sweep does
	to := filepath.Join(dir, "bundle")
	if err := bundle.Open(s.bundleFile(digest), to, s.takes()); err != nil {
		return config.Config{}, err
	}
	if s.local {
		return config.Load(filepath.Join(to, record.ConfigFile), nil)
	}
	return bundle.Load(to)
}

// takes is what this server needs of a bundle.
func (s *server) takes() bundle.Take {
	if s.local {
		return bundle.Links
	}
	return bundle.Config
}

// confirmed returns the list and its plan, with every change that was acknowledged before the call.
func (s *server) confirmed() (service.List, service.Plan, error) {
	if s.quorum.Confirm() != nil {
		return service.List{}, service.Plan{}, errFollows
	}
	return s.decide()
}

// shown returns a run as a member may see it.
func shown(r service.Run, plan *service.Plan, reader service.Member) service.Shown {
	r.Signer, r.Signature, r.Seats = nil, nil, nil
	begins := r.State == service.Queued && plan.Waits[r.Number] == ""
	s := service.Shown{Run: r, Waits: plan.Waits[r.Number], Undecided: plan.Undecided[r.Number] || begins}
	if !r.Opens(reader) {
		s.Redact()
	}
	return s
}

func (s *server) run(c *call) (any, error) {
	list, plan, err := s.confirmed()
	if err != nil {
		return nil, err
	}
	c.list = &list
	r, err := c.named()
	if err != nil {
		return nil, service.ErrUnknown // and no other server knows better
	}
	return shown(r, &plan, c.from), nil
}

// progressWithin is the time that nodes have to say how far their runs are.
const progressWithin = time.Second

func (s *server) runs(c *call) (any, error) {
	list, plan, err := s.confirmed()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.Context(), progressWithin)
	defer cancel()
	all := make([]service.Shown, len(list.Runs))
	var asking sync.WaitGroup
	for i, r := range list.Runs {
		all[i] = shown(r, &plan, c.from)
		if r.State == service.Running {
			asking.Go(func() { all[i].Progress = s.progress(ctx, &r) })
		}
	}
	asking.Wait()
	return all, nil
}

// progress says how far a run is; empty if this server's node does not answer.
func (s *server) progress(ctx context.Context, r *service.Run) string {
	at, err := s.nodeURL(r)
	if err != nil {
		return ""
	}
	status, err := web.NewAskerOver([]string{at.String()}, "", s.toNodes()).Status(ctx)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%.0f%%, version %d", 100*status.Done, status.Version)
}

func (s *server) stop(c *call) (any, error) {
	r, err := c.own()
	if err != nil {
		return nil, err
	}
	if err := s.propose(service.Command{Kind: service.Stop, Run: service.Run{Number: r.Number}}); !errors.Is(err, service.ErrOver) {
		return nil, err
	}
	return nil, nil
}
