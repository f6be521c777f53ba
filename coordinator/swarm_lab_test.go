package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"weir/config"
	"weir/coordinator/alarms"
	"weir/coordinator/quorum"
	"weir/coordinator/web"
	"weir/internal/finding"
	"weir/internal/suite/cells"
	"weir/problem"
	"weir/protocol"
	"weir/record"
	"weir/transport"
	"weir/transport/transporttest"
	"weir/vec"
	"weir/worker"
)

// swarmLab plays a plan. A lost process is missing from lab.nodes or lab.workers.
type swarmLab struct {
	*lab
	plan      swarmPlan
	hosted    map[string][]uint32
	typo      *typo
	returned  returnedUpdates
	trainers  trainerFaults
	events    *eventCore
	statuses  sync.Map // by node: its *statusReporter
	fullDisks sync.Map // by node
	resumes   atomic.Bool

	extraWriteTime atomic.Int64 // of every disk, in nanoseconds

	hasWiped, hasRetired, hasSeenExclusion bool
	wipedWorkers                           map[string]bool
	outcomes                               []string
}

// typo makes one of the user's functions fail from a version on.
type typo struct {
	function string
	from     atomic.Uint64 // 0 once it is corrected
	newest   atomic.Uint64 // the newest version that a function has seen

	hanging string // the function that does not return while hangs is set
	hangs   atomic.Bool
}

func (y *typo) check(function string, version uint64) error {
	if y == nil {
		return nil
	}
	for y.hanging == function && y.hangs.Load() {
		sleepMs(100)
	}
	if y.newest.Store(max(version, y.newest.Load())); y.function != function || y.from.Load()-1 >= y.newest.Load() {
		return nil
	}
	return &problem.Failure{What: "typo", Err: errors.New("typo")}
}

// Combine is an aggregation program that computes the weighted mean.
func (y *typo) Combine(w problem.Window[float32]) ([]float32, []byte, error) {
	next := slices.Clone(w.X)
	for _, u := range w.Updates {
		vec.Axpy(next, float32(u.Weight), u.Change[:len(next)])
	}
	return next, nil, y.check("combine", w.Version)
}

// eventCore is a log that signals the first occurrence of each of faultEvents.
type eventCore struct {
	zapcore.Core
	mu   sync.Mutex
	seen map[string]chan struct{}
}

func (c *eventCore) Enabled(zapcore.Level) bool        { return true }
func (c *eventCore) With([]zapcore.Field) zapcore.Core { return c }

func (c *eventCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if event := c.seen[e.Message]; event != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		select {
		case <-event:
		default:
			close(event)
		}
	}
	return c.Core.Check(e, checked)
}

func newSwarmLab(t *testing.T, p swarmPlan) *swarmLab {
	s := &swarmLab{plan: p, hosted: map[string][]uint32{}, typo: &typo{function: p.Typo, hanging: p.Hang}, wipedWorkers: map[string]bool{}}
	s.typo.hangs.Store(p.HangsAtOnce)
	s.typo.from.Store(p.TypoVersion)
	cfg, clientsPerWorker := s.loadConfig(t), uint32(2)
	if s.lab = newLab(t, cfg, p.Nodes); cfg.Aggregate.Secure {
		size := 6 / cfg.Aggregate.Groups
		if p.WrongGroups {
			size = 9 - size
		}
		s.lab, clientsPerWorker = newGroupLab(t, cfg, p.Nodes, slices.Collect(slices.Chunk([]uint32{0, 1, 2, 3, 4, 5}, size))...).lab, 1
		s.wire = nil
	} else {
		s.serve = s.newWorkerFunc()
	}
	for client := range uint32(cfg.Clients.Capacity()) {
		name := siteName(client / clientsPerWorker)
		s.hosted[name] = append(s.hosted[name], client)
	}
	s.events = &eventCore{Core: zapcore.NewNopCore(), seen: map[string]chan struct{}{}}
	if *printsLogs {
		s.events.Core = zapcore.NewCore(zapcore.NewConsoleEncoder(zap.NewDevelopmentEncoderConfig()), os.Stdout, zap.DebugLevel)
	}
	for _, event := range faultEvents {
		s.events.seen[event] = make(chan struct{})
	}
	s.log, s.tune = zap.New(s.events), s.configureNode
	return s
}

func (s *swarmLab) loadConfig(t *testing.T, sets ...string) config.Config {
	cfg, err := config.New(slices.Concat(s.plan.Sets, sets)...)
	if err != nil {
		t.Fatal(err)
	}
	if w, isWards := cfg.Problem.Config.(wards); isWards {
		w.Typo, w.EvalMs, w.Returned, w.Process = s.typo, s.plan.EvalMs, &s.returned, new(trainerFaults).startProcess()
		cfg.Problem.Config = w
	}
	var rule cells.LoggedSelection
	if s.plan.Typo == "select" {
		rule.FailsFrom = &s.typo.from
	}
	if s.plan.Hang == "select" {
		rule.Hangs = &s.typo.hangs
	}
	if cfg.Selection.UsesProgram() && rule != (cells.LoggedSelection{}) {
		cfg.Selection.Rule = rule
	}
	return cfg
}

