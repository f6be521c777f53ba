package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/compress"
	"weir/config"
	"weir/internal/classify"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
	"weir/vec"
)

// Nodes have neither the clients' data nor the trainer. A worker therefore describes the problem,
// provides the initial model, and evaluates versions (protocol.Task). The leader assigns each task
// to one worker, and reassigns it if that worker disconnects or times out.

// taskState is the state of the leader's current task. Only the leader loop uses it.
type taskState[T vec.Float] struct {
	protocol.Task
	assignees                map[*workerSession]*protocol.Result // assigned workers; the value is nil until the worker's result arrives
	taskTimeByWorker         map[string]time.Duration            // total time that each worker has spent on tasks
	revokedTasksByWorker     map[string]int                      // number of tasks that each worker has lost to another worker
	initialModelCodec        *compress.Codec[T]                  // decodes the initial model; nil until the problem is described
	initialModelFrames       int                                 // frames of the initial model proposed so far
	initialModelDone         bool                                // no more frames of the initial model are accepted
	failedEvalVersionPlusOne uint64                              // Task.Evaluate of the evaluation that has already failed once
	workersReconnected       bool                                // see updateWorkersReconnectedLocked

	lastProgressTime time.Duration // lease-clock time of the assignment or of the latest result
	timeout          time.Duration // doubles on every reassignment (exponential backoff)
}

// initialTaskTimeout is long enough to load most data sets and to evaluate most models.
const initialTaskTimeout = 30 * time.Second

// cancelInitialModel stops accepting frames of the initial model after a stop request. The last
// frame would create a new ledger that does not know about the stop.
func (t *taskState[T]) cancelInitialModel() {
	if t.initialModelDone = true; t.Describe {
		t.Task, t.assignees = protocol.Task{}, nil
	}
}

// selectTask returns the task that a worker should perform now, or the zero Task if there is none.
func (l *leader[T]) selectTask() protocol.Task {
	n := l.n
	n.mu.Lock()
	defer n.mu.Unlock()
	s := l.processEventsLocked()
	switch {
	case s.Problem == nil:
		return protocol.Task{Describe: !l.tasks.initialModelDone && s.Ledger.Stopped() == ""}
	case n.cfg.Run.Evaluate.By == "clients" && (!s.Ledger.Started() || !l.updateWorkersReconnectedLocked(s)): // wait for missing clients
	case n.problem == nil:
		if v := n.evalQueue.takeVersionLocked(); v != nil {
			return protocol.Task{Evaluate: v.Number + 1}
		}
	}
	return protocol.Task{}
}

// updateWorkersReconnectedLocked records and reports whether the workers of all present or
// exhausted clients have reconnected to this leader, or a lease period has passed. Without this wait,
// an evaluation after a restart or failover would cover only the first workers but be reported as
// covering all clients.
func (l *leader[T]) updateWorkersReconnectedLocked(s *replica.State[T]) bool {
	if !l.tasks.workersReconnected && l.sessions.isInFirstLease() {
		for _, w := range l.sessions.workers {
			if w.isRestored && len(s.Journal.Exhausted) > 0 { // the log does not say which worker has those clients
				return false
			}
		}
		for i := range uint32(s.Ledger.Clients()) {
			// A worker hosts its clients from its first heartbeat on, but gets tasks only once its join is in the log.
			if host := l.sessions.clientHosts.get(i); s.Ledger.Standing(s.FindContributor(i)).Present && (host == nil || len(host.clients) == 0) {
				return false
			}
		}
	}
	l.tasks.workersReconnected = true
	return true
}

// assignTask assigns the current task to a worker if it is unassigned. A federated evaluation
// (evaluate.by: clients) is assigned to all workers.
func (l *leader[T]) assignTask(ctx context.Context) error {
	t := &l.tasks
	if task := l.selectTask(); task != t.Task {
		t.Task, t.assignees = task, map[*workerSession]*protocol.Result{}
	}
	if t.Task == (protocol.Task{}) {
		return nil
	}
	maps.DeleteFunc(t.assignees, func(w *workerSession, r *protocol.Result) bool { return r == nil && l.sessions.workers[w.name] != w })
	federated := t.Evaluate > 0 && l.n.cfg.Run.Evaluate.By == "clients"
	if !federated {
		l.revokeTimedOutTask()
	}
	for _, w := range l.rankAvailableWorkers() {
		if _, has := t.assignees[w]; has || !federated && len(t.assignees) > 0 || federated && !w.hasClientData() {
			continue
		}
		t.assignees[w], t.initialModelCodec, t.initialModelFrames, t.lastProgressTime = nil, nil, 0, l.sessions.leaseClock.read()
		var notes protocol.Notes
		l.withLockedState(func(*replica.State[T]) { notes = protocol.Notes{Newest: l.n.signedVersionLocked(), Task: t.Task} })
		l.sendNotifications(w, notes)
	}
	return l.mergeEvaluationResults(ctx)
}

