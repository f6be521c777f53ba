package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"weir/config"
	"weir/coordinator/web"
	"weir/keys"
	"weir/record"
	"weir/service"
	"weir/service/bundle"
)

// handleSubmit queues a run, once a majority of the servers has its bundle.
func (s *server) handleSubmit(c *apiCall) (any, error) {
	var submission service.Submission
	if err := c.readJSON(&submission); err != nil {
		return nil, err
	}
	if _, err := keys.VerifySignature(c.caller.Cert, submission.Bundle, submission.Signature); err != nil {
		return nil, err
	}
	c.setTimeout(transferTimeout)
	size, err := s.ensureBundle(c.Context(), submission.Bundle)
	if err != nil {
		return nil, httpError{http.StatusGone, err} // tells the client to upload the bundle again
	}
	r := service.Run{By: c.caller.Name, Bundle: submission.Bundle, Size: size, Signer: c.caller.Cert, Signature: submission.Signature}
	if c.caller.Role == service.RoleSubmitter {
		r.ByKey = c.caller.Key
	}
	if r.Seats, err = c.state.NewAssignments(submission.Sites); err != nil {
		return nil, err
	}
	cfg, err := s.loadBundleConfig(submission.Bundle)
	if err != nil {
		return nil, err
	}
	r.Name, r.Clients, r.Least = cfg.Name, cfg.Clients.Count, cmp.Or(cfg.Clients.Minimum, cfg.Clients.Count)
	if err := s.replicateBundle(c.Context(), submission.Bundle); err != nil {
		return nil, err
	}
	if err := s.propose(service.Command{Kind: service.CmdSubmit, Run: r}); err != nil {
		return nil, err
	}
	r, _ = s.currentState().FindRunByBundle(submission.Bundle)
	return r.Number, nil
}

// loadBundleConfig reads the config of a stored bundle.
func (s *server) loadBundleConfig(digest string) (config.Config, error) {
	dir, err := os.MkdirTemp(filepath.Join(s.Dir, bundlesFolder), "config-")
	if err != nil {
		return config.Config{}, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // the next sweep removes leftovers
	to := filepath.Join(dir, "bundle")
	if err := bundle.UnpackFile(s.bundlePath(digest), to, s.unpackMode()); err != nil {
		return config.Config{}, err
	}
	if s.isLocal {
		return config.Load(filepath.Join(to, record.ConfigFile), nil)
	}
	return bundle.LoadConfig(to)
}

// unpackMode returns which parts of a bundle this server needs.
func (s *server) unpackMode() bundle.UnpackMode {
	if s.isLocal {
		return bundle.UnpackLinks
	}
	return bundle.UnpackConfig
}

// readLinearizable returns the state and its plan, including every change acknowledged so far.
func (s *server) readLinearizable() (service.State, service.Plan, error) {
	if s.quorum.VerifyLeadership() != nil {
		return service.State{}, service.Plan{}, errNotLeader
	}
	return s.computePlan()
}

// buildRunStatus returns a run's status, redacted unless the reader may access the run.
func buildRunStatus(r service.Run, plan *service.Plan, reader service.Member) service.RunStatus {
	var sites []string
	for _, assignment := range r.Seats {
		sites = append(sites, assignment.Site)
	}
	r.Signer, r.Signature, r.Seats, r.Participants = nil, nil, nil, nil
	begins := r.State == service.Queued && plan.Waits[r.Number] == ""
	s := service.RunStatus{Run: r, Waits: plan.Waits[r.Number], Undecided: plan.Undecided[r.Number] || begins, Sites: sites}
	if !r.IsAccessibleBy(reader) {
		s.Redact(plan)
	}
	s.PublicResult = "" // every reader has it as Result, or more
	return s
}

func (s *server) handleGetRun(c *apiCall) (any, error) {
	state, plan, err := s.readLinearizable()
	if err != nil {
		return nil, err
	}
	c.state = &state
	r, err := c.findRun()
	if err != nil {
		return nil, service.ErrUnknownRun // not a 404: no other server can know the run
	}
	if c.caller.Role == service.RoleSite && !r.HasParticipant(c.caller) {
		return nil, httpError{http.StatusForbidden, fmt.Errorf("access denied: site %s took no part in this run", c.caller.Name)}
	}
	return buildRunStatus(r, &plan, c.caller), nil
}

// progressQueryTimeout is how long nodes may take to report the progress of their runs.
const progressQueryTimeout = time.Second

func (s *server) handleListRuns(c *apiCall) (any, error) {
	state, plan, err := s.readLinearizable()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.Context(), progressQueryTimeout)
	defer cancel()
	runs := slices.DeleteFunc(slices.Clone(state.Runs), func(r service.Run) bool { return r.Deleted })
	all := make([]service.RunStatus, len(runs))
	var queries sync.WaitGroup
	for i, r := range runs {
		all[i] = buildRunStatus(r, &plan, c.caller)
		if r.State == service.Running {
			queries.Go(func() {
				var metric service.Metric
				if all[i].Progress, metric = s.queryProgress(ctx, &r); r.IsAccessibleBy(c.caller) {
					all[i].Metric = metric
				}
			})
		}
	}
	queries.Wait()
	return all, nil
}

// queryProgress describes a run's progress, and returns its main metric. Both are empty if this
// server's node does not respond.
func (s *server) queryProgress(ctx context.Context, r *service.Run) (progress string, metric service.Metric) {
	at, err := s.nodeURL(r)
	if err != nil {
		return "", metric
	}
	status, err := web.NewStatusClientWithTransport([]string{at.String()}, "", s.nodeTransport()).Status(ctx)
	if err != nil {
		return "", metric
	}
	_, saved := s.findNewestSavedModel(r.Number) // only a summary says which metric is the main one
	metric = primaryMetric(&saved)
	if value, isLive := status.Metrics[metric.Name]; isLive {
		metric.Value = value
	}
	return fmt.Sprintf("%.0f%%, version %d", 100*status.Done, status.Version), metric
}

func (s *server) handleStopRun(c *apiCall) (any, error) {
	r, err := c.findAccessibleRun()
	if err != nil {
		return nil, err
	}
	stop := service.Command{Kind: service.CmdStop, Run: service.Run{Number: r.Number}}
	if err := s.propose(stop); !errors.Is(err, service.ErrRunFinished) {
		return nil, err
	}
	return nil, nil
}
