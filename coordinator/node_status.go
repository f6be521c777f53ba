package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/coordinator/alarms"
	"weir/coordinator/quorum"
	"weir/coordinator/web"
	"weir/internal/build"
	"weir/internal/capacity"
	"weir/internal/diagnose"
	"weir/internal/finding"
	"weir/protocol"
	"weir/record"
	"weir/replica"
	"weir/vec"
)

// statusReporter implements web.Node. It is safe for concurrent use.
type statusReporter[T vec.Float] struct {
	cfg             *Config
	log             *zap.Logger
	counters        *counters
	alarms          *alarms.Board
	monitor         *nodeMonitor
	statusView      *atomic.Pointer[statusView]
	details         statusDetails[T]
	findSessions    func() *sessionTable // nil unless this node is the leader
	saveInterim     func() error
	isCopyingModels func() bool
	raftStarted     <-chan struct{}
	quorum          *quorum.Server // set before raft starts
	startupStep     atomic.Value   // a string that describes the current startup step

	mu          *sync.Mutex // node.mu, which guards the fields below
	stateLocked func() *replica.State[T]
	history     *record.History
}

// SaveInterim implements web.Node.
func (p *statusReporter[T]) SaveInterim() error { return p.saveInterim() }

// Status implements web.Node. It merges this node's state with the other nodes' reports.
func (p *statusReporter[T]) Status(ctx context.Context) web.Status {
	s := p.runStatus()
	s.Clients = p.clientStatuses()
	s.SetWait(s.Wait)
	totals := p.details.readTotals()
	s.IsEmulated = totals.isEmulated
	s.AddFindings(totals.findings...)
	s.AddFindings(p.listPassingFindings()...)
	own := p.nodeStatus()
	members := p.quorum.Members()
	others := p.monitor.pollPeers(ctx, members)
	if leader := others.Leader(); leader != nil && (leader.Node.Term > own.Term || leader.Node.Term == own.Term && s.Leader == "") {
		s.Leader = leader.Node.ID // this node is partitioned from the leader
	}
	s.Alarms, s.Workers = p.alarms.List(), p.workerStatuses()
	for _, m := range members {
		if m.ID == p.cfg.Node {
			s.Nodes = append(s.Nodes, own)
			continue
		}
		r := others.ForMember(p.cfg.webMember(m))
		if r.Node.Role != web.RoleGone {
			s.Alarms = append(s.Alarms, r.Alarms...)
			s.AddFindings(r.Findings...)
		} else {
			r.Node.LastContact = millisecondsSince(p.quorum.LastReplyTime(m.ID))
		}
		s.Nodes = append(s.Nodes, r.Node)
		if m.ID == s.Leader && r.Node.Role == web.RoleLeader {
			s.MergeLeaderReport(&r)
		}
	}
	s.NameSlowWorkers()
	if s.Wait != nil {
		s.AddFindings(s.Wait.AsFinding())
	}
	s.States = map[string]int{}
	for i := range s.Clients {
		s.States[s.Clients[i].State]++
	}
	return s
}

// runStatus returns the status of the run, without the lists of nodes and clients.
func (p *statusReporter[T]) runStatus() web.Status {
	v := p.statusView.Load()
	s, now := v.run, v.runTime()
	s.Run, s.Node, s.Leader = p.cfg.Run.Name, p.cfg.Node, p.quorum.Status().Leader
	s.Time = float64(now) / 1e9
	s.Done = max(replica.Done(&p.cfg.Run.Stop, s.Version, now), replica.WorkDone(&p.cfg.Run, s.Updates.Committed, s.Steps))
	if s.StepBudget > 0 { // a script's own length is no key of the config
		s.Done = max(s.Done, min(1, float64(s.Steps)/float64(s.StepBudget)))
	}
	s.Metrics = map[string]float64{}
	for _, m := range v.metrics {
		s.Metrics[m.Name] = m.Value
	}
	s.MainMetrics = diagnose.ListMainMetrics(&p.cfg.Run, v.metrics)
	sessions := p.findSessions()
	view := sessions.readView()
	s.Wait, s.RoundSteps, s.Scripts = view.wait, view.steps, view.scripts
	if sessions != nil && !v.started {
		s.Waiting = int(sessions.missingClientCount.Load())
	}
	s.Awaits = p.alarms.BlockingClients()
	if s.Waiting > 0 {
		s.Awaits = sessions.missingWorkers()
	}
	return s
}

// listPassingFindings returns the findings that hold now, and that only this node knows.
func (p *statusReporter[T]) listPassingFindings() []finding.Finding {
	return finding.Select(slices.Concat(p.findSessions().readView().findings, p.alarms.ListFindings())...)
}

