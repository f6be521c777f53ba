package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/compress"
	"weir/config"
	"weir/internal/classify"
	"weir/internal/phase"
	"weir/privacy"
	"weir/problem"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
	"weir/vec"
)

// Nodes have neither the clients' data nor the trainer. A worker therefore describes the problem,
// provides the initial model, and evaluates versions (protocol.Task). The leader assigns each task
// to one worker, and reassigns it if that worker disconnects or times out.

// taskScheduler assigns the current task, and proposes its result. Only the leader loop uses it,
// except for resultHandler.
type taskScheduler[T vec.Float] struct {
	cfg                 *Config
	log                 *zap.Logger
	loop                leaderLoop[T]
	attendance          *attendance
	sessions            *sessionTable
	proposer            *batchProposer
	evaluator           *evaluator[T]
	rateLimiter         *rateLimiter
	mu                  *sync.Mutex // node.mu
	signedVersionLocked func() protocol.Newest
	publish             func(subject string, data []byte)
	stopNode            context.CancelCauseFunc

	protocol.Task
	assignees                map[*workerSession]*protocol.Result // assigned workers; the value is nil until the worker's result arrives
	taskTimeByWorker         map[string]time.Duration            // total time that each worker has spent on tasks
	revokedTasksByWorker     map[string]int                      // number of tasks that each worker has lost to another worker
	initialModelCodec        *compress.Codec[T]                  // decodes the initial model; nil until the problem is described
	initialModelFrames       int                                 // frames of the initial model proposed so far
	initialModelDone         bool                                // no more frames of the initial model are accepted
	failedEvalVersionPlusOne uint64                              // Task.Evaluate of the evaluation that has already failed once
	isOnHold                 bool                                // see updateHoldLocked
	workersReconnected       bool                                // see updateWorkersReconnectedLocked

	lastProgressTime time.Duration // lease-clock time of the assignment or of the latest result
	timeout          time.Duration // doubles on every reassignment (exponential backoff)
}

// initialTaskTimeout is long enough to load most data sets and to evaluate most models.
const initialTaskTimeout = 30 * time.Second

// cancelInitialModel stops accepting frames of the initial model once a stop is proposed. The last
// frame would create a new ledger that does not know about the stop.
func (t *taskScheduler[T]) cancelInitialModel() {
	t.initialModelDone = true
	if t.Describe {
		t.Task, t.assignees = protocol.Task{}, nil
	}
}

// selectTask returns the task that a worker should perform now, or the zero Task if there is none.
func (t *taskScheduler[T]) selectTask() protocol.Task {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.loop.processEventsLocked()
	switch {
	case s.Problem == nil:
		return protocol.Task{Describe: !t.initialModelDone && s.Ledger.Stopped() == ""}
	case t.cfg.Run.Evaluate.By == "clients" && (!s.Ledger.Started() || !t.updateWorkersReconnectedLocked(s) || t.updateHoldLocked(s)):
	case t.evaluator.problem == nil:
		if v := t.evaluator.queue.takeVersionLocked(); v != nil {
			return protocol.Task{Evaluate: v.Number + 1, Position: s.FindPosition(v.Number)}
		}
	}
	return protocol.Task{}
}

// updateWorkersReconnectedLocked records and reports whether the workers of all present or
// exhausted clients have reconnected to this leader, or a lease period has passed. Without this wait,
// an evaluation after a restart or failover would cover only the first workers but be reported as
// covering all clients.
func (t *taskScheduler[T]) updateWorkersReconnectedLocked(s *replica.State[T]) bool {
	if !t.workersReconnected && t.sessions.isInFirstLease() {
		for _, w := range t.sessions.workers {
			if w.isRestored && len(s.Journal.Exhausted) > 0 { // the log does not say which worker has those clients
				return false
			}
		}
		if t.lacksPresentClient(s) {
			return false
		}
	}
	t.workersReconnected = true
	return true
}

