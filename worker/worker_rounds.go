package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/client"
	"weir/ledger"
	"weir/privacy/budget"
	"weir/problem"
	"weir/protocol"
)

// startRound starts a client's next round if possible, and queues it once its base is available.
func (w *worker[T]) startRound(c *hostedClient[T]) {
	now := time.Now()
	if c.round == nil {
		if now.Before(c.emulatedTrainingEnd) {
			w.wakeups.wakeClientAt(c, c.emulatedTrainingEnd)
			return
		}
		if w.leader.heartbeat.Stopped != "" || w.failures.Aside(c.id) || c.isExhausted || w.drain.isActive() {
			return
		}
		seq, ok := c.Begin()
		if !ok {
			return
		}
		c.round = &activeRound[T]{startedAt: now, minBaseVersion: c.MinBase(seq)}
	}
	r := c.round
	switch {
	case r.inPool, w.drain.isActive(), r.base == nil && !w.acquireBaseModel(c, r):
		return
	case now.Before(r.baseReadyAt):
		w.wakeups.wakeClientAt(c, r.baseReadyAt)
		return
	case now.Before(c.retrier.nextAttempt):
		w.wakeups.wakeClientAt(c, c.retrier.nextAttempt)
		return
	}
	if w.timer.isOn && !r.queuedAt.IsZero() {
		r.retryTime += now.Sub(r.queuedAt)
	}
	w.restoreRoundStart(c)
	r.inPool, r.queuedAt, c.lastRoundWithBaseModel = true, now, c.Working
	if w.requiresExactBaseVersion {
		w.heartbeats.expedite() // the whole run waits until this client has its base
	}
	t := &roundJob[T]{
		client: c.id, seq: c.Working, base: r.base, encodeInput: make(chan encodeInput[T], 1),
		plan: client.Plan[T]{
			Round: w.pool.rules.NewRound(c.id, c.Working, r.base.Number, c.State), Base: &r.base.Version, Direction: r.base.direction,
		},
	}
	assignment := c.FindAssignment(c.Working)
	t.plan.Round.Budget, t.plan.Round.Overlap = assignment.Budget, assignment.Overlap
	if b := &t.plan.Round.Budget; w.Run.Problem.IsAsynchronous() && r.base.Number > r.minBaseVersion && b.Span > 0 {
		b.Spent, b.Span = b.Spent+1, b.Span-1 // the run has moved on, so the script must not validate this model as a boundary
	}
	t.plan.Round.Epochs, t.plan.Round.Steps = w.emulator.computeWorkload(c, assignment.Steps)
	t.ctx, r.cancel = context.WithCancel(w.ctx)
	if c.Working == c.Seq {
		t.plan.Density = c.Density
	}
	if w.pool.group != nil {
		t.masked.run, t.masked.rules = w.identity.hashRunDefinition(w.pool.group.Bundle), w.Run.Rules()
	}
	if w.models.keepPrevious {
		w.preparePrediction(c, t)
	}
	w.pool.queue <- t
}

// preparePrediction makes a round start from the client's prediction of the global model.
func (w *worker[T]) preparePrediction(c *hostedClient[T], t *roundJob[T]) {
	var before *ledger.Version[T]
	if v := w.models.previous; v != nil && v.Number < t.base.Number {
		t.previous = w.models.retain(v)
		before = &v.Version
	}
	t.predict = c.PredictStart(w.pool.rules, w.Run.Outer.Optimiser, &t.base.Version, before)
}

// recordSpeed records a client's training time per epoch or per step.
func (c *hostedClient[T]) recordSpeed(t *roundJob[T]) {
	took := float64(max(1, t.trainingTime))
	switch {
	case t.plan.Round.Epochs > 0:
		c.nanosPerEpochOrStep = took / t.plan.Round.Epochs
	case t.plan.Round.Steps > 0 && t.report.Steps > 0:
		c.nanosPerEpochOrStep = took / float64(t.report.Steps)
	}
}