// nodeStatus returns the status of this node.
func (p *statusReporter[T]) nodeStatus() web.NodeStatus {
	q, s := p.quorum.Status(), p.statusView.Load().node
	s.ID, s.Role, s.PID, s.Build = p.cfg.Node, roleName(&q), os.Getpid(), build.Version()
	if s.Role == web.RoleFollower && p.isCopyingModels() { // the manual allows the loss of a further folder only without learners
		s.Role = web.RoleLearner
	}
	s.Term, s.Applied, s.Sync, s.Election = q.Term, q.Applied, milliseconds(q.Sync), milliseconds(q.Election)
	s.Load, s.Finished = p.monitor.measureOwnLoad(), s.Finished && !p.isCopyingModels()
	for _, m := range p.cfg.Members {
		if m.ID == s.ID {
			s.Raft, s.HTTP = m.Raft, p.cfg.memberURL(m)
		}
	}
	if s.Role == web.RoleLeader {
		s.LastContact = 0
	} else {
		s.LastContact = millisecondsSince(q.LastContact)
	}
	return s
}

// millisecondsSince returns the milliseconds since t, or -1 if t is zero.
func millisecondsSince(t time.Time) int64 {
	if t.IsZero() {
		return -1
	}
	return time.Since(t).Milliseconds()
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }

func roleName(q *quorum.Status) string {
	switch {
	case q.State == raft.Leader:
		return web.RoleLeader
	case q.State == raft.Candidate:
		return web.RoleCandidate
	case q.State == raft.Shutdown:
		return web.RoleGone
	case !q.Votes:
		return web.RoleLearner
	}
	return web.RoleFollower
}

// clientStatuses returns the status of every client.
func (p *statusReporter[T]) clientStatuses() []web.ClientStatus {
	all := p.details.listClients()
	if sessions := p.findSessions(); sessions != nil {
		for i := range all {
			if host := sessions.findShownHost(all[i].ID); host != nil {
				all[i].SetWorker(host.name, p.statusView.Load().started)
			}
		}
	}
	return all
}

// Report implements web.Node. It returns the status that this node shares with the other nodes.
func (p *statusReporter[T]) Report() web.Report {
	r := web.Report{Node: p.nodeStatus(), Alarms: p.alarms.List(), Findings: p.listPassingFindings()}
	if r.Node.Role != web.RoleLeader {
		return r
	}
	run := p.runStatus()
	r.RoundSteps, r.Scripts = run.RoundSteps, run.Scripts
	r.Time, r.Done, r.Waiting, r.Awaits, r.Wait, r.Workers = run.Time, run.Done, run.Waiting, run.Awaits, run.Wait, p.workerStatuses()
	return r
}

// workerStatuses returns the status of all workers, ordered by their first client. It returns nil
// on a follower.
func (p *statusReporter[T]) workerStatuses() (all []web.WorkerStatus) {
	sessions := p.findSessions()
	if sessions == nil {
		return nil
	}
	run := p.details.readTotals()
	holders, totals := run.holders, run.workers
	indexByName := map[string]int{}
	for client := range uint32(p.cfg.Run.Clients.Capacity()) {
		w := sessions.findShownHost(client)
		if w == nil {
			continue
		}
		i, known := indexByName[w.name]
		if !known {
			i = len(all)
			indexByName[w.name] = i
			joined := float64(w.nanosSinceJoin.Load()) / 1e9
			all = append(all, web.WorkerStatus{ID: w.name, Process: protocol.Place(w.process), Joined: joined})
		}
		all[i].Clients = append(all[i].Clients, client)
	}
	for _, name := range slices.Sorted(maps.Keys(holders)) {
		if _, listed := indexByName[name]; !listed {
			indexByName[name] = len(all)
			isGone := sessions.readView().workers[name] == nil
			all = append(all, web.WorkerStatus{ID: name, Process: protocol.Place(holders[name]), Gone: isGone})
		}
	}
	for _, w := range totals {
		if i, listed := indexByName[w.Name]; listed {
			all[i].Totals = w
		}
	}
	return all
}

// ChartData implements web.Node. It returns the history and summary for the live page's charts.
func (p *statusReporter[T]) ChartData() (*record.History, record.Summary) {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := p.stateLocked()
	j, l := state.Journal, state.Ledger
	h := p.history.Clone()
	for _, o := range j.Open {
		h.Add(o.Row)
	}
	s := record.Summary{
		Name: p.cfg.Run.Name, Kind: "cluster", Versions: l.Version(), Metrics: j.Summaries(), IsEmulated: state.HasEmulatedClients(),
		Staleness: state.Staleness(),
	}
	return h, s
}

