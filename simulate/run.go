package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"weir/aggregate"
	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/fleet"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/internal/forkjoin"
	"weir/internal/roster"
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
	replica            *replica.Run[T]
	clients            *clientStore[T]
	links              *links[T]
	rounds             rounds[T]
	pool               *pool[T]

	combiner problem.Combiner[T] // nil unless an external program aggregates updates
	selector *selectionCaller
	findings findingRelay

	timeline       timeline
	previousParams []T                    // copy of the newest parameters, used to update modelDirection
	modelDirection selection.Direction[T] // recent direction of the model's movement, for client selection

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
	if err := r.selector.awaitProgram(ctx, r.config, opt.Machine, p); err != nil {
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
	if opt.Resume && opt.Resumed != nil {
		if err := opt.Resumed(r.replica.Ledger.Version()); err != nil {
			return Result{}, err
		}
	}
	if fromScratch {
		r.retainCheckpointStates()
		err = r.startRun()
	} else if opt.ReadmitsClients {
		err = r.readmitClients()
	} else if opt.ExtendsScripts {
		err = r.readmitFinishedScripts()
	}
	if err == nil {
		err = r.runEventLoop(ctx)
	}
	if opt.earlierEnd != nil {
		if err == nil {
			err = r.saveRebuiltEnd()
		}
		return Result{}, err
	}
	switch {
	case err == nil:
		err = r.finishRun()
	case errors.Is(err, context.Canceled):
		r.tryCheckpoint()
	case !errors.As(err, new(*DivergedError)):
		r.checkpoints.checkpointExists = r.ensureResumable()
	}
	result := r.result(err)
	if rest := r.replica.Journal.Flush(); rest != nil && !errors.Is(err, rest) {
		err = errors.Join(err, rest)
	}
	return result, err
}

// finishRun evaluates the final model and stores the run's end. After an error, a corrected program resumes from an earlier checkpoint.
func (r *run[T]) finishRun() error {
	err := r.evaluateFinalModel()
	if why := r.replica.FindUntrainedFailure(); err == nil && why != "" {
		err = errors.New(why)
	}
	if why := replica.Failed(r.replica.Ledger.Stopped()); err == nil && why != "" {
		err = errors.New(why)
	}
	if err == nil {
		r.saveEnd()
	}
	r.ensureResumable()
	return err
}

// close stops the worker pool and the external programs, and deletes the spill files.
func (r *run[T]) close() {
	r.checkpoints.stop()
	r.pool.close()
	r.closeCombiner()
	r.selector.close()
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
		opt.warn(finding.NewNote(warning)) // now, and not only in the summary of a long run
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
	m.Model.UseCores(runtime.GOMAXPROCS(0), forkjoin.RunAll)
	r := &run[T]{config: cfg, opt: opt, problem: p, fleet: m.Fleet, replica: m, startTime: time.Now()}
	r.roster.KeepsOversized, r.selector = true, cmp.Or(opt.selector, new(selectionCaller))
	r.links = newLinks(&r.config, m, &r.timeline, &r.counters)
	if cfg.Selection.Directed() {
		r.previousParams = slices.Clone(m.Model.Newest().X)
	}
	if r.expectedCycleTimes, err = fleet.ExpectedCycles[T](r.fleet, cfg.Compress, d.Dim); err != nil {
		return nil, err
	}
	r.codec, r.clients = m.Model.Codec(), newClientStore(&r.config, opt, m)
	r.counters.Published = []uint64{0}
	if cfg.Privacy.Enabled() {
		p = privateProblem[T]{p}
	}
	roundRules := client.NewRules(rules, cfg.Seed, cfg.Local.StepRule())
	newWorkspace := func() *workspace[T] {
		return &workspace[T]{p.Operator(), r.codec, r.codec.NewEncoder(), roundRules}
	}
	r.pool = newPool(ctx, newWorkspace, r.codec.Dim(), cmp.Or(d.Rounds, runtime.GOMAXPROCS(0)), r.mayDiscardTrainedRounds())
	parts := roundParts[T]{
		config: &r.config, fleet: r.fleet, codec: r.codec, roundRules: roundRules, replica: m, timeline: &r.timeline, counters: &r.counters,
		clients: r.clients, links: r.links, pool: r.pool, ledger: r,
	}
	if cfg.Local.Pipeline > 0 {
		r.rounds = newPipelinedRounds(parts, &r.roster)
	} else {
		r.rounds = newPlainRounds(parts, &r.modelDirection)
	}
	return r, nil
}

// startRun evaluates the initial model, registers all clients and starts the run.
func (r *run[T]) startRun() error {
	if _, err := r.recordVersion(nil); err != nil {
		return err
	}
	for i := range r.config.Clients.Count {
		if err := r.registerClient(uint32(i)); err != nil {
			return err
		}
	}
	for i := range r.config.Clients.CountExpected() {
		r.scheduleExpiry(uint32(i), 0)
	}
	return r.applyAndExecute(ledger.Command{Kind: ledger.Start})
}