// updateHoldLocked records and reports whether an evaluation by the clients waits, like the round, for held clients.
func (t *taskScheduler[T]) updateHoldLocked(s *replica.State[T]) bool {
	isStarting := t.Evaluate == 0 && cmp.Or(t.evaluator.queue.current, t.evaluator.queue.next) != nil
	mayLackClient := t.isOnHold || isStarting && t.cfg.waitsForRounds() || len(t.attendance.held)+len(t.sessions.departedClients) > 0
	t.isOnHold = mayLackClient && s.Ledger.Stopped() == "" && !t.hasScriptValidated() && t.lacksPresentClient(s)
	return t.isOnHold
}

// hasScriptValidated reports whether a prepared script has answered the current task. A hold would drop that answer. Asynchronous
// rounds make later versions meanwhile, and after a pause no node has the validated one.
func (t *taskScheduler[T]) hasScriptValidated() bool {
	isAnswer := func(r *protocol.Result) bool { return r != nil && r.Failure == "" }
	return t.cfg.Run.Problem.IsAsynchronous() && slices.ContainsFunc(slices.Collect(maps.Values(t.assignees)), isAnswer)
}

func (t *taskScheduler[T]) lacksPresentClient(s *replica.State[T]) bool {
	for i := range uint32(s.Ledger.Clients()) {
		// A worker hosts its clients from its first heartbeat on, but gets tasks only once its join is in the log.
		host := t.sessions.clientHosts.get(i)
		isLacking := host == nil || len(host.clients) == 0 || t.Evaluate == 0 && !t.sessions.isConnected(i)
		if isLacking && s.Ledger.Standing(s.FindContributor(i)).Present {
			return true
		}
	}
	return false
}

// assignTask assigns the current task to a worker if it is unassigned. A federated evaluation
// (evaluate.by: clients) is assigned to all workers.
func (t *taskScheduler[T]) assignTask(ctx context.Context) error {
	if task := t.selectTask(); task != t.Task {
		t.Task, t.assignees = task, map[*workerSession]*protocol.Result{}
	}
	if t.Task == (protocol.Task{}) {
		return nil
	}
	maps.DeleteFunc(t.assignees, func(w *workerSession, r *protocol.Result) bool {
		// A successor evaluates the same clients, which would count twice.
		return t.sessions.workers[w.name] != w && (r == nil || t.sessions.hasSuccessor(w))
	})
	federated := t.Evaluate > 0 && t.cfg.Run.Evaluate.By == "clients"
	if !federated {
		t.revokeTimedOutTask()
	}
	for _, w := range t.selectNewAssignees(federated) {
		t.assignees[w], t.initialModelCodec, t.initialModelFrames, t.lastProgressTime = nil, nil, 0, t.sessions.leaseClock.read()
		var notes protocol.Notes
		t.loop.withLockedState(func(*replica.State[T]) { notes = protocol.Notes{Newest: t.signedVersionLocked(), Task: t.Task} })
		t.loop.sendNotifications(w, notes)
	}
	return t.mergeEvaluationResults(ctx)
}

// selectNewAssignees returns the workers that should have the task, but do not. It runs after every
// update, so it ranks the workers only if it must choose one.
func (t *taskScheduler[T]) selectNewAssignees(isFederated bool) (workers []*workerSession) {
	if isFederated {
		for _, w := range t.sessions.workers {
			if _, has := t.assignees[w]; !has && w.hasClientData() && !t.sessions.isUnresponsive(w) {
				workers = append(workers, w)
			}
		}
		return workers
	}
	if len(t.assignees) == 0 {
		workers = t.rankAvailableWorkers()
	}
	return workers[:min(1, len(workers))]
}

// revokeTimedOutTask revokes the task from a worker that has timed out, provided that another
// worker is available.
func (t *taskScheduler[T]) revokeTimedOutTask() {
	if t.sessions.leaseClock.now-t.lastProgressTime < t.timeout || len(t.rankAvailableWorkers()) < 2 {
		return
	}
	for w := range t.assignees {
		t.revokedTasksByWorker[w.name]++
		t.log.Warn("task timed out; reassigning it to another worker", zap.String("worker", w.name), zap.Duration("after", t.timeout))
		t.timeout *= 2
	}
	clear(t.assignees)
}

