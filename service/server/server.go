// Package server is a server of a service: it replicates the list, answers the members' requests,
// and keeps one node of each run.
//
// Its folder has the list (list/, the raft of package quorum), the bundles (bundles/), a folder for
// each run (runs/) and the builds that runs use (builds/). All but its key (member.json, key.pem)
// may be lost: it gets list and bundles from the others, and its nodes get their runs.
//
// The leader decides (service.Plan). A server takes its own orders from the leader, as a site does,
// and not from its copy of the list: while that is read from the log, it passes through old states.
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
	Dir  string       // which the caller has locked
	Link *member.Link // of the server itself
	HTTP net.Listener // Run closes it
	Runs int          // at work at the same time
	Log  *zap.Logger
	// Ready is called once, when the server is a working member.
	Ready func()
}

// server is a running server.
type server struct {
	Config
	me      service.Member
	local   bool // runs are whole on this machine
	quorum  *quorum.Server
	fail    context.CancelCauseFunc
	tasks   sync.WaitGroup
	copying singleflight.Group // of bundles
	plan    chan struct{}      // tells the leader that list or scene have changed
	due     chan struct{}      // asks for a snapshot
	gates   chan struct{}      // has a token for each open one

	mu      sync.Mutex
	list    service.List
	scene   *service.Scene // nil unless this server leads
	changed chan struct{}  // closed at the next change of the list, or of who leads
}

const (
	listFolder    = "list"
	snapshotEvery = 256     // changes
	logSegment    = 1 << 20 // bytes
)

// Run serves until ctx is done, or the server cannot go on. The processes of runs stay.
func Run(ctx context.Context, c Config) error {
	defer c.HTTP.Close()
	card := c.Link.Card()
	s := &server{
		Config: c, me: card.Me, local: card.Service == service.Local, changed: make(chan struct{}),
		plan: make(chan struct{}, 1), due: make(chan struct{}, 1), gates: make(chan struct{}, mostGates),
	}
	ctx, s.fail = context.WithCancelCause(ctx)
	defer s.fail(nil)
	own := member.NodeOf(s.me, 0)
	peers, err := quorum.ListenPeers(net.JoinHostPort(own.Bind(), strconv.Itoa(own.Raft)), c.Link.TLS(), c.Log)
	if err != nil {
		return fmt.Errorf("%w (does another service use this port? --ports sets it)", err)
	}
	defer peers.Close()
	q := quorum.Config{
		Node: s.me.Name, Dir: filepath.Join(c.Dir, listFolder), Run: "service " + card.Service, Network: peers,
		Joins: len(card.Servers) > 1, Formats: queueFormats,
		Log: c.Log.WithOptions(zap.IncreaseLevel(max(zap.WarnLevel, c.Log.Level()))), Fail: s.fail, Segment: logSegment,
	}
	for _, m := range card.Servers {
		q.Members = append(q.Members, quorum.Member{ID: m.Name, Raft: member.NodeOf(m, 0).RaftAddr()})
	}
	if s.quorum, err = quorum.Open(q); err != nil {
		return err
	}
	if err = s.quorum.Prepare(ctx); err == nil {
		err = errors.Join(s.quorum.Began(card.ID), s.quorum.Start(s))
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

// serve runs all parts of the server, and waits for them.
func (s *server) serve(ctx context.Context) {
	for _, part := range []func(context.Context) error{s.listen, s.leads, s.host, s.chores, s.quorum.KeepPlace} {
		s.tasks.Go(func() {
			if err := part(ctx); err != nil {
				s.fail(err)
			}
		})
	}
	<-ctx.Done()
	if len(s.quorum.Members()) > 1 {
		s.quorum.HandOver()
	}
	s.tasks.Wait()
}

// chores does what is due from time to time.
func (s *server) chores(ctx context.Context) error {
	tick := time.NewTicker(quorum.AskEvery)
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return nil
		case <-s.due:
			if err := s.quorum.Snapshot(); err != nil {
				s.Log.Warn("no snapshot was taken of the list", zap.Error(err))
			}
		case <-tick.C:
			s.quorum.FitTimeouts(ctx)
			s.copyBundles(ctx, n%sweepEvery == 0)
		}
	}
}

// current returns the list as this server has it.
func (s *server) current() *service.List {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.list
	return &l
}

// announce wakes those who wait for a change. The caller holds the lock.
func (s *server) announce() {
	close(s.changed)
	s.changed = make(chan struct{})
	keeper.Signal(s.plan)
}

// become makes a list the present one.
func (s *server) become(l service.List) {
	if err := s.Link.Learn(&service.View{Name: l.Name, Revision: l.Revision, Servers: l.With(service.Server)}); err != nil {
		s.Log.Warn("cannot note the other servers", zap.Error(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = l
	s.announce()
	if l.Revision%snapshotEvery == 0 {
		keeper.Signal(s.due)
	}
}

func errFormat(format int) error {
	return fmt.Errorf("the service's list has format %d, and this build reads %d: start the newer weir", format, service.Format)
}

// Apply implements raft.FSM. Its result is the command's error, or nil.
func (s *server) Apply(e *raft.Log) any {
	var c service.Command
	err := json.Unmarshal(e.Data, &c)
	if err == nil && c.Format != service.Format {
		err = errFormat(c.Format)
	}
	if err != nil {
		s.fail(err)
		return err
	}
	next, err := s.current().Apply(c)
	if err != nil {
		return err
	}
	s.become(next)
	return nil
}

// stored is a snapshot of the list.
type stored struct {
	Format int          `json:"format"`
	List   service.List `json:"list"`
}

// Snapshot implements raft.FSM.
func (s *server) Snapshot() (raft.FSMSnapshot, error) {
	return &stored{service.Format, *s.current()}, nil
}

// Persist implements raft.FSMSnapshot.
func (st *stored) Persist(to raft.SnapshotSink) error {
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
func (*stored) Release() {}

// Restore implements raft.FSM.
func (s *server) Restore(from io.ReadCloser) error {
	var st stored
	text, err := io.ReadAll(from)
	if err == nil {
		err = json.Unmarshal(text, &st)
	}
	if err == nil && st.Format != service.Format {
		err = errFormat(st.Format)
	}
	if err == nil {
		s.become(st.List)
	}
	return err
}

// queueFormats are the formats of the service's raft log. The number is the one that 0.2.0 wrote.
// Training rules do not change it, so a release can join a service that a later one founded.
var queueFormats = raftlog.Formats{Oldest: 9, Newest: 9}