// revokeTimedOutTask revokes the task from a worker that has timed out, provided that another
// worker is available.
func (l *leader[T]) revokeTimedOutTask() {
	t := &l.tasks
	if l.sessions.leaseClock.now-t.lastProgressTime < t.timeout || len(l.rankAvailableWorkers()) < 2 {
		return
	}
	for w := range t.assignees {
		t.revokedTasksByWorker[w.name]++
		l.n.log.Warn("task timed out; reassigning it to another worker", zap.String("worker", w.name), zap.Duration("after", t.timeout))
		t.timeout *= 2
	}
	clear(t.assignees)
}

// rankAvailableWorkers returns the responsive workers, best candidate for a task first: by fewest
// lost tasks, then by least time spent on tasks including the next. The next task's time is
// estimated as the network time of a round, which penalises slow links.
func (l *leader[T]) rankAvailableWorkers() []*workerSession {
	var all []*workerSession
	for _, w := range l.sessions.workers {
		if !l.sessions.isUnresponsive(w) {
			all = append(all, w)
		}
	}
	cost := func(w *workerSession) time.Duration {
		return l.tasks.taskTimeByWorker[w.name] + cmp.Or(w.transferTime, time.Minute)
	}
	slices.SortFunc(all, func(a, b *workerSession) int {
		return cmp.Or(cmp.Compare(l.tasks.revokedTasksByWorker[a.name], l.tasks.revokedTasksByWorker[b.name]),
			cmp.Compare(cost(a), cost(b)), cmp.Compare(a.name, b.name))
	})
	return all
}

// assignedTask returns the worker's unfinished task, which every heartbeat reply repeats.
func (l *leader[T]) assignedTask(w *workerSession) protocol.Task {
	if r, has := l.tasks.assignees[w]; !has || r != nil {
		return protocol.Task{}
	}
	return l.tasks.Task
}

// resultHandler returns the message handler for task results.
func (l *leader[T]) resultHandler(ctx context.Context) func(transport.Message) {
	n := l.n
	return func(m transport.Message) {
		r, err := protocol.DecodeResult(m.Data)
		if err != nil {
			n.rateLimiter.rejectMessage(m.Sender(), "malformed result", invalidMessageTokenCost+float64(len(m.Data))/uselessBytesPerToken)
			return
		}
		l.runOnLoop(ctx, func() {
			var reply protocol.Reply
			if err := l.handleResult(ctx, m.Sender(), &r, &reply); err != nil {
				reply.Error = err.Error()
				n.rateLimiter.rejectMessage(m.Sender(), "result", invalidMessageTokenCost)
				level := zap.WarnLevel
				// Harmless: the task was resent while its result was in flight, or a message was lost.
				if errors.Is(err, errTaskNotAssigned) || errors.Is(err, errFrameOutOfOrder) {
					level = zap.DebugLevel
				}
				n.log.Log(level, "task result rejected", zap.String("worker", m.Sender()), zap.Error(err))
			}
			if m.Reply != "" {
				n.publish(m.Reply, protocol.Encode(reply))
			}
		})
	}
}

// errTaskNotAssigned rejects a result for a task that is not, or no longer, assigned to the worker.
var errTaskNotAssigned = errors.New("the task is not assigned to this worker")