// rankAvailableWorkers returns the responsive workers, best candidate for a task first: by fewest
// lost tasks, then by least time spent on tasks including the next. The next task's time is
// estimated as the network time of a round, which penalises slow links.
func (t *taskScheduler[T]) rankAvailableWorkers() []*workerSession {
	var all []*workerSession
	for _, w := range t.sessions.workers {
		if !t.sessions.isUnresponsive(w) {
			all = append(all, w)
		}
	}
	cost := func(w *workerSession) time.Duration {
		return t.taskTimeByWorker[w.name] + cmp.Or(w.transferTime, time.Minute)
	}
	slices.SortFunc(all, func(a, b *workerSession) int {
		return cmp.Or(cmp.Compare(t.revokedTasksByWorker[a.name], t.revokedTasksByWorker[b.name]),
			cmp.Compare(cost(a), cost(b)), cmp.Compare(a.name, b.name))
	})
	return all
}

// assignedTask returns the worker's unfinished task, which every heartbeat reply repeats.
func (t *taskScheduler[T]) assignedTask(w *workerSession) protocol.Task {
	if r, has := t.assignees[w]; !has || r != nil {
		return protocol.Task{}
	}
	return t.Task
}

// resultHandler returns the message handler for task results.
func (t *taskScheduler[T]) resultHandler(ctx context.Context) func(transport.Message) {
	return func(m transport.Message) {
		r, err := protocol.DecodeResult(m.Data)
		if err != nil {
			t.rateLimiter.rejectMessage(m.Sender(), "malformed result", invalidMessageTokenCost+float64(len(m.Data))/uselessBytesPerToken)
			return
		}
		t.loop.runOnLoop(ctx, func() {
			var reply protocol.Reply
			if err := t.handleResult(ctx, m.Sender(), &r, &reply); err != nil {
				reply.Error = err.Error()
				t.rateLimiter.rejectMessage(m.Sender(), "result", invalidMessageTokenCost)
				level := zap.WarnLevel
				// Harmless: the task was resent while its result was in flight, or a message was lost.
				if errors.Is(err, errTaskNotAssigned) || errors.Is(err, errFrameOutOfOrder) {
					level = zap.DebugLevel
				}
				t.log.Log(level, "task result rejected", zap.String("worker", m.Sender()), zap.Error(err))
			}
			if m.Reply != "" {
				t.publish(m.Reply, protocol.Encode(reply))
			}
		})
	}
}

// errTaskNotAssigned rejects a result for a task that is not, or no longer, assigned to the worker.
var errTaskNotAssigned = errors.New("the task is not assigned to this worker")

// handleResult validates and processes a worker's task result, and fills in the reply.
func (t *taskScheduler[T]) handleResult(ctx context.Context, worker string, r *protocol.Result, reply *protocol.Reply) error {
	w := t.sessions.workers[worker]
	if before, has := t.assignees[w]; !has || before != nil || w.process != r.Process || t.Task != r.Task {
		return errTaskNotAssigned
	}
	now := t.sessions.leaseClock.read()
	if t.Describe && r.Problem == nil && len(r.Frames) == 0 { // a request for an acknowledgement is no progress
		reply.Received = t.initialModelFrames
		return nil
	}
	t.taskTimeByWorker[worker] += max(now-t.lastProgressTime, 1)
	t.lastProgressTime = now
	switch {
	case r.Failure != "" && t.Evaluate > 0:
		return t.handleFailedEvaluation(ctx, w, problem.Brief(r.Failure))
	case r.Problem != nil:
		return t.proposeProblem(ctx, w, r, reply)
	case t.Describe:
		return t.proposeInitialModel(ctx, r.Frames)
	}
	t.assignees[w] = r
	return t.mergeEvaluationResults(ctx)
}

