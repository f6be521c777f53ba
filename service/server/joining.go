package server

import (
	"context"
	"errors"
	"path/filepath"
	"sync"

	"weir/protocol"
	"weir/service"
	"weir/service/keeper"
)

// newSiteHandler returns the handler that adds a site to a run or removes one, as plan says.
func (s *server) newSiteHandler(plan func(*service.State, service.Run, string, int) (service.Command, error)) func(*apiCall) (any, error) {
	return func(c *apiCall) (any, error) {
		r, err := c.findAccessibleRun()
		if err != nil {
			return nil, err
		}
		if r.State.IsFinished() {
			return nil, service.ErrRunFinished
		}
		if _, err := s.ensureBundle(c.Context(), r.Bundle); err != nil {
			return nil, err
		}
		cfg, err := s.loadBundleConfig(r.Bundle)
		if err != nil {
			return nil, err
		}
		s.planning.Lock()
		defer s.planning.Unlock()
		state, _, err := s.readLinearizable()
		if err != nil {
			return nil, err
		}
		r, _ = state.FindRun(r.Number)
		command, err := plan(&state, r, c.PathValue("name"), cfg.Clients.Maximum)
		if err != nil {
			return nil, err
		}
		return nil, s.propose(command)
	}
}

// retirements tracks the clients of a run's removed sites. It holds those that are retired, or about to be.
type retirements struct{ clients sync.Map }

// retireRemovedSites asks a run's nodes, in the background, to retire the clients of its removed sites. The
// nodes refuse while a client is still connected, so later calls ask again.
func (h *runHost) retireRemovedSites(ctx context.Context, r *service.Run, p *keeper.Process) {
	known := &h.runs[r.Number].retirements.clients
	for _, seat := range r.Seats {
		if !seat.Own || len(seat.Clients) == 0 {
			continue
		}
		client := uint32(seat.Clients[0].First)
		if !seat.Removed {
			known.Delete(client)
		} else if _, isHandled := known.LoadOrStore(client, true); !isHandled {
			node, _ := h.localNode(r) //nolint:errcheck // the run is active on this server
			order, dir := protocol.Control{Name: r.Name, Retire: &client}, filepath.Join(p.Dir, operatorFolder)
			h.tasks.Go(func() {
				err := sendControl(ctx, node, dir, order)
				if err != nil && !errors.As(err, new(protocol.UnknownClientError)) { // such a site never joined
					known.Delete(client)
				}
			})
		}
	}
}