func (r *run[T]) registerClient(client uint32) error {
	return r.applyAndExecute(ledger.Command{
		Kind: ledger.Register, Time: r.timeline.now, Client: client,
		Samples: uint64(r.replica.Problem.Samples[client]), Cycle: r.expectedCycleTimes[client],
	})
}

func (r *run[T]) removeClient(client uint32) error {
	return r.applyAndExecute(ledger.Command{Kind: ledger.Leave, Time: r.timeline.now, Client: client})
}

// runEventLoop handles events in virtual time until the ledger stops the run.
func (r *run[T]) runEventLoop(ctx context.Context) error {
	r.checkpoints.schedule(r.config.Checkpoint.Every.Time, 0)
	for steps := 0; r.replica.Ledger.Stopped() == "" && !r.isAtEarlierEnd(); steps++ {
		if steps%64 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if r.checkpoints.due.Load() && !r.checkpoints.isFailing || r.opt.eventsPerCheckpoint > 0 && steps%r.opt.eventsPerCheckpoint == 0 {
			r.tryCheckpoint()
		}
		if hasActed, err := r.followUpDecision(); err != nil {
			return err
		} else if hasActed {
			continue
		}
		r.counters.Events++
		var err error
		if len(r.timeline.events) == 0 {
			if isResolved, err := r.applyDueCommand(); err != nil {
				return err
			} else if isResolved {
				continue
			}
		}
		isStalled := len(r.timeline.events) == 0 && !r.replica.Ledger.CanAdvanceByTime()
		switch due := r.replica.Ledger.Due(); {
		case !isStalled && r.isExpiryNext(due):
			err = r.expireLease()
		case len(r.timeline.events) > 0 && r.timeline.events[0].Time <= due:
			e := r.timeline.events.pop()
			r.timeline.now = e.Time
			if err = r.rounds.handleEvent(e); errors.Is(err, context.Canceled) { // requeue the event for a resumed run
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

// followUpDecision does one thing that is due before the next event, and reports whether there was any:
// a client arrives, or the selection program is called.
func (r *run[T]) followUpDecision() (bool, error) {
	if client, isDue := r.replica.FindDueArrival(); isDue {
		return true, r.registerClient(client)
	}
	if r.replica.Ledger.AwaitsSelection() {
		return true, r.assignSelectedRounds()
	}
	return false, nil
}

// assignSelectedRounds starts the rounds that the selection program chooses. If the program fails, a
// checkpoint lets the run resume with a corrected one.
func (r *run[T]) assignSelectedRounds() error {
	d, err := r.selector.selectClients(r.replica, r.timeline.now)
	if err != nil {
		r.tryCheckpoint()
		return err
	}
	return r.executeDecision(d)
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

// admit submits an update to the state machine and records its arrival in the journal.
func (r *run[T]) admit(f *flight[T]) (*ledger.Decision, error) {
	report := protocol.Report{Report: f.report, Downloaded: f.downloadedBytes, Overlapped: f.overlappedTime}
	f.measures.AddTo(&report)
	id := compress.ID{Client: f.client, Seq: f.seq, Base: f.Base.Number}
	c := client.NewAdmission(r.timeline.now, id, &report, r.config.CountsSteps())
	if f.failureReason != "" && aggregate.WaitsForAll(r.config.Aggregate.Policy) {
		return nil, fmt.Errorf("client %d, round %d: %w", f.client, f.seq, cmp.Or(f.err, errors.New(f.failureReason)))
	}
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
	r.replica.Reported(&c, d, &report)
	at := replica.Times{Assigned: f.assignTime, Started: f.startTime, Finished: f.finishTime, Arrived: f.arrivalTime}
	if r.config.Local.Overlap > 0 && !r.config.PlansRounds() { // the round may have begun before its assignment
		at.Assigned = min(at.Assigned, at.Started)
	}
	err = r.replica.Journal.Arrived(&c, d, &report, at, f.update.Size())
	if why := r.replica.FindSameBatchesFailure(); err == nil && why != "" {
		err = errors.New(why)
	}
	return d, err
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
	if c != nil {
		if err := r.rounds.notifyCommitted(c); err != nil {
			return err
		}
	}
	for _, a := range d.Cancel {
		if !r.isBeyondLastRound(a) {
			r.rounds.cancelRound(a.Client)
		}
	}
	r.replica.PlanRounds(d)
	for _, a := range d.Assign {
		if r.isBeyondLastRound(a) {
			r.timeline.events.push(event{r.timeline.now, eventExhausted, a.Client})
		} else {
			r.rounds.assignRound(a)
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
	if d.Stopped == ending.Diverged {
		if r.replica.Ledger.HasExploded() {
			return r.newDivergedError(c.Version-1, -1, replica.ExplodedUpdates)
		}
		return r.newDivergedError(c.Version-1, -1, "the model is not a number")
	}
	if next.Kind != 0 {
		_, err = r.apply(next, nil)
	}
	return err
}

// mayDiscardTrainedRounds reports whether a round can be undone after the pool has encoded its update.
func (r *run[T]) mayDiscardTrainedRounds() bool {
	return r.config.Staleness.Cutoff > 0 || r.opt.earlierEnd != nil || r.fleet.FollowsReports() && r.config.Clients.Dropout > 0
}