// handleFailedEvaluation handles a failed evaluation. It retries once on another worker, because a
// single machine may be at fault. After that it stops the run, whose progress could not be
// measured.
func (t *taskScheduler[T]) handleFailedEvaluation(ctx context.Context, w *workerSession, why string) error {
	t.log.Error("evaluation failed", zap.String("worker", w.name), zap.String("why", why))
	t.assignees[w] = &protocol.Result{Failure: why}
	if t.isPartial(&t.cfg.Run) {
		return t.mergeEvaluationResults(ctx)
	}
	t.assignees[w] = nil
	if t.failedEvalVersionPlusOne != t.Evaluate && len(t.rankAvailableWorkers()) > 1 && t.cfg.Run.Evaluate.By != "clients" {
		t.failedEvalVersionPlusOne = t.Evaluate
		t.revokedTasksByWorker[w.name]++
		clear(t.assignees)
		return t.assignTask(ctx)
	}
	return t.evaluator.proposeFailure(ctx, t.Evaluate-1, why)
}

// isPartial reports whether an evaluation by sites with their own data can go on without those
// that have failed, because another site has answered or may still answer.
func (t *taskScheduler[T]) isPartial(run *config.Config) bool {
	return run.Clients.OwnData && run.Evaluate.By == "clients" &&
		slices.ContainsFunc(slices.Collect(maps.Values(t.assignees)), func(r *protocol.Result) bool { return r == nil || r.Failure == "" })
}

