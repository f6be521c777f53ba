package worker

import (
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v7"
	"go.uber.org/zap"

	"weir/client"
	"weir/compress"
	"weir/internal/forkjoin"
	"weir/privacy"
	"weir/problem"
	"weir/protocol"
	"weir/trainer"
	"weir/vec"
)

// roundJob is one round in the pool. The pool owns it until it is done, except while it waits for
// its encodeInput.
type roundJob[T vec.Float] struct {
	client      uint32
	seq         uint64
	base        *modelVersion[T]
	ctx         context.Context // done when the round ends or is cancelled
	plan        client.Plan[T]
	encodeInput chan encodeInput[T] // receives one value after training; closed if the result is not wanted

	predict  func(start []T)  // nil for a round that starts from its base
	previous *modelVersion[T] // the earlier version that predict needs, or nil
	delta    []T              // a copy of the round's delta, for later predictions

	masked maskedRound[T] // used only with secure aggregation

	report           problem.Report
	stateBeforeRound *client.Before[T]
	voidReason       error     // why the round is void (client.IsVoid), or nil
	startedAt        time.Time // when a core started the round
	trainingTime     time.Duration
	overlappedTime   time.Duration     // see protocol.Report.Overlapped
	wait             trainer.WaitMeter // the part of trainingTime before a trainer process was free
	update           *client.Update    // nil until the client's state is on disk
	isUpdateUnsaved  bool              // that state lacks the update; see isRepeatable and defersVectors
	err              error
}

// minReportedWait exceeds the time in which an idle core takes a round.
const minReportedWait = time.Millisecond

// addWaits says in a round's report what the round has waited for.
func (t *roundJob[T]) addWaits(r *protocol.Report) {
	queued := time.Duration(r.Queued)
	waited := queued + t.wait.Waited
	if waited < minReportedWait || r.Computed > int64(t.trainingTime) { // the longer round of an emulated machine hides the wait
		return
	}
	r.EvaluationWait = int64(min(waited, t.wait.MeasureEvaluations(t.startedAt.Add(-queued))))
	r.ProcessWait = int64(waited) - r.EvaluationWait
}

// encodeInput is the client's state that the pool needs to encode a round's update.
type encodeInput[T vec.Float] struct {
	state  savedClient[T]
	report protocol.Report // the fields that the event loop knows
}

// trainingPool runs rounds of local training, one per core, and encodes and saves their updates.
type trainingPool[T vec.Float] struct {
	codec         *compress.Codec[T]
	rules         client.Rules
	dir           string
	configYAML    string // the run's config
	keepUndoState bool   // rounds may be cancelled, so keep the client's previous state
	hasScripts    bool   // clients may finish before the run does
	policy        SitePolicy
	privacy       privacy.Config
	payer         *roundPayer
	group         *groupMember // nil without secure aggregation
	tensors       []problem.Tensor
	sizedLater    bool  // clients state their sizes with their reports
	clientSamples []int // each client's number of samples; nil if the problem does not state them
	log           *zap.Logger
	shouldCrash   func(crashPoint, uint32) bool

	hasLargeDenseUpdates bool
	defersVectors        bool // see state_deferred.go
	disk                 diskHealth

	vectors           *vectorPool[T]
	spareFrameBuffers chan []byte // see takeFrameBuffer

	queue   chan *roundJob[T] // has room for one job per client, which is the maximum
	results chan *roundJob[T] // each job arrives twice: after training, and after encoding
}

// runJobs trains and encodes queued rounds until ctx is done.
func (p *trainingPool[T]) runJobs(ctx context.Context, operator problem.Operator[T]) {
	encoder := p.codec.NewEncoder()
	encoder.UseCores(forkjoin.CountBackgroundCores(runtime.GOMAXPROCS(0)), forkjoin.RunAll)
	_, writesWholeDelta := operator.(*trainer.Pool[T])
	var start []T
	for {
		var t *roundJob[T]
		select {
		case <-ctx.Done():
			return
		case t = <-p.queue:
		}
		t.startedAt = time.Now()
		x, delta := t.base.X, p.vectors.get() // the event loop may need the vector as soon as the job is done
		// The vector may have held a model, and an operator need not write the values that it never trains.
		if !writesWholeDelta {
			vec.Clear(delta)
		}
		if t.predict != nil {
			start = slices.Grow(start[:0], len(x))[:len(x)]
			t.predict(start)
			x = start
		}
		t.ctx = trainer.WithWaitMeter(t.ctx, &t.wait)
		t.report, t.err = p.runRound(t, operator, x, delta)
		if t.err != nil && writesWholeDelta { // predictions also read the delta of a failed round
			vec.Clear(delta)
		}
		t.trainingTime = time.Since(t.startedAt)
		if t.err == nil && p.group != nil {
			t.err = p.prepareOffer(t, delta)
		} else if t.err == nil {
			t.err = p.applyEgressRules(t, delta)
		}
		if t.predict != nil {
			t.delta = slices.Clone(delta)
		}
		if failure, _ := client.IsVoid(t.err); failure != nil {
			t.report, t.err, t.voidReason = problem.Report{}, nil, failure
		}
		if t.err == nil && p.shouldCrash(afterTraining, t.client) {
			t.err = errSimulatedCrash
		}
		if t.err != nil {
			p.vectors.put(delta)
			p.results <- t
			continue
		}
		p.results <- t
		select {
		case <-ctx.Done():
			return
		case o, wanted := <-t.encodeInput:
			if wanted {
				t.err = p.encodeAndSave(ctx, encoder, t, o, delta)
			}
			p.vectors.put(delta)
			if wanted {
				p.results <- t
			}
		}
	}
}