// acquireBaseModel takes the newest version as a round's base if it is new enough, and otherwise
// starts a download. With a pipeline that is not paced any version will do, since newer ones
// download in the background.
func (w *worker[T]) acquireBaseModel(c *hostedClient[T], r *activeRound[T]) bool {
	if w.pool.group != nil {
		return w.acquireGroupBase(c, r)
	}
	newest := w.models.newest
	pipelined := w.Run.Local.Pipeline > 0 && !w.requiresExactBaseVersion
	if newest == nil || newest.Number < r.minBaseVersion && (c.Paced || !pipelined) {
		w.awaitVersion(c, r.minBaseVersion)
		return false
	}
	if w.mustRoundWait() {
		return false
	}
	if w.requiresExactBaseVersion && newest.Number > r.minBaseVersion && c.Working == c.Seq {
		w.Log.Warn("the assigned base version is no longer available; this run will differ from its simulation",
			zap.Uint32("client", c.id), zap.Uint64("round", c.Working), zap.Uint64("base", r.minBaseVersion),
			zap.Uint64("instead", newest.Number))
	}
	r.base, r.baseReadyAt = w.models.retain(newest), time.Now()
	r.downloadedBytes, w.models.unreportedDownloadBytes = w.models.unreportedDownloadBytes, 0
	if w.Emulate && !pipelined {
		bytes := w.models.downloadBytesSince(c.lastBaseVersionPlusOne)
		if at := r.startedAt.Add(time.Duration(w.emulator.fleet.Down(c.id, c.Working, bytes))); at.After(r.baseReadyAt) {
			r.baseReadyAt = at
		}
	}
	return true
}

// awaitVersion advances c again once the worker has this version or a newer one.
func (w *worker[T]) awaitVersion(c *hostedClient[T], version uint64) {
	if !c.inModelQueue {
		c.inModelQueue = true
		w.awaitingModel = append(w.awaitingModel, c)
	}
	w.requireVersion(version)
}

// handleJobResult handles a job that the pool has finished training or encoding.
func (w *worker[T]) handleJobResult(t *roundJob[T]) error {
	c := w.clientsByID[t.client]
	if errors.Is(t.err, budget.ErrExhausted) || errors.Is(t.err, problem.ErrClientFinished) {
		return w.dropRoundOfExhaustedClient(c, t)
	}
	if c.Cancelled() && !c.isEncodingUpdate && !errors.Is(t.err, errSimulatedCrash) {
		return w.discardRound(c, t)
	}
	if t.err == nil && !c.isEncodingUpdate {
		if w.retryRound(c, t) {
			return w.advanceClient(c)
		}
		if w.timer.isOn {
			c.round.separateIncidents(t)
		}
		w.emulator.countOverlap(c, t)
		c.recordSpeed(t)
		if t.masked.pending != nil {
			return w.beginOffer(c, t)
		}
		w.requestEncoding(c, t)
		return nil
	}
	if err := w.finishJob(t); err != nil {
		return err
	}
	w.startTask(w.tasks.current) // the task may have waited for its turn
	return w.advanceClient(c)
}

// discardRound ends a cancelled round whose update was not encoded, and discards its result.
func (w *worker[T]) discardRound(c *hostedClient[T], t *roundJob[T]) error {
	w.Log.Debug("cancelled", zap.Uint32("client", c.id), zap.Uint64("round", t.seq), zap.Uint64("base", t.base.Number))
	if t.err == nil {
		close(t.encodeInput)
	}
	c.round.cancel()
	w.models.unreportedDownloadBytes += c.round.downloadedBytes
	c.lastBaseVersionPlusOne = t.base.Number + 1
	w.releaseVersions(t)
	c.round = nil
	c.Abandon()
	w.startTask(w.tasks.current) // the task may have waited for its turn
	return w.advanceClient(c)
}

// releaseVersions releases the model versions that a job has held.
func (w *worker[T]) releaseVersions(t *roundJob[T]) {
	w.models.release(t.base)
	if t.previous != nil {
		w.models.release(t.previous)
	}
}

