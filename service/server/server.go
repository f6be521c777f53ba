// Package server is a server of a service: it replicates the service state, serves the members'
// requests, and supervises one node of each run.
//
// Its folder holds the raft log of the state (list/, see package quorum), the bundles (bundles/), a
// folder for each run (runs/) and the builds that runs use (builds/). Everything but its identity
// (member.json, key.pem) may be lost: the server recovers state and bundles from the other servers,
// and its nodes recover their runs from the other nodes.
//
// The leader schedules runs (service.Plan). Like a site, a server gets its desired state from the
// leader, not from its own replica: a replica passes through old states while it replays the log.
package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"

	"weir/coordinator/quorum"
	"weir/coordinator/raftlog"
	"weir/internal/json"
	"weir/service"
	"weir/service/keeper"
	"weir/service/member"
)

// Config has the inputs of a server.
type Config struct {
	Dir  string       // the server's folder, which the caller has locked
	Link *member.Link // the server's own identity as a member
	HTTP net.Listener // Run closes it
	Runs int          // maximum number of concurrent runs
	Log  *zap.Logger
	// Retention is the time after which this server, while it leads, deletes a finished run; 0 is never.
	Retention time.Duration
	// Browser is the certificate for browsers; nil shows them the server's self-signed one.
	Browser *BrowserCertificate
	// Ready is called once, when the server has become an active member.
	Ready func()
}

// server is a running server.
type server struct {
	Config
	planning sync.Mutex // held from reading a run until its new assignments are applied, which replace all of them

	self            service.Member
	isLocal         bool // single-machine service: each run is one local process
	quorum          *quorum.Server
	fail            context.CancelCauseFunc
	tasks           sync.WaitGroup
	bundleDownloads singleflight.Group // deduplicates concurrent downloads of a bundle
	replan          chan struct{}      // wakes the leader when the state or a machine's report has changed
	snapshotDue     chan struct{}      // requests a raft snapshot
	tunnelSlots     chan struct{}      // semaphore with one token for each open tunnel

	mu       sync.Mutex
	state    service.State
	liveness *service.Liveness // nil unless this server is the leader
	changed  chan struct{}     // closed at the next change of state or leadership
}

const (
	raftFolder          = "list"
	commandsPerSnapshot = 256     // applied commands between two snapshots
	logSegmentBytes     = 1 << 20 // size of one raft log segment
)

// Run serves until ctx is done or a fatal error occurs. The processes of runs keep running.
func Run(ctx context.Context, c Config) error {
	defer c.HTTP.Close()
	membership := c.Link.Membership()
	s := &server{
		Config: c, self: membership.Me, isLocal: membership.Service == service.LocalName, changed: make(chan struct{}),
		replan: make(chan struct{}, 1), snapshotDue: make(chan struct{}, 1), tunnelSlots: make(chan struct{}, maxTunnels),
	}
	ctx, s.fail = context.WithCancelCause(ctx)
	defer s.fail(nil)
	raftNode := member.NodeInSlot(s.self, 0)
	peers, err := quorum.ListenTCP(net.JoinHostPort(raftNode.Bind(), strconv.Itoa(raftNode.Raft)), c.Link.TLSConfig(), c.Log)
	if err != nil {
		return newPeerPortError(err)
	}
	defer peers.Close()
	q := quorum.Config{
		Node: s.self.Name, Dir: filepath.Join(c.Dir, raftFolder), Run: "service " + membership.Service, Network: peers,
		Joins: len(membership.Servers) > 1, Formats: raftLogFormats,
		Log: c.Log.WithOptions(zap.IncreaseLevel(max(zap.WarnLevel, c.Log.Level()))), Fail: s.fail, Segment: logSegmentBytes,
	}
	for _, m := range membership.Servers {
		q.Members = append(q.Members, quorum.Member{ID: m.Name, Raft: member.NodeInSlot(m, 0).RaftAddr()})
	}
	if s.quorum, err = quorum.Open(q); err != nil {
		return err
	}
	if err = s.quorum.Prepare(ctx); err == nil {
		err = errors.Join(s.quorum.SetRunID(membership.ID), s.quorum.Start(s))
	}
	if err == nil {
		s.serve(ctx)
		err = context.Cause(ctx)
	}
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	return errors.Join(err, s.quorum.Close())
}