// newWorkerFunc returns a lab.serve that opens the problem only once.
func (s *swarmLab) newWorkerFunc() func(context.Context, worker.Config) error {
	opened, err := s.cfg.OpenProblem(s.t.Context(), problem.Machine{Cluster: true})
	if err != nil {
		s.t.Fatal(err)
	}
	return func(ctx context.Context, c worker.Config) error {
		if s.plan.Drains {
			c.Drain = 5 * time.Second
		}
		switch p := opened.(type) {
		case openWards:
			if p.Process = s.trainers.startProcess(); p.Process.extraSamples != [6]int{} {
				c.Conn = resizedConn{c.Conn, p.Process}
			}
			return worker.Serve[float32](ctx, c, p)
		case problem.Problem[float64]:
			return worker.Serve(ctx, c, p)
		}
		return worker.Serve(ctx, c, opened.(problem.Problem[float32]))
	}
}

func (s *swarmLab) configureNode(c *Config) {
	p, id := &s.plan, c.Node
	c.Stay, c.alwaysSpill, c.RecordFrames, c.Resume, c.combiner = !p.Exits, p.Spills, p.Records, s.resumes.Load(), s.typo
	c.receiveStatus = func(n web.Node) { s.statuses.Store(id, n) }
	c.freeDiskSpace = func(string) uint64 { return 1 << 40 }
	c.diskWriteHook = func() error {
		if s.findStatus(id) != nil { // a starting node writes under a mutex, which would stop virtual time
			sleepMs(p.DiskMs)
			time.Sleep(time.Duration(s.extraWriteTime.Load()))
		}
		if _, isFull := s.fullDisks.Load(id); isFull {
			return syscall.ENOSPC
		}
		return nil
	}
	if p.FirstStart == "wrong config" {
		c.Written = new(c.Run)
	}
	if c.segmentBytes = 64 << 10; p.Snapshots {
		c.snapshotAfterBytes, c.trailingEntries, c.segmentBytes = 4_000, 4, 8<<10
	}
	for _, name := range sorted(s.hosted) {
		c.Workers = append(c.Workers, config.Worker{ID: name, Clients: config.NewClientIDs(s.hosted[name])})
	}
}

// statusReader has the methods of a statusReporter that do not depend on its float type.
type statusReader interface {
	web.Node
	runStatus() web.Status
	nodeStatus() web.NodeStatus
	clientStatuses() []web.ClientStatus
	workerStatuses() []web.WorkerStatus
	listPassingFindings() []finding.Finding
}

// nodeProbe lets the checks look into a node.
type nodeProbe struct {
	statusReader
	findSessions func() *sessionTable
	alarms       *alarms.Board
	findQuorum   func() *quorum.Server // only once raft has started
	statusView   *atomic.Pointer[statusView]
	readSummary  func() record.Summary
}

func newNodeProbe[T vec.Float](n *statusReporter[T]) *nodeProbe {
	return &nodeProbe{n, n.findSessions, n.alarms, func() *quorum.Server { return n.quorum }, n.statusView, func() record.Summary {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.stateLocked().SummaryWithSites(nil)
	}}
}

func (s *swarmLab) findStatus(id string) *nodeProbe {
	stored, _ := s.statuses.Load(id)
	switch n := stored.(type) {
	case *statusReporter[float32]:
		return newNodeProbe(n)
	case *statusReporter[float64]:
		return newNodeProbe(n)
	}
	return nil
}

func (s *swarmLab) findLeader() string {
	ids := sorted(s.nodes)
	leads := func(id string) bool { return s.findStatus(id) != nil && s.findStatus(id).findSessions() != nil }
	return ids[max(0, slices.IndexFunc(ids, leads))]
}

func (s *swarmLab) readStatus() web.Status {
	if n := s.findStatus(s.findLeader()); n != nil {
		return n.runStatus()
	}
	return web.Status{}
}

func sleepMs(n int) { time.Sleep(time.Duration(n) * time.Millisecond) }