// requestEncoding hands the client's current feedback memory to the pool, to encode a round.
func (w *worker[T]) requestEncoding(c *hostedClient[T], t *roundJob[T]) {
	w.stateStore.savePeriodicStates(max(w.leader.newestKnownVersion.Version, t.base.Number))
	c.isEncodingUpdate = true
	r := c.round
	r.encodingAt = time.Now()
	report := protocol.Report{
		Waited: int64(w.timer.measureDownload(r.startedAt, r.baseReadyAt)), Computed: int64(t.trainingTime), Blocked: int64(c.blockedTime),
		Downloaded: r.downloadedBytes, Returned: c.returnedUpdates, Overlapped: int64(t.overlappedTime),
	}
	if w.emulatesSpeed() { // an emulated machine has a core for each client
		report.Computed = max(report.Computed, w.emulator.fleet.ComputeReportedSteps(c.id, t.seq, t.plan.Round.Steps, t.report.Samples))
	}
	if !w.Emulate {
		report.Queued = int64(t.startedAt.Sub(r.baseReadyAt) - r.retryTime)
	} else if w.KeepsRealSpeed { // an emulated download may end after the training has begun
		report.Queued = max(0, int64(t.startedAt.Sub(r.baseReadyAt)-r.retryTime))
	}
	c.Follow()
	state := savedClient[T]{c.Client, w.leader.newestKnownVersion}
	state.Pending = slices.Clip(state.Pending) // the pool appends the new update to its own copy
	t.encodeInput <- encodeInput[T]{state, report}
	c.blockedTime, c.returnedUpdates = 0, 0
}

// finishJob applies the result of a completed job to its client.
func (w *worker[T]) finishJob(t *roundJob[T]) error {
	c := w.clientsByID[t.client]
	r, wasEncoding := c.round, c.isEncodingUpdate
	w.releaseVersions(t)
	r.cancel()
	c.round, c.isEncodingUpdate, c.Before = nil, false, t.stateBeforeRound
	if t.err != nil {
		c.feedbackMemoryInvalid = wasEncoding
		if errors.Is(t.err, errSimulatedCrash) {
			return t.err
		}
		return fmt.Errorf("client %d, round %d: %w", c.id, t.seq, t.err)
	}
	failure, isVoid := client.IsVoid(t.voidReason)
	w.failures.Note(c.id, isVoid)
	c.lastFailure = failure
	if failure != nil {
		w.trainerLog.Warn(fmt.Sprintf("client %d failed in round %d", c.id, t.seq), zap.Error(failure))
	}
	if !isVoid && t.predict != nil {
		c.Remember(t.seq, t.delta)
	}
	w.Log.Debug("made", zap.Uint32("client", c.id), zap.Uint64("round", t.seq), zap.Uint64("base", t.base.Number),
		zap.Int("bytes", len(t.update.Frames)))
	c.Made(t.update)
	if !isVoid {
		c.State = t.report.State
		if c.retrier.isRetrying() {
			w.heartbeats.expedite() // the run's clock may stand still
		}
		c.retrier.recordSuccess()
		w.watch.findings.WithdrawPassing()
	}
	if w.findings.hasNews() {
		w.heartbeats.expedite() // the run may be about to end
	}
	if t.report.IsLast {
		w.markFinished(c)
	}
	c.lastBaseVersionPlusOne = t.base.Number + 1
	c.hasUnsavedState = t.isUpdateUnsaved
	if w.Emulate {
		w.emulator.delayUpdate(c, r, t)
	}
	if w.emulatesSpeed() { // an emulated machine is still training meanwhile
		r.encodingAt = laterTime(r.encodingAt, c.emulatedTrainingEnd)
	}
	r.timing.Encode = max(0, int64(time.Since(r.encodingAt)))
	c.phases = roundPhases{seq: t.seq, timing: r.timing}
	return nil
}

// mustRoundWait reports whether a round must wait for its turn; see hasTwoVectors.
func (w *worker[T]) mustRoundWait() bool {
	return w.takesTurns && (w.downloader.holdsVector() || w.tasks.isEvaluatingOtherVersion())
}

// mustEvaluationWait reports whether the evaluation of a version that the worker does not have must
// wait for its turn; see hasTwoVectors.
func (w *worker[T]) mustEvaluationWait() bool {
	if !w.takesTurns {
		return false
	}
	for _, c := range w.clients {
		if c.round != nil && c.round.base != nil {
			return true
		}
	}
	return w.downloader.holdsVector()
}

// resumeWaitingRound starts the round that has waited for its turn, if there is one.
func (w *worker[T]) resumeWaitingRound() error {
	if !w.takesTurns || len(w.clients) == 0 {
		return nil
	}
	return w.advanceClient(w.clients[0])
}