// mergeEvaluationResults proposes the evaluation once all assigned workers have returned their
// results.
func (t *taskScheduler[T]) mergeEvaluationResults(ctx context.Context) error {
	t.dropRestartingAssignees()
	if t.hasScriptValidated() { // a pause may end the nodes before a slower script has answered
		maps.DeleteFunc(t.assignees, func(w *workerSession, r *protocol.Result) bool { return r == nil && w.isDraining })
	}
	for _, r := range t.assignees {
		if r == nil {
			return nil
		}
	}
	var sum problem.Weighted
	var perClient []problem.Own
	isComplete := true // every worker has listed its clients
	for _, w := range slices.SortedFunc(maps.Keys(t.assignees), func(a, b *workerSession) int { return cmp.Compare(a.name, b.name) }) {
		r := t.assignees[w]
		if t.cfg.Run.Evaluate.By != "clients" { // a central evaluation has a single assignee
			return t.finishEvaluation(ctx, r.Metrics, r.Counts, nil)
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
	if isComplete && t.cfg.Run.Clients.Maximum > 0 { // a worker also evaluates for clients that have yet to join
		t.loop.withLockedState(func(s *replica.State[T]) {
			perClient = slices.DeleteFunc(perClient, func(own problem.Own) bool { return !s.IsEvaluator(uint32(own.Client), t.Evaluate-1) })
		})
		sum = problem.SumOf(perClient)
	}
	if isComplete {
		counts = problem.PoolCounts(perClient)
	} else if !t.cfg.Run.Clients.OwnData { // the clients that are not listed would pass for missing
		perClient = nil
	}
	return t.finishEvaluation(ctx, sum.Mean(), counts, perClient)
}

// dropRestartingAssignees ends a validation that lacks only restarting scripts, if one that has never crashed has answered.
// Asynchronous rounds go on in that case, and a later boundary would replace the next one in the queue.
func (t *taskScheduler[T]) dropRestartingAssignees() {
	if t.Evaluate == 0 || !t.cfg.Run.Problem.IsAsynchronous() {
		return
	}
	hasWholeScript := false
	for w, r := range t.assignees {
		scripts := t.sessions.readScripts(w)
		mayAnswer := len(scripts) == 0 || slices.ContainsFunc(scripts, func(s phase.Status) bool { return s.Name != phase.Restarting })
		if r == nil && mayAnswer {
			return
		}
		hasWholeScript = hasWholeScript || r != nil && slices.ContainsFunc(scripts, func(s phase.Status) bool { return s.Crashes == 0 })
	}
	if hasWholeScript {
		maps.DeleteFunc(t.assignees, func(_ *workerSession, r *protocol.Result) bool { return r == nil })
	}
}

// finishEvaluation clears the evaluation task and proposes its results.
func (t *taskScheduler[T]) finishEvaluation(ctx context.Context, m problem.Metrics, counts *classify.Counts, clients []problem.Own) error {
	t.Task, t.assignees = protocol.Task{}, nil
	return t.evaluator.propose(ctx, m, counts, clients)
}

// errFrameOutOfOrder rejects the frames of the initial model that follow a lost frame.
var errFrameOutOfOrder = errors.New("a frame of the initial model is out of order")

// resumeInitialModel continues the initial model that the log has begun for the problem p. It
// states in the reply which frames the log has: none if the model must start again.
func (t *taskScheduler[T]) resumeInitialModel(ctx context.Context, p *problem.Description, reply *protocol.Reply) error {
	if err := t.proposer.awaitPipeline(ctx, t.proposer.isIdle); err != nil { // frames that were proposed count too
		return err
	}
	var frames int
	var values []T
	t.loop.withLockedState(func(s *replica.State[T]) { frames, values = s.PartialModel(p) })
	t.initialModelFrames = frames
	if frames > 0 {
		t.log.Info("resuming the initial model", zap.Int("frame", frames), zap.Int("of", t.initialModelCodec.Fragments()))
	}
	reply.Received, reply.Sum = frames, protocol.ChecksumValues(values)
	return nil
}

// proposeInitialModel proposes frames of the initial model.
func (t *taskScheduler[T]) proposeInitialModel(ctx context.Context, frames []byte) error {
	if t.initialModelCodec == nil {
		return errors.New("received the initial model before the problem description")
	}
	for len(frames) > 0 {
		if got := compress.FragmentOf(frames); int(got) != t.initialModelFrames {
			return fmt.Errorf("%w: received frame %d, expected frame %d", errFrameOutOfOrder, got, t.initialModelFrames)
		}
		_, rest, err := t.initialModelCodec.Parse(frames)
		if err != nil {
			return err
		}
		if err := t.loop.proposeOrEndTerm(ctx, replica.Start{Frame: frames[:len(frames)-len(rest)]}); err != nil {
			return err
		}
		t.initialModelFrames++
		frames = rest
	}
	t.initialModelDone = t.initialModelFrames == t.initialModelCodec.Fragments()
	// A pipeline full of large entries would delay raft's heartbeats to the other nodes.
	return t.proposer.awaitPipeline(ctx, func() bool { return t.proposer.batchesInFlight.Load() < maxInitialModelBatches })
}

// maxInitialModelBatches limits the frames of the initial model that are proposed but not applied.
// It equals the frames that raft sends and syncs at once.
const maxInitialModelBatches = 8

// proposeProblem validates and proposes a worker's problem description. An invalid description
// stops the node: all workers share the config, so retrying elsewhere would not help.
func (t *taskScheduler[T]) proposeProblem(ctx context.Context, from *workerSession, r *protocol.Result, reply *protocol.Reply) error {
	p := r.Problem
	err := p.Check()
	if err == nil {
		err = t.cfg.Run.Fits(p)
	}
	if err == nil {
		err = t.cfg.checkModelSize(p.Dim)
	}
	if err == nil {
		t.initialModelCodec, err = compress.NewWhole[T](p.Dim)
	}
	if err != nil {
		t.stopNode(err)
		return err
	}
	t.log.Info("received the problem description", zap.String("from", from.name), zap.Int("parameters", p.Dim))
	if r.Resume {
		if err := t.resumeInitialModel(ctx, p, reply); err != nil || reply.Received > 0 {
			return err
		}
	}
	t.initialModelFrames = 0
	if err := t.proposeNoisePlan(ctx, p.Dim); err != nil {
		return err
	}
	return t.loop.proposeOrEndTerm(ctx, (*replica.Problem)(p))
}

// proposeNoisePlan proposes the plan for a model with dim parameters, if the run has noise. A model
// for which there is no plan stops the node.
func (t *taskScheduler[T]) proposeNoisePlan(ctx context.Context, dim int) error {
	target, isPrivate := t.cfg.Run.NoiseTarget(dim)
	if !isPrivate {
		return nil
	}
	plan, err := privacy.PlanNoise(target)
	if err != nil {
		t.stopNode(err)
		return err
	}
	return t.loop.proposeOrEndTerm(ctx, replica.NoisePlan(plan))
}