// handleResult validates and processes a worker's task result, and fills in the reply.
func (l *leader[T]) handleResult(ctx context.Context, worker string, r *protocol.Result, reply *protocol.Reply) error {
	t := &l.tasks
	w := l.sessions.workers[worker]
	if before, has := t.assignees[w]; !has || before != nil || w.process != r.Process || t.Task != r.Task {
		return errTaskNotAssigned
	}
	now := l.sessions.leaseClock.read()
	if t.Describe && r.Problem == nil && len(r.Frames) == 0 { // a request for an acknowledgement is no progress
		reply.Received = t.initialModelFrames
		return nil
	}
	t.taskTimeByWorker[worker] += max(now-t.lastProgressTime, 1)
	t.lastProgressTime = now
	switch {
	case r.Failure != "" && t.Evaluate > 0:
		return l.handleFailedEvaluation(ctx, w, problem.Brief(r.Failure))
	case r.Problem != nil:
		return l.proposeProblem(ctx, w, r, reply)
	case t.Describe:
		return l.proposeInitialModel(ctx, r.Frames)
	}
	t.assignees[w] = r
	return l.mergeEvaluationResults(ctx)
}

// handleFailedEvaluation handles a failed evaluation. It retries once on another worker, because a
// single machine may be at fault. After that it stops the run, whose progress could not be
// measured.
func (l *leader[T]) handleFailedEvaluation(ctx context.Context, w *workerSession, why string) error {
	t := &l.tasks
	l.n.log.Error("evaluation failed", zap.String("worker", w.name), zap.String("why", why))
	if t.assignees[w] = (&protocol.Result{Failure: why}); t.isPartial(&l.n.cfg.Run) {
		return l.mergeEvaluationResults(ctx)
	}
	t.assignees[w] = nil
	if t.failedEvalVersionPlusOne != t.Evaluate && len(l.rankAvailableWorkers()) > 1 && l.n.cfg.Run.Evaluate.By != "clients" {
		t.failedEvalVersionPlusOne = t.Evaluate
		t.revokedTasksByWorker[w.name]++
		clear(t.assignees)
		return l.assignTask(ctx)
	}
	l.withLockedState(func(s *replica.State[T]) { l.n.evalQueue.cancelAllLocked(s.Model) })
	failure := replica.Failure(fmt.Sprintf("evaluating version %d: %s", t.Evaluate-1, why))
	return l.proposeCommand(ctx, ledger.Command{Kind: ledger.Stop, Time: l.nextTimestamp(), Why: failure})
}

// isPartial reports whether an evaluation by sites with their own data can go on without those
// that have failed, because another site has answered or may still answer.
func (t *taskState[T]) isPartial(run *config.Config) bool {
	return run.Clients.OwnData && run.Evaluate.By == "clients" &&
		slices.ContainsFunc(slices.Collect(maps.Values(t.assignees)), func(r *protocol.Result) bool { return r == nil || r.Failure == "" })
}

// mergeEvaluationResults proposes the evaluation once all assigned workers have returned their
// results.
func (l *leader[T]) mergeEvaluationResults(ctx context.Context) error {
	t := &l.tasks
	var sum problem.Weighted
	var perClient []problem.Own
	isComplete := true // every worker has listed its clients
	for _, w := range slices.SortedFunc(maps.Keys(t.assignees), func(a, b *workerSession) int { return cmp.Compare(a.name, b.name) }) {
		r := t.assignees[w]
		if r == nil {
			return nil
		}
		if l.n.cfg.Run.Evaluate.By != "clients" { // a central evaluation has a single assignee
			return l.finishEvaluationTask(ctx, r.Metrics, r.Counts, nil)
		}
		for i, samples := range r.Samples {
			sum.Add(r.Metrics[i:i+1], samples)
		}
		perClient, isComplete = append(perClient, r.Clients...), isComplete && (len(r.Clients) > 0 || len(r.Samples) == 0)
	}
	if len(t.assignees) == 0 {
		return nil
	}
	slices.SortFunc(perClient, func(a, b problem.Own) int { return cmp.Compare(a.Client, b.Client) })
	var counts *classify.Counts
	if isComplete {
		counts = problem.PoolCounts(perClient)
	}
	return l.finishEvaluationTask(ctx, sum.Mean(), counts, perClient)
}

// finishEvaluationTask clears the evaluation task and proposes its results.
func (l *leader[T]) finishEvaluationTask(ctx context.Context, m problem.Metrics, counts *classify.Counts, clients []problem.Own) error {
	l.tasks.Task, l.tasks.assignees = protocol.Task{}, nil
	return l.proposeEvaluation(ctx, m, counts, clients)
}