// encodeAndSave encodes the update and writes the client's state file.
func (p *trainingPool[T]) encodeAndSave(
	ctx context.Context, encoder *compress.Encoder[T], t *roundJob[T], input encodeInput[T], delta []T,
) error {
	if t.voidReason == nil && p.group == nil { // prepareOffer has validated an update that is masked
		t.voidReason = client.Validate(&t.report, input.state.Memory, delta)
	}
	if p.keepUndoState {
		t.stateBeforeRound = &client.Before[T]{Memory: input.state.Memory.Clone(), State: input.state.State}
	}
	update, err := p.encodeUpdate(encoder, t, input, delta)
	if err != nil {
		return err
	}
	if p.shouldCrash(afterEncoding, t.client) {
		return errSimulatedCrash
	}
	if t.isUpdateUnsaved = p.defersVectors || p.isRepeatable(&input.state.Client) && len(t.report.State) == 0; !t.isUpdateUnsaved {
		input.state.Made(update)
	}
	if t.voidReason == nil {
		input.state.State = t.report.State
	}
	if err := p.saveWithRetry(ctx, t, &input.state); err != nil {
		return err
	}
	if p.shouldCrash(afterSave, t.client) {
		return errSimulatedCrash
	}
	t.update = update
	return nil
}

// isRepeatable reports whether a client's updates stay out of its state file, because they are large and
// its rounds change nothing else. A killed worker then trains the round again. That may give other bytes,
// but the leader never joins the frames of two processes, and the ledger admits one update for a round.
func (p *trainingPool[T]) isRepeatable(c *client.Client[T]) bool {
	return p.hasLargeDenseUpdates && !p.codec.Ordered() && !p.codec.Owes() && c.Memory != nil && c.Memory.Owed() == nil &&
		len(c.State) == 0 && c.Pipeline == 0 && !p.hasScripts && p.group == nil && !p.privacy.Enabled()
}

// encodeUpdate encodes a round's update, which advances the client's feedback memory.
func (p *trainingPool[T]) encodeUpdate(
	encoder *compress.Encoder[T], t *roundJob[T], input encodeInput[T], delta []T,
) (*client.Update, error) {
	if p.group != nil {
		return p.maskUpdate(t, &input.report), nil
	}
	u := &client.Update{Seq: t.seq, Base: t.base.Number, Report: input.report}
	if failure, isVoid := client.IsVoid(t.voidReason); isVoid {
		u.Report.Void = t.seq
		if failure != nil {
			u.Report.Failure = p.policy.describeFailure(failure)
		}
		return u, nil
	}
	frames, measures, err := t.plan.Encode(p.rules, encoder, p.takeFrameBuffer(), input.state.Memory, delta)
	if err != nil {
		return nil, err
	}
	u.Frames, u.Report.Report = frames, t.report
	measures.AddTo(&u.Report)
	t.addWaits(&u.Report)
	return u, nil
}

// saveRound writes what must be on disk before a round's update is sent.
func (p *trainingPool[T]) saveRound(t *roundJob[T], s *savedClient[T]) error {
	if !p.defersVectors {
		return s.save(p.dir, p.configYAML, t.client)
	}
	if err := (roundStart{t.seq, t.plan.Round.State}).save(p.dir, t.client); err != nil {
		return err
	}
	return s.saveWithoutVectors(p.dir, p.configYAML, t.client)
}

// saveWithRetry retries with backoff until it succeeds: a full disk stalls a client, not the run.
func (p *trainingPool[T]) saveWithRetry(ctx context.Context, t *roundJob[T], s *savedClient[T]) error {
	save := func() (struct{}, error) {
		err := p.saveRound(t, s)
		p.disk.recordWrite(err)
		return struct{}{}, err
	}
	report := func(err error, wait time.Duration) {
		p.log.Error("cannot write the client's state file; retrying",
			zap.Uint32("client", t.client), zap.Duration("in", wait), zap.Error(err))
	}
	delays := &backoff.ExponentialBackOff{InitialInterval: 100 * time.Millisecond, Multiplier: 2, MaxInterval: 2 * time.Second}
	_, err := backoff.Retry(ctx, save, backoff.WithBackOff(delays), backoff.WithMaxElapsedTime(0), backoff.WithNotify(report))
	return err
}