// serve runs all background loops of the server, and waits for them to end.
func (s *server) serve(ctx context.Context) {
	for _, loop := range []func(context.Context) error{
		s.serveHTTP, s.watchLeadership, s.hostRuns, s.runMaintenance, s.quorum.MaintainMembership,
	} {
		s.tasks.Go(func() {
			if err := loop(ctx); err != nil {
				s.fail(err)
			}
		})
	}
	<-ctx.Done()
	if len(s.quorum.Members()) > 1 {
		s.quorum.TransferLeadership()
	}
	s.tasks.Wait()
}

// runMaintenance takes snapshots, tunes raft timeouts and replicates bundles until ctx is done.
func (s *server) runMaintenance(ctx context.Context) error {
	tick := time.NewTicker(quorum.PollInterval)
	defer tick.Stop()
	removedRuns := map[uint64]bool{}
	var troubles quorum.Troubles
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return nil
		case <-s.snapshotDue:
			if err := s.quorum.Snapshot(); err != nil {
				s.Log.Warn("cannot take a snapshot of the service state", zap.Error(err))
			}
		case <-tick.C:
			s.quorum.TuneTimeouts(ctx)
			troubles = s.logNewTroubles(troubles)
			s.removeDeletedRuns(removedRuns)
			s.syncBundles(ctx, n%ticksPerBundleCleanup == 0)
		}
	}
}

// logNewTroubles warns of the servers' troubles that are not known yet, and returns the current ones.
func (s *server) logNewTroubles(known quorum.Troubles) quorum.Troubles {
	now := s.quorum.FindTroubles()
	if now.Elections != "" && known.Elections == "" {
		s.Log.Warn(now.Elections)
	}
	if now.Lag != "" && known.Lag == "" {
		s.Log.Warn(now.Lag)
	}
	return now
}

// currentState returns this server's replica of the service state.
func (s *server) currentState() *service.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.state
	return &l
}

// notifyChangeLocked wakes everything that waits for a change. The caller holds s.mu.
func (s *server) notifyChangeLocked() {
	close(s.changed)
	s.changed = make(chan struct{})
	keeper.Wake(s.replan)
}

// setState replaces the server's replica of the service state.
func (s *server) setState(l service.State) {
	view := &service.View{Name: l.Name, Revision: l.Revision, Servers: l.MembersWithRole(service.RoleServer)}
	if err := s.Link.UpdateServers(view); err != nil {
		s.Log.Warn("cannot save the service's list of servers", zap.Error(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = l
	s.notifyChangeLocked()
	if l.Revision%commandsPerSnapshot == 0 {
		keeper.Wake(s.snapshotDue)
	}
}

func newFormatError(format int) error {
	return fmt.Errorf("the service state has format %d, but this build reads format %d; use the newer weir", format, service.FormatVersion)
}

// Apply implements raft.FSM. Its result is the command's error, or nil.
func (s *server) Apply(e *raft.Log) any {
	var c service.Command
	err := json.Unmarshal(e.Data, &c)
	if err == nil && c.Format != service.FormatVersion {
		err = newFormatError(c.Format)
	}
	if err != nil {
		s.fail(err)
		return err
	}
	next, err := s.currentState().Apply(c)
	if err != nil {
		return err
	}
	s.setState(next)
	return nil
}

// stateSnapshot is a raft snapshot of the service state.
type stateSnapshot struct {
	Format int           `json:"format"`
	List   service.State `json:"list"`
}

// Snapshot implements raft.FSM.
func (s *server) Snapshot() (raft.FSMSnapshot, error) {
	return &stateSnapshot{service.FormatVersion, *s.currentState()}, nil
}

// Persist implements raft.FSMSnapshot.
func (st *stateSnapshot) Persist(to raft.SnapshotSink) error {
	text, err := json.Marshal(st)
	if err == nil {
		_, err = to.Write(text)
	}
	if err != nil {
		return errors.Join(err, to.Cancel())
	}
	return to.Close()
}

// Release implements raft.FSMSnapshot.
func (*stateSnapshot) Release() {}

// Restore implements raft.FSM.
func (s *server) Restore(from io.ReadCloser) error {
	var st stateSnapshot
	text, err := io.ReadAll(from)
	if err == nil {
		err = json.Unmarshal(text, &st)
	}
	if err == nil && st.Format != service.FormatVersion {
		err = newFormatError(st.Format)
	}
	if err == nil {
		s.setState(st.List)
	}
	return err
}

// raftLogFormats are the formats of the service's raft log. The number is the one that 0.2.0 wrote.
// Training rules do not change it, so a release can join a service that a later one founded.
var raftLogFormats = raftlog.Formats{Oldest: 9, Newest: 9}