// proposeProblem validates and proposes a worker's problem description. An invalid description
// stops the node: all workers share the config, so retrying elsewhere would not help.
func (l *leader[T]) proposeProblem(ctx context.Context, from *workerSession, r *protocol.Result, reply *protocol.Reply) error {
	n, t := l.n, &l.tasks
	p := r.Problem
	err := p.Check()
	if err == nil {
		err = n.cfg.Run.Fits(p)
	}
	if err == nil {
		err = n.cfg.checkModelSize(p.Dim)
	}
	if err == nil {
		t.initialModelCodec, err = compress.NewWhole[T](p.Dim)
	}
	if err != nil {
		n.cancelWithError(err)
		return err
	}
	n.log.Info("received the problem description", zap.String("from", from.name), zap.Int("parameters", p.Dim))
	if reply.Window = true; r.Resume {
		if err := l.resumeInitialModel(ctx, p, reply); err != nil || reply.Received > 0 {
			return err
		}
	}
	t.initialModelFrames = 0
	if err := l.proposeNoisePlan(ctx, p.Dim); err != nil {
		return err
	}
	return l.proposeOrEndTerm(ctx, (*replica.Problem)(p))
}

// proposeOrEndTerm proposes an entry, and ends the term if that fails.
func (l *leader[T]) proposeOrEndTerm(ctx context.Context, e replica.Entry) error {
	err := l.flushAndPropose(ctx, e)
	if err != nil {
		l.endTerm(err)
	}
	return err
}

// runEvaluationLoop evaluates queued versions on this node, which has the data (evaluate.by: node).
func (l *leader[T]) runEvaluationLoop(ctx context.Context) {
	n := l.n
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.evalQueue.versionQueued:
		}
		for {
			n.mu.Lock()
			v := n.evalQueue.takeVersionLocked()
			n.mu.Unlock()
			if v == nil {
				break
			}
			var metrics problem.Metrics
			var counts *classify.Counts
			x, err := n.downloads.versions.readParameters(v)
			if err == nil {
				metrics, counts, err = problem.EvaluateWithCounts(ctx, n.problem, v.Number, x, problem.Parallel(runtime.GOMAXPROCS(0)))
			}
			if err != nil {
				l.endTerm(fmt.Errorf("evaluating version %d: %w", v.Number, err))
				return
			}
			done := make(chan struct{})
			l.runOnLoop(ctx, func() {
				defer close(done)
				l.proposeEvaluation(ctx, metrics, counts, nil) //nolint:errcheck // an error ends the term
			})
			select {
			case <-done:
			case <-ctx.Done():
				return
			}
		}
	}
}

// proposeEvaluation proposes the results of the version that is being evaluated. counts and clients may be nil.
func (l *leader[T]) proposeEvaluation(ctx context.Context, metrics problem.Metrics, counts *classify.Counts, clients []problem.Own) error {
	n, e, rules := l.n, &l.n.evalQueue, l.n.statusView.Load().genesis.Rules
	var version uint64
	l.withLockedState(func(*replica.State[T]) { version = e.current.Number })
	metrics, classification := replica.Classify(rules, version, metrics, counts, clients)
	if len(clients) > 0 && semantics.Has(rules, semantics.MetricsByClient) { // nodes of the first release reject the entry
		if err := l.proposeOrEndTerm(ctx, replica.ByClients{Version: version, All: clients}); err != nil {
			return err
		}
	}
	if classification != nil {
		if err := l.proposeOrEndTerm(ctx, classification); err != nil {
			return err
		}
	}
	m := replica.Evaluation{Metrics: metrics, Time: l.nextTimestamp()}
	l.withLockedState(func(s *replica.State[T]) {
		if n.cfg.hasFixedDurations() {
			m.Time = s.Time
		}
		m.Version = e.current.Number
		if n.runRecord != nil && n.cfg.Run.Checkpoint.Best != "" {
			n.checkpointer.adoptCandidate(e.current)
		} else {
			s.Model.Release(e.current)
		}
		e.current, e.lastEvaluatedVersion = nil, max(e.lastEvaluatedVersion, int64(m.Version))
	})
	return l.proposeOrEndTerm(ctx, m)
}