// Timeout and polling interval with which Ready waits for committed entries to be applied. Ready
// has to wait, because a node under load always lags slightly.
const (
	readinessCheckTimeout = 500 * time.Millisecond
	readyPollInterval     = 5 * time.Millisecond
)

// Ready returns why this node is not ready, or nil if there is a leader and the node has applied
// all that the leader has committed.
func (p *statusReporter[T]) Ready(ctx context.Context) error {
	if err := p.quorum.CheckDisk(); err != nil {
		return err
	}
	if err := p.statusView.Load().fatalErr; err != nil {
		return err
	}
	q := p.quorum.Status()
	if q.Leader == "" {
		return errors.New("no leader: a majority of the nodes must be running and connected")
	}
	committed := p.quorum.FindLeaderCommitIndex()
	if committed == 0 {
		return errors.New("catching up: the leader has not sent its log yet")
	}
	for began := time.Now(); q.Applied < committed; q = p.quorum.Status() {
		if q.State == raft.Shutdown || time.Since(began) > readinessCheckTimeout {
			return fmt.Errorf("catching up: %d of %d entries are applied", q.Applied, committed)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(readyPollInterval):
		}
	}
	view := p.statusView.Load() // the entries may have shown that this node has another config
	if view.fatalErr == nil && view.genesis == nil {
		return errors.New("catching up: the run's config has not been compared with this node's yet")
	}
	return view.fatalErr
}

// Started returns a channel that is closed once raft has started.
func (p *statusReporter[T]) Started() <-chan struct{} { return p.raftStarted }

// MetricValues implements web.Node. It collects the current values of the Prometheus metrics.
func (p *statusReporter[T]) MetricValues() web.MetricValues {
	q := p.quorum.Status()
	m := web.MetricValues{
		SyncTimes: map[float64]float64{}, Election: q.Election, Committed: q.Committed, ClockJumps: p.counters.clockJumps.Load(),
	}
	if d := p.quorum.SyncStats(); d.Count > 0 {
		m.Syncs, m.SyncTime, m.Syncing = d.Count, d.Sum, d.Unended
		m.SyncTimes[.5], m.SyncTimes[.99] = d.Median.Seconds(), d.P99.Seconds()
	}
	m.Hangs = p.quorum.CheckDisk() != nil
	if m.Hangs {
		return m
	}
	m.Run, m.Node, m.Clients = p.runStatus(), p.nodeStatus(), map[string]int{}
	_, m.HidesSizes = p.cfg.Run.Privacy.Client()
	shown := web.Status{Clients: p.clientStatuses()}
	shown.SetWait(m.Run.Wait)
	for _, c := range shown.Clients {
		m.Clients[c.State]++
	}
	if p.cfg.Keys != nil {
		m.Expires = p.cfg.Keys.Expires
	}
	m.Refusals, m.Verdicts = p.counters.rejectionCounts(), p.counters.verdictCounts()
	m.Alarms = p.alarms.Counts()
	if p.cfg.Dir != "" {
		m.Free = capacity.FreeDiskBytes(p.cfg.Dir)
	}
	m.Staleness = p.details.readTotals().staleness
	return m
}

// startHTTP serves HTTP until the returned function is called. It runs first, because a supervisor
// kills a node that fails its health check, however busy the disk is.
func (p *statusReporter[T]) startHTTP(ctx context.Context) (shutdown func()) {
	p.startupStep.Store("is opening its folder")
	ctx, stop := context.WithCancel(ctx)
	var serving sync.WaitGroup
	if p.cfg.HTTP != nil {
		c := web.Config{Node: p.cfg.Node, Members: p.cfg.webMembers(p.cfg.Members), Keys: p.cfg.Keys, Log: p.log}
		serving.Go(func() { web.Serve(ctx, p.cfg.HTTP, p, c) })
	}
	return func() {
		stop()
		serving.Wait()
	}
}

// slowStartupThreshold is the time after which a startup step is logged as slow.
const slowStartupThreshold = 3 * time.Second

// runStartupStep runs one startup step, exposes its description over HTTP, and logs a warning if it
// is slow.
func (p *statusReporter[T]) runStartupStep(what string, do func() error) error {
	p.startupStep.Store(what)
	slow := time.AfterFunc(slowStartupThreshold, func() {
		p.log.Warn("this node is still starting: it "+what, zap.String("folder", p.cfg.Dir))
	})
	defer slow.Stop()
	return do()
}

// StartupStep implements web.Node.
func (p *statusReporter[T]) StartupStep() string { return p.startupStep.Load().(string) }
