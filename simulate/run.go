package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"time"

	"weir/aggregate"
	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/fleet"
	"weir/internal/roster"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/record"
	"weir/replica"
	"weir/selection"
	"weir/vec"
)

// run holds the state of one simulation. Only the event loop accesses it.
type run[T vec.Float] struct {
	config             config.Config
	opt                Options
	problem            problem.Problem[T]
	fleet              *fleet.Fleet
	expectedCycleTimes []int64 // expected cycle time per client, assuming uncompressed transfers
	codec              *compress.Codec[T]
	roundRules         client.Rules
	replica            *replica.Run[T]
	clients            *clientStore[T]
	links              *links[T]
	pool               *pool[T]

	combiner problem.Combiner[T] // nil unless an external program aggregates updates

	timeline       timeline
	flights        []*flight[T] // current round per client; nil for an idle client
	freeFlights    []*flight[T]
	previousParams []T                    // copy of the newest parameters, used to update modelDirection
	modelDirection selection.Direction[T] // recent direction of the model's movement, for client selection

	pipelines []*pipeline[T] // per-client pipelines, which replace flights; empty without local.pipeline

	roster   roster.Roster
	refusals refusalStreak

	counters      tally
	startTime     time.Time
	priorWallTime time.Duration // wall time spent before the run was resumed
	checkpoints   checkpointTimer
}

func runProblem[T vec.Float](ctx context.Context, cfg config.Config, opt Options, p problem.Problem[T]) (Result, error) {
	if opt.Resume {
		from, err := openCheckpoint(opt.Checkpoint)
		if err != nil {
			return Result{}, err
		}
		defer from.file.Close() //nolint:errcheck // it was only read
		opt.resumeFrom, cfg = from, cfg.UnderRules(from.rules)
	}
	r, err := newRun(ctx, cfg, opt, p)
	if err != nil {
		return Result{}, err
	}
	defer r.close()
	if err := r.openCombiner(ctx); err != nil {
		return Result{}, err
	}
	if opt.Opened != nil {
		opt.Opened(p.Describe())
	}
	fromScratch := !opt.Resume || opt.resumeFrom.isHeaderOnly()
	if opt.Resume {
		if err := r.restore(fromScratch); err != nil {
			return Result{}, err
		}
	}
	if fromScratch {
		err = r.startRun()
	}
	if err == nil {
		err = r.runEventLoop(ctx)
	}
	switch {
	case err == nil:
		r.ensureResumable()
		err = r.evaluateFinalModel()
	case errors.Is(err, context.Canceled):
		r.tryCheckpoint()
	}
	result := r.result(err)
	if rest := r.replica.Journal.Flush(); rest != nil && !errors.Is(err, rest) {
		err = errors.Join(err, rest)
	}
	return result, err
}

// close stops the worker pool and the aggregation program, and deletes the spill files.
func (r *run[T]) close() {
	r.checkpoints.stop()
	r.pool.close()
	r.closeCombiner()
	r.clients.close()
}

