package server

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/internal/json"
	"weir/service"
	"weir/service/keeper"
)

// maxSchedulingInterval is the longest time between two plans: no event signals a machine's
// silence.
const maxSchedulingInterval = 500 * time.Millisecond

// watchLeadership runs a leader term whenever raft elects this server.
func (s *server) watchLeadership(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.quorum.LeaderCh():
		case <-time.After(maxSchedulingInterval):
		}
		if s.quorum.IsLeader() && s.quorum.Barrier() == nil { // the barrier applies all entries of earlier terms
			s.runLeaderTerm(ctx)
		}
	}
}

// runLeaderTerm plans and proposes commands until leadership is lost.
func (s *server) runLeaderTerm(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	if card := s.Link.Membership(); s.currentState().ID == "" {
		last := slices.Max(append(keeper.RunsWithFile(s.Dir, "."), 0)) // do not reuse the numbers of run folders left by an earlier service
		if s.propose(service.Command{
			Kind: service.CmdCreate, ID: card.ID, Name: card.Service, Member: s.self,
			Run: service.Run{Number: last},
		}) != nil {
			return
		}
	}
	s.setLiveness(&service.Liveness{
		Since: time.Now().UnixMilli(), Heard: map[string]service.LastReport{},
		Retention: s.Retention.Milliseconds(),
	})
	defer s.setLiveness(nil)
	all.Go(func() { s.quorum.RunLeaderTasks(ctx) })
	all.Go(func() { s.addServersToRaft(ctx) })
	for {
		if s.executePlan() {
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-s.quorum.LeaderCh():
			return
		case <-s.replan:
		case <-time.After(maxSchedulingInterval):
		}
	}
}

// executePlan proposes the scheduler's next command, and reports whether one was applied.
func (s *server) executePlan() bool {
	s.planning.Lock()
	defer s.planning.Unlock()
	_, plan, _ := s.computePlan()
	return plan.Next != nil && s.executeCommand(*plan.Next) == nil
}

func (s *server) setLiveness(liveness *service.Liveness) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.liveness = liveness
	s.notifyChangeLocked()
}

// errNotLeader is a follower's response to a leader-only request. The client tries the next server.
var errNotLeader = httpError{http.StatusServiceUnavailable, errors.New("this server is not the leader")}

// computePlan returns the current state and the scheduler's plan for it.
func (s *server) computePlan() (service.State, service.Plan, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.liveness == nil {
		return s.state, service.Plan{}, errNotLeader
	}
	s.liveness.Now = time.Now().UnixMilli()
	return s.state, s.state.Plan(s.liveness), nil
}

// recordReport stores a machine's report, and triggers a new plan if the report has changed.
func (s *server) recordReport(machine string, r service.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.liveness == nil {
		return
	}
	if !reflect.DeepEqual(s.liveness.Heard[machine].Report, r) {
		keeper.Wake(s.replan)
	}
	s.liveness.Heard[machine] = service.LastReport{Report: r, At: time.Now().UnixMilli()}
}

// executeCommand proposes a command of a plan, and logs the start and the end of runs.
func (s *server) executeCommand(c service.Command) error {
	err := s.propose(c)
	run := zap.String("run", service.RunAddress(s.currentState().Name, c.Run.Number))
	switch {
	case err != nil:
	case c.Kind == service.CmdPlace:
		s.Log.Info("starting a run", run)
	case c.Kind == service.CmdDelete:
		s.Log.Info("deleting a run whose retention period has passed", run)
	case c.Kind == service.CmdFinish:
		s.Log.Info("a run is over", run, zap.String("state", string(c.Run.State)), zap.String("result", c.Run.Result))
	}
	return err
}

// propose appends a command to the raft log, and returns its result once it is applied.
func (s *server) propose(c service.Command) error {
	c.Format, c.Time = service.FormatVersion, time.Now().UnixMilli()
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	future := s.quorum.Propose(raft.Log{Data: text})
	if err := future.Error(); err != nil {
		return httpError{http.StatusServiceUnavailable, err}
	}
	err, _ = future.Response().(error)
	return err
}

// addServersToRaft adds newly admitted servers to the raft configuration until ctx is done.
func (s *server) addServersToRaft(ctx context.Context) {
	for {
		attemptCtx, cancel := context.WithTimeout(ctx, 4*maxSchedulingInterval) // a server that never starts must not block the others
		s.mu.Lock()
		servers, changed := s.state.MembersWithRole(service.RoleServer), s.changed
		s.mu.Unlock()
		var all sync.WaitGroup
		for _, m := range servers {
			if !m.Works {
				all.Go(func() { s.quorum.Invite(attemptCtx, m.Name) }) //nolint:errcheck // the server is not up yet, as weir members shows
			}
		}
		select {
		case <-attemptCtx.Done():
		case <-changed:
		}
		cancel()
		all.Wait()
		if ctx.Err() != nil {
			return
		}
	}
}