// pollUntil reports whether a condition has come to hold within a time.
func pollUntil(timeout time.Duration, holds func() bool) bool {
	for end := time.Now().Add(timeout); !holds(); sleepMs(100) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// checkExit returns whether a process has exited, and its error.
func (p *process) checkExit() (bool, error) {
	select {
	case err := <-p.done:
		p.done <- err
		return true, err
	default:
		return false, nil
	}
}

func (s *swarmLab) startProcesses(names ...string) {
	for _, name := range names {
		if clients := s.hosted[name]; clients != nil {
			s.startWorker(name, clients...)
		} else {
			s.statuses.Delete(name)
			s.startNode(name)
		}
	}
	s.heal()
}

func (s *swarmLab) stopAll() {
	for _, p := range slices.Concat(slices.Collect(maps.Values(s.workers)), slices.Collect(maps.Values(s.nodes))) {
		p.stop(context.Canceled)
	}
	s.all.Wait()
	time.Sleep(time.Minute) // raft's timers
}

func (s *swarmLab) play() error {
	s.failFirstStart()
	if s.startProcesses(s.ids...); s.plan.Lossy {
		s.net.SetFaults(faults)
	}
	if s.plan.FirstStart == "nodes first" {
		sleepMs(3000)
	}
	for i, name := range sorted(s.hosted) {
		sleepMs(min(i, 1) * s.plan.StartGapMs)
		s.startProcesses(name)
	}
	if err := s.keepHanging(); err != nil {
		return err
	}
	for _, f := range s.plan.Faults {
		if err := s.injectFault(f); err != nil {
			return err
		}
	}
	s.net.SetFaults(transporttest.Faults{Latency: time.Millisecond})
	s.log.Info("the last fault is over")
	if err := s.awaitEnd(); err != nil {
		return err
	}
	s.typo.from.Store(0)
	if why := s.readStatus().Stopped; s.plan.Typo != "" && (strings.Contains(why, "typo") || strings.Contains(why, "does not disclose")) {
		return s.resume("corrected")
	}
	if s.plan.Extends && !s.cfg.Privacy.Enabled() && s.readStatus().Stopped == "versions" {
		return s.resume("extended", fmt.Sprint("stop.versions=", s.cfg.Stop.Versions+10))
	}
	return s.checkRecordIsFinal()
}

func (s *swarmLab) failFirstStart() {
	switch last := len(s.ids) - 1; s.plan.FirstStart {
	case "", "nodes first":
		return
	case "interrupted": // the last node founds the cluster while the others sleep between two polls
		s.startProcesses(s.ids[:last]...)
		sleepMs(50)
		s.startProcesses(s.ids[last])
		sleepMs(1)
	default:
		s.cfg = s.loadConfig(s.t, "seed=0")
		s.startProcesses(s.ids...)
		sleepMs(2000)
	}
	for _, id := range s.ids {
		s.kill(id)
	}
	s.cfg = s.loadConfig(s.t)
}

// resume restarts a run that has ended, and waits for its next end.
func (s *swarmLab) resume(outcome string, sets ...string) error {
	s.stopAll()
	s.log.Info("resuming: " + outcome)
	s.cfg, s.outcomes = s.loadConfig(s.t, sets...), append(s.outcomes, outcome)
	s.resumes.Store(true)
	stopped := s.readStatus().Stopped
	s.startProcesses(sorted(s.nodes)...)
	if !pollUntil(stallTimeout, func() bool {
		return !slices.ContainsFunc(sorted(s.nodes), func(id string) bool {
			n := s.findStatus(id)
			return n == nil || n.runStatus().Stopped == stopped || n.Ready(s.t.Context()) != nil
		})
	}) {
		return fmt.Errorf("resume: the run stays stopped by %q", stopped)
	}
	for _, name := range sorted(s.workers) {
		sleepMs(s.plan.StartGapMs)
		s.startProcesses(name)
	}
	return s.awaitEnd()
}

// order sends an operator's command, and repeats it while there is no leader or the leader refuses.
func (s *swarmLab) order(c protocol.Control) (err error) {
	conn := s.net.Connect("operator")
	defer conn.Close()
	c.Name = s.cfg.Name
	pollUntil(3*protocol.Lease, func() bool {
		n := s.findStatus(s.findLeader())
		if err = errors.New("no leader"); n == nil || n.statusView.Load().genesis == nil {
			return false
		}
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
		defer cancel()
		subject := transport.NewSubjects(c.Name).WithRun(n.statusView.Load().genesis.Run).WithSender("operator").Control()
		var reply protocol.Reply
		answer, failure := conn.Request(ctx, subject, protocol.Encode(c))
		if err = cmp.Or(failure, protocol.Decode(answer, &reply)); reply.Error != "" {
			err = errors.New(reply.Error)
		}
		return err == nil || reply.IsClientUnknown || n.runStatus().Stopped != ""
	})
	return err
}

func (s *swarmLab) retire(clients []uint32) (err error) {
	s.hasRetired = true
	for _, client := range clients {
		err = errors.Join(err, s.order(protocol.Control{Retire: &client}))
	}
	return err
}