func newRun[T vec.Float](ctx context.Context, cfg config.Config, opt Options, p problem.Problem[T]) (*run[T], error) {
	d := p.Describe()
	if err := cfg.Fits(d); err != nil {
		return nil, err
	}
	cfg.Compress.Means = d.Means()
	start, d, err := record.Initial(&cfg, p)
	if err != nil {
		return nil, err
	}
	for _, warning := range d.Warnings {
		if opt.Warn != nil { // now, and not only in the summary of a long run
			opt.Warn(errors.New(warning))
		}
	}
	rules := cfg.Ledger()
	if !cfg.BoundsSimulation() {
		rules.Aggregate.MaxNorm = aggregate.NormBound{}
	}
	m, err := replica.NewRun(cfg, rules, d, start, opt.Rows)
	if err == nil {
		err = m.SeedNoise()
	}
	if err != nil {
		return nil, err
	}
	r := &run[T]{config: cfg, opt: opt, problem: p, fleet: m.Fleet, replica: m, startTime: time.Now()}
	r.roster.KeepsOversized = true
	r.links = newLinks(&r.config, m, &r.timeline, &r.counters)
	if cfg.Selection.Directed() {
		r.previousParams = slices.Clone(m.Model.Newest().X)
	}
	if r.expectedCycleTimes, err = fleet.ExpectedCycles[T](r.fleet, cfg.Compress, d.Dim); err != nil {
		return nil, err
	}
	r.codec, r.clients = m.Model.Codec(), newClientStore(&r.config, opt, m)
	r.flights = make([]*flight[T], cfg.Clients.Count)
	r.counters.Published = []uint64{0}
	if cfg.Local.Pipeline > 0 {
		for i := range cfg.Clients.Count {
			r.pipelines = append(r.pipelines, &pipeline[T]{Client: r.newClient(uint32(i))})
		}
	}
	if cfg.Privacy.Enabled() {
		p = privateProblem[T]{p}
	}
	r.roundRules = client.NewRules(rules, cfg.Seed)
	newWorkspace := func() *workspace[T] {
		return &workspace[T]{p.Operator(), r.codec.NewEncoder(), r.roundRules, semantics.Has(rules.Rules, semantics.ValidatedSimulations)}
	}
	r.pool = newPool(ctx, newWorkspace, r.codec.Dim(), cmp.Or(d.Rounds, runtime.GOMAXPROCS(0)), r.mayDiscardTrainedRounds())
	return r, nil
}

// startRun evaluates the initial model, registers all clients and starts the run.
func (r *run[T]) startRun() error {
	if _, err := r.recordVersion(nil); err != nil {
		return err
	}
	for i := range r.config.Clients.Count {
		if err := r.applyAndExecute(r.registerCommand(uint32(i))); err != nil {
			return err
		}
	}
	return r.applyAndExecute(ledger.Command{Kind: ledger.Start})
}

func (r *run[T]) registerCommand(client uint32) ledger.Command {
	return ledger.Command{
		Kind: ledger.Register, Time: r.timeline.now, Client: client,
		Samples: uint64(r.replica.Problem.Samples[client]), Cycle: r.expectedCycleTimes[client],
	}
}

// runEventLoop handles events in virtual time until the ledger stops the run.
func (r *run[T]) runEventLoop(ctx context.Context) error {
	r.checkpoints.schedule(r.config.Checkpoint.Every.Time, 0)
	for steps := 0; r.replica.Ledger.Stopped() == ""; steps++ {
		if steps%64 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if r.checkpoints.due.Load() || r.opt.eventsPerCheckpoint > 0 && steps%r.opt.eventsPerCheckpoint == 0 {
			r.tryCheckpoint()
		}
		r.counters.Events++
		var err error
		if len(r.timeline.events) == 0 {
			if isResolved, err := r.resolveExhaustion(); err != nil {
				return err
			} else if isResolved {
				continue
			}
		}
		isStalled := len(r.timeline.events) == 0 && !r.replica.Ledger.CanAdvanceByTime()
		switch due := r.replica.Ledger.Due(); {
		case len(r.timeline.events) > 0 && r.timeline.events[0].Time <= due:
			e := r.timeline.events.pop()
			r.timeline.now = e.Time
			if err = r.handleEvent(e); errors.Is(err, context.Canceled) { // requeue the event for a resumed run
				r.timeline.events.push(e)
				r.counters.Events--
			} else if errors.Is(err, problem.ErrClientFinished) {
				err = r.dropEmptyRound(e.Client)
			}
		case isStalled:
			err = r.stalledError()
		default:
			r.timeline.now = due
			err = r.applyAndExecute(ledger.Command{Kind: ledger.Tick, Time: r.timeline.now})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// apply logs a command and applies it to the replicated state machine.
func (r *run[T]) apply(c ledger.Command, update []byte) (*ledger.Decision, error) {
	if r.opt.Log != nil {
		if err := r.opt.Log(c, update); err != nil {
			return nil, err
		}
	}
	return r.replica.Decide(c, update), nil
}

// applyAdmit is apply for an Admit command. It serialises the update only if Options.Log or a test
// hook needs the bytes.
func (r *run[T]) applyAdmit(c ledger.Command, update *compress.Update) (*ledger.Decision, error) {
	if r.opt.Log == nil && r.opt.tamperUpdate == nil {
		return r.replica.Admit(c, update.Frames), nil
	}
	sent := update.Append(nil)
	if r.opt.tamperUpdate != nil {
		sent = r.opt.tamperUpdate(c.Client, c.Seq, sent)
	}
	return r.apply(c, sent)
}

// applyAndExecute applies a command that carries no update, and executes the resulting decision.
func (r *run[T]) applyAndExecute(c ledger.Command) error {
	d, err := r.apply(c, nil)
	if err != nil {
		return err
	}
	return r.executeDecision(d)
}

func (r *run[T]) handleEvent(e event) error {
	if r.pipelines != nil && r.roster.IsExcluded(e.Client) {
		return nil // the client is excluded, so its pipelined work is discarded
	}
	switch e.Kind {
	case eventDropout:
		f := r.flights[e.Client]
		sent := f.dropoutTime >= f.finishTime // the upload had already started
		if sent {
			if err := r.collectResult(f); err != nil {
				return err
			}
		}
		r.recordAbortedTime(f)
		if sent {
			if err := r.returnUpdate(f, protocol.Outcome{Seq: f.seq, Verdict: ledger.Refused}); err != nil {
				return err
			}
		}
		r.releaseFlight(f)
		random := fleet.Return(r.config.Seed, e.Client, f.seq)
		away := random.ExpFloat64() * float64(r.config.Clients.Away)
		if r.fleet.Expires(e.Client, r.timeline.now, protocol.Lease) == r.timeline.now {
			away = 0 // the client returns as soon as the outage ends
		}
		r.timeline.events.push(event{r.fleet.Through(e.Client, r.timeline.now, r.timeline.now+max(1, int64(away))), eventReconnect, e.Client})
		return r.applyAndExecute(ledger.Command{Kind: ledger.Leave, Time: r.timeline.now, Client: e.Client})
	case eventExhausted:
		return r.removeExhaustedClient(e.Client)
	case eventWorkReported:
		return r.scheduleReportedEnd(r.flights[e.Client])
	case eventReconnect:
		return r.applyAndExecute(r.registerCommand(e.Client))
	case eventModelRequested:
		r.sendModel(r.flights[e.Client])
		return nil
	case eventTransferDone:
		r.finishTransfer()
		return nil
	case eventDownloadDone:
		r.finishDownload(e.Client)
		return nil
	case eventRoundAwaited:
		r.startPipelinedRound(e.Client)
		return r.deliverAwaitedUpdate(e.Client)
	case eventTrainingDone:
		if r.pipelines != nil {
			return r.sendPipelinedUpdate(e.Client)
		}
		f := r.flights[e.Client]
		r.reencodeAfterReset(f)
		if err := r.collectResult(f); err != nil {
			return err
		}
		if r.links.network != nil {
			r.links.startTransfer(fleet.Flow{Client: f.client, IsUpload: true, Bits: 8 * float64(f.update.Size())})
		} else {
			r.scheduleArrival(f, f.update.Size())
		}
		return nil
	default:
		if r.pipelines != nil {
			return r.receivePipelinedUpdate(e.Client)
		}
		if r.fleet.FreeUp() { // training ends at the same moment
			r.reencodeAfterReset(r.flights[e.Client])
		}
		return r.handleArrival(r.flights[e.Client])
	}
}

// scheduleArrival schedules the end of an upload that has the given bytes left, or an earlier dropout.
func (r *run[T]) scheduleArrival(f *flight[T], bytes int) {
	at, kind := r.fleet.Through(f.client, r.timeline.now, r.timeline.now+r.fleet.Up(f.client, f.seq, bytes)), uint8(eventUpdateArrived)
	if f.dropoutTime < at {
		at, kind = max(r.timeline.now, f.dropoutTime), eventDropout
	}
	r.timeline.events.push(event{at, kind, f.client})
}

// collectResult waits for a round's training and validates the result. A failed round has no update.
func (r *run[T]) collectResult(f *flight[T]) error {
	r.pool.wait(f)
	switch failure, isVoid := client.IsVoid(f.err); {
	case f.failureReason != "": // an earlier call already found the failure
		return nil
	case failure != nil:
		f.failureReason = failure.What
	case isVoid, f.err == nil && (math.IsNaN(f.report.Loss) || math.IsInf(f.report.Loss, 0)): // 0.3.0 checked only the loss, and only here
		f.failureReason = nonFiniteFailureMessage
	case errors.Is(f.err, context.Canceled):
		return context.Canceled
	case f.err != nil:
		return fmt.Errorf("client %d, round %d: %w", f.client, f.seq, f.err)
	}
	if f.failureReason != "" {
		f.update.Copy(nil)
		f.report = problem.Report{Unmeasured: true}
		return nil
	}
	if f.report.IsLast {
		r.counters.recordLastRound(f.client, f.seq)
	}
	if f.report.State != nil || r.clients.clientStates != nil {
		return r.clients.storeClientState(f.client, f.report.State)
	}
	return nil
}

// handleArrival submits an arrived update to the ledger and ends its round.
func (r *run[T]) handleArrival(f *flight[T]) error {
	if err := r.collectResult(f); err != nil {
		return err
	}
	f.arrivalTime = r.timeline.now
	r.replica.Journal.Spent(f.finishTime-f.startTime, max(0, f.startTime-f.assignTime+r.timeline.now-f.finishTime))
	if r.config.Local.Overlap > 0 {
		r.replica.Journal.Communicated(r.fleet.Down(f.client, f.seq, f.downloadedBytes) + r.timeline.now - f.finishTime)
	}
	d, err := r.admit(f)
	if err == nil && d.Verdict != ledger.Admitted {
		err = r.returnUpdate(f, protocol.Outcome{Seq: f.seq, Verdict: d.Verdict, Reason: d.Reason})
	}
	if err == nil {
		err = r.recordOutcome(f, d)
	}
	if err != nil {
		return err
	}
	id := f.client
	r.releaseFlight(f)
	if err := r.executeDecision(d); err != nil {
		return err
	}
	return r.removeIfExcluded(id)
}

// admit submits an update to the state machine and records its arrival in the journal.
func (r *run[T]) admit(f *flight[T]) (*ledger.Decision, error) {
	report := protocol.Report{Report: f.report, Downloaded: f.downloadedBytes}
	f.measures.AddTo(&report)
	c := client.NewAdmission(r.timeline.now, compress.ID{Client: f.client, Seq: f.seq, Base: f.Base.Number}, &report)
	if f.failureReason != "" {
		c.Fault, c.Norm = ledger.NotFinite, 0
		if f.failureReason != nonFiniteFailureMessage {
			c.Why = f.failureReason
		}
	}
	d, err := r.applyAdmit(c, &f.update)
	if err != nil {
		return nil, err
	}
	r.replica.Reported(&c, d, &f.report)
	at := replica.Times{Assigned: f.assignTime, Started: f.startTime, Finished: f.finishTime, Arrived: f.arrivalTime}
	if r.config.Local.Overlap > 0 { // the round may have begun before its assignment
		at.Assigned = min(at.Assigned, at.Started)
	}
	return d, r.replica.Journal.Arrived(&c, d, &report, at, f.update.Size())
}

// returnUpdate puts a rejected update back into the error feedback memory of a client without a
// pipeline. The client.Client is temporary, because an idle client has no state but its memory.
func (r *run[T]) returnUpdate(f *flight[T], o protocol.Outcome) error {
	c := client.Client[T]{Codec: r.codec, Memory: f.feedbackMemory}
	c.Made(f.pendingUpdate(f.update.Append(nil)))
	err := r.clients.settleOutcome(f.client, &c, o)
	f.feedbackMemory = c.Memory
	return err
}

// releaseFlight frees a finished round and its base version, and stores the client's memory.
func (r *run[T]) releaseFlight(f *flight[T]) {
	if f.feedbackMemory != nil {
		r.clients.feedbackMemories.Set(f.client, f.feedbackMemory)
	}
	r.replica.Model.Release(f.Base)
	r.pool.releaseBuffer(f)
	r.flights[f.client] = nil
	r.freeFlights = append(r.freeFlights, f)
}

// executeDecision starts the rounds that the ledger assigned, then evaluates and records any new
// version. Rounds start first, so that training overlaps with the evaluation.
func (r *run[T]) executeDecision(d *ledger.Decision) error {
	if r.replica.Ledger.Sealed() {
		var err error
		if d, err = r.combine(); err != nil {
			return err
		}
	}
	if r.links.network != nil {
		r.links.replicateUpdates(d)
	}
	c := d.Commit
	if c != nil {
		n := len(r.counters.Published)
		r.counters.Published = append(r.counters.Published, r.counters.Published[n-1]+uint64(r.replica.Model.Newest().Bytes))
	}
	if c != nil && r.config.Selection.Directed() {
		r.modelDirection = r.modelDirection.Moved(r.previousParams, r.replica.Model.Newest().X)
		copy(r.previousParams, r.replica.Model.Newest().X)
	}
	if c != nil && r.pipelines != nil {
		if err := r.notifyCommitted(c); err != nil {
			return err
		}
	}
	for _, a := range d.Cancel {
		if !r.isBeyondLastRound(a) {
			r.cancelRound(a.Client)
		}
	}
	for _, a := range d.Assign {
		switch {
		case r.isBeyondLastRound(a):
			r.timeline.events.push(event{r.timeline.now, eventExhausted, a.Client})
		case r.pipelines != nil:
			r.awaitRound(a)
		default:
			r.startRound(a)
		}
	}
	if c == nil {
		return nil
	}
	next, err := r.recordVersion(c)
	if err != nil {
		return err
	}
	if why := r.replica.Journal.Diverged(); why != "" {
		return r.newDivergedError(c.Version-1, -1, why)
	}
	if d.Stopped == "diverged" {
		return r.newDivergedError(c.Version-1, -1, "the model is not a number")
	}
	if next.Kind != 0 {
		_, err = r.apply(next, nil)
	}
	return err
}

// cancelRound cancels a client's round and rolls the client's state back to before the round.
func (r *run[T]) cancelRound(client uint32) {
	f := r.flights[client]
	if i := slices.IndexFunc(r.timeline.events, func(e event) bool { return e.Client == client }); i >= 0 { // a client has at most one event
		r.timeline.events.remove(i)
	} else {
		r.links.cancelTransfer(client)
	}
	r.pool.cancelFlight(f)
	if f.rollbackMemory != nil {
		f.feedbackMemory = f.rollbackMemory
	}
	if r.clients.clientStates != nil {
		r.clients.setClientState(client, f.Round.State)
	}
	r.recordAbortedTime(f)
	r.releaseFlight(f)
}

// recordAbortedTime records the compute and waiting time of a round that ends before it arrives.
func (r *run[T]) recordAbortedTime(f *flight[T]) {
	worked := max(0, min(r.timeline.now, f.finishTime)-f.startTime)
	r.replica.Journal.Spent(worked, max(0, r.timeline.now-f.assignTime-worked))
}

// evaluate evaluates a version on all cores. It ignores cancellation of the run, because the state
// is consistent enough for a checkpoint only once the current event has been handled in full.
func (r *run[T]) evaluate(v *ledger.Version[T]) (problem.Metrics, error) {
	if !r.config.Privacy.AllowsEvaluation() {
		return nil, nil
	}
	model := r.replica.Model
	defer model.Release(model.Hold(v))
	if r.config.Evaluate.By != "clients" {
		metrics, counts, err := problem.EvaluateWithCounts(context.Background(), r.problem, v.Number, v.X, r.pool.parallelFor)
		metrics, classification := replica.Classify(r.replica.Ledger.Rules(), v.Number, metrics, counts, nil)
		r.replica.Classified(classification)
		return metrics, err
	}
	clients := make([]problem.Validation, r.config.Clients.Count)
	for i := range clients {
		clients[i] = problem.Validation{Client: i, Version: v.Number, State: r.clients.stateOf(uint32(i))}
	}
	all, err := problem.Validate(context.Background(), r.problem, clients, v.X, r.pool.parallelFor)
	if err != nil {
		return nil, err
	}
	sum := problem.SumOf(all)
	return sum.Mean(), r.replica.Validated(v.Number, all)
}
