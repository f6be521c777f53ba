package coordinator

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"weir/aggregate"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
	"weir/vec"
)

// leader holds a node's state for one term as leader. It receives heartbeats and updates from
// workers (leader_workers.go, leader_updates.go), proposes log entries (leader_proposer.go), and
// notifies workers of the ledger's decisions (leader_notifications.go). This state is not
// replicated: a new leader rebuilds it from the log and the workers' heartbeats.
//
// A single goroutine, the leader loop, timestamps and proposes all entries, so that timestamps in
// the log never decrease.
type leader[T vec.Float] struct {
	n        *node[T]
	term     uint64
	endTerm  context.CancelCauseFunc
	subjects transport.Subjects

	// The components, which have the files leader_*.go.
	sessions    *sessionTable
	exchanges   *exchangeTable
	heartbeats  heartbeatRepeater
	attendance  *attendance
	waits       waitReporter
	standstill  standstillWatch
	findings    findingRelay
	groups      *groupTable[T] // nil without secure aggregation
	observer    *machineObserver[T]
	tasks       *taskScheduler[T]
	evaluator   *evaluator[T]
	rules       *ruleRunner[T]
	selector    *selectionRunner[T]
	updateQueue *updateQueue[T]
	uploads     *uploadScheduler
	proposer    *batchProposer

	// Only the leader loop accesses these fields.
	skippedHeartbeats        int              // heartbeats skipped since the last one was sent
	busyHeartbeatTicks       <-chan time.Time // for serveUntilLogHasRoom
	wasRepeatedHeartbeat     bool             // the newest call only renewed a lease
	fleet                    fleetSummary
	failures                 failureTracker
	clockPause               clockPause
	clientsToNotify          map[uint32]bool // clients whose worker needs a notification
	memoryEpoch              uint32          // feedback epoch of the update memory; see notifyMemoryResetLocked
	mustAnnounceStop         bool            // the run has stopped, and a heartbeat must announce that
	pendingEntries           []replica.Entry // digests and clock offsets waiting to be proposed
	lastTimestamp            int64           // newest timestamp issued, in nanoseconds of run time
	runStartTime             time.Time       // local time at which the run time was 0; zero before the run starts
	lastTickedWindowDeadline int64           // window deadline for which the newest tick was proposed
	isClockPaused            bool            // the run time stands still until the workers have returned
	startProposed            bool            // the Start command has been proposed
	finishProposed           bool            // the Finish entry has been proposed
	isPlanProposed           bool            // the plan for which the state waits is on its way into the log

	// Other goroutines send input to the leader loop through these fields.
	pendingEvents  pendingEvents // guarded by node.mu
	updates        chan *update
	eventLoopCalls chan func()
	wake           chan struct{} // signals a new pending event or a completed batch

	finalDownloads finalDownloads // shared with other goroutines
}

// leaderLoop is what the components that propose entries need of the leader.
type leaderLoop[T vec.Float] interface {
	withLockedState(do func(s *replica.State[T]))
	processEventsLocked() *replica.State[T]
	nextTimestamp() int64
	proposeCommand(ctx context.Context, c ledger.Command) error
	proposeOrEndTerm(ctx context.Context, e replica.Entry) error
	runOnLoop(ctx context.Context, do func())
	sendNotifications(to *workerSession, notes protocol.Notes)
}

// run initialises the term, subscribes to workers' messages, and runs the leader loop until ctx is
// done or an error occurs.
func (l *leader[T]) run(ctx context.Context) error {
	n := l.n
	defer l.close()
	var wg sync.WaitGroup
	defer wg.Wait()
	defer l.endTerm(nil)
	wg.Go(func() { l.proposer.awaitProposals(ctx, l.endTerm, l.wakeLoop) })
	if n.problem != nil {
		wg.Go(func() { l.evaluator.runLoop(ctx) })
	}
	if n.cfg.Run.Combines() {
		wg.Go(func() { l.rules.run(ctx) })
	}
	if n.cfg.Run.Selection.UsesProgram() {
		wg.Go(func() { l.selector.run(ctx) })
	}
	wg.Go(func() { n.quorum.RunLeaderTasks(ctx) })
	wg.Go(func() { l.heartbeats.repeatWhileBusy(ctx) })
	wg.Go(func() { l.observer.pollNodeLoads(ctx, l.runOnLoop) })
	if err := l.commitInheritedPlans(); err != nil {
		return err
	}
	n.mu.Lock()
	n.leader.Store(l)
	s := n.state
	needsGenesis, needsResume := s.Genesis == nil, s.ResumeIsDue(n.startTerm)
	l.startProposed, l.sessions.windowCountAtTermStart = s.Ledger.Started(), s.Ledger.Mark()
	l.failures.Sound = s.Ledger.Version() > 0
	n.mu.Unlock()
	if needsGenesis { // the run needs its id before any worker can join
		genesis := withRandomIdentity(s.Identity())
		genesis.Rules = ledger.Rules(n.quorum.Format() - replica.LogFormat)
		if err := l.proposer.proposeAndWait(genesis); err != nil {
			return err
		}
	}
	if err := l.commitNoiseKey(); err != nil {
		return err
	}
	if needsResume { // resume first, so that no worker is told that the run has stopped
		if err := l.proposer.proposeAndWait(replica.Resume{Config: n.cfg.Run.Shared()}); err != nil {
			return err
		}
	}
	l.observer.hasResumedRun = needsResume
	l.subjects = n.subjects.WithRun(n.runID())
	l.withLockedState(func(s *replica.State[T]) {
		l.restoreExclusionsLocked(s)
		l.findings.logged = slices.Clone(s.Journal.Relayed)
		l.findings.isLogging = !s.Finished
		if s.Ledger.Started() {
			l.attendance.beginTerm(needsResume || len(s.Holders) == 0 || s.Ledger.Stopped() != "")
			l.isClockPaused, l.lastTimestamp = l.attendance.isPaused(), s.Time
		}
		l.sessions.restoreSessionsLocked(s.Holders)
		n.evalQueue.enqueueIfDueLocked(s) // an earlier leader may have left an evaluation unfinished
	})
	in := newUpdateReceiver(ctx, l)
	for _, s := range []struct {
		subject string
		handle  func(transport.Message)
	}{
		{l.subjects.Updates(), in.handleFrame},
		{l.subjects.Hello(), l.heartbeatHandler(ctx)},
		{l.subjects.Result(), l.tasks.resultHandler(ctx)},
		{l.subjects.Control(), l.controlHandler(ctx)},
	} {
		subscription, err := n.rateLimiter.subscribe(s.subject, "", s.handle)
		if err != nil {
			return err
		}
		defer subscription.Close()
	}
	return l.loop(ctx)
}

// commitNoiseKey commits a fresh random key, if the run has noise. The leader must call it before
// it subscribes to updates. See replica/noise.go.
func (l *leader[T]) commitNoiseKey() error {
	if _, isPrivate := l.n.cfg.Run.Privacy.Client(); !isPrivate {
		return nil
	}
	var entry replica.NoiseKey
	rand.Read(entry.Key[:]) //nolint:errcheck // never fails
	return l.proposer.proposeAndWait(entry)
}

// close ends the term after all of its goroutines have exited. Entries applied afterwards are no
// longer reported to this leader.
func (l *leader[T]) close() {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	l.n.leader.Store(nil)
	if l.groups != nil {
		l.groups.releaseBasesLocked(l.n.state)
	}
	l.n.alarms.ResetLeaderState()
	l.n.evalQueue.resetLocked(l.n.state.Model)
}

// loop is the leader's event loop. It handles updates, queued calls and timers, and proposes
// entries, until ctx is done or a proposal fails.
func (l *leader[T]) loop(ctx context.Context) error {
	heartbeat := time.NewTicker(protocol.BeatEvery)
	defer heartbeat.Stop()
	l.sendHeartbeat()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for needsIteration := true; ; {
		if needsIteration {
			next, err := l.runLoopIteration(ctx)
			if err == nil {
				err = l.proposer.flush(ctx)
			}
			if err != nil {
				return err
			}
			l.uploads.reviewGrants(l.sessions.leaseClock.now, len(l.sessions.workers))
			timer.Reset(next)
		}
		needsIteration = true
		var err error
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case u := <-l.updates:
			err = l.updateQueue.handleUpdate(ctx, u)
			for len(l.updates) > 0 && err == nil { // drain the queue, so that these updates share a batch
				err = l.updateQueue.handleUpdate(ctx, <-l.updates)
			}
		case call := <-l.eventLoopCalls:
			needsIteration = l.runCalls(call)
		case due := <-heartbeat.C:
			l.sessions.leaseClock.throttle.recordTick(due, len(l.sessions.workers))
			l.sendHeartbeatIfDue()
			err = l.followBlockages(ctx)
			l.sampleOwnClock()
			err = errors.Join(err, l.expireLeases(ctx))
			l.checkOverdueRounds()
			l.publishProgress()
		case <-l.wake:
		case <-timer.C:
		}
		if err != nil {
			return err
		}
	}
}

// runCalls runs a call, and the calls queued behind it for as long as all are repeated heartbeats. It
// reports whether one was not, and so may have given the loop something to do.
func (l *leader[T]) runCalls(call func()) (needsIteration bool) {
	for queued := len(l.eventLoopCalls); ; queued-- {
		l.wasRepeatedHeartbeat = false
		call()
		if !l.wasRepeatedHeartbeat || queued == 0 {
			return !l.wasRepeatedHeartbeat
		}
		call = <-l.eventLoopCalls
	}
}

// nextTimestamp returns the run time for the next command; the result never decreases. A new leader
// continues from the time in the log and then follows only its own clock, so replication latency is
// not lost from the run time.
func (l *leader[T]) nextTimestamp() int64 {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	s := l.processEventsLocked()
	switch ledger := s.Ledger; {
	case !ledger.Started() || ledger.Stopped() != "":
		l.lastTimestamp = max(l.lastTimestamp, s.Time) // run time is frozen before the start and after the stop
	case l.n.cfg.hasFixedDurations():
		l.lastTimestamp = max(l.lastTimestamp, s.Time) // only the configured durations advance run time; a restart does not
	case l.isClockPaused || l.clockPause.isActive:
		l.runStartTime, l.n.stateUpdatedAt = time.Time{}, time.Now().Add(-time.Duration(max(0, l.lastTimestamp-s.Time)))
		l.n.publishStatusLocked()
	case l.runStartTime.IsZero():
		l.lastTimestamp = max(l.lastTimestamp, l.n.runTimeLocked())
		l.runStartTime = time.Now().Add(-time.Duration(l.lastTimestamp))
	default:
		l.lastTimestamp = max(l.lastTimestamp, int64(time.Since(l.runStartTime)))
	}
	return l.lastTimestamp
}

// nextTimestampFrom is like nextTimestamp, but advances the time to earliest if necessary.
func (l *leader[T]) nextTimestampFrom(earliest int64) int64 {
	l.lastTimestamp = max(l.nextTimestamp(), earliest)
	return l.lastTimestamp
}

func (l *leader[T]) proposeCommand(ctx context.Context, c ledger.Command) error {
	if c.Kind == ledger.Stop {
		l.tasks.cancelInitialModel()
	}
	return l.updateQueue.flushAndPropose(ctx, replica.Command(c))
}

// proposeOrEndTerm proposes an entry, and ends the term if that fails.
func (l *leader[T]) proposeOrEndTerm(ctx context.Context, e replica.Entry) error {
	err := l.updateQueue.flushAndPropose(ctx, e)
	if err != nil {
		l.endTerm(err)
	}
	return err
}

// runLoopIteration runs one iteration of the leader's work: it notifies workers of decisions and
// proposes all entries that are ready. It returns the delay until the next iteration is due.
func (l *leader[T]) runLoopIteration(ctx context.Context) (time.Duration, error) {
	l.updateFinalDownloads()
	if isAwaited, err := l.proposePlanIfAwaited(ctx); isAwaited || err != nil { // workers learn of a version with their next rounds
		return time.Hour, err
	}
	l.notifyWorkers()
	var waits bool
	l.withLockedState(func(s *replica.State[T]) { waits = s.Waits() })
	if waits { // new entries would only be deferred
		return time.Hour, nil
	}
	if err := l.completePendingJoins(ctx); err != nil {
		return 0, err
	}
	if err := l.followPause(ctx); err != nil || l.isClockPaused {
		return time.Hour, err
	}
	if err := l.tasks.assignTask(ctx); err != nil {
		return 0, err
	}
	if err := l.registerClients(ctx, l.nextTimestamp); err != nil {
		return 0, err
	}
	if err := l.proposeProgress(ctx); err != nil {
		return 0, err
	}
	if err := l.proposePendingEntries(ctx); err != nil {
		return 0, err
	}
	if l.n.cfg.hasFixedDurations() {
		return time.Hour, l.updateQueue.proposeInOrder(ctx)
	}
	if err := l.updateQueue.proposeEarlyUpdates(ctx); err != nil {
		return 0, err
	}
	untilFlush, err := l.updateQueue.preAggregate(ctx)
	if err != nil {
		return 0, err
	}
	untilTick, err := l.proposeTickIfDue(ctx, l.nextTimestamp())
	return min(untilFlush, untilTick), err
}

// proposeTickIfDue proposes a Tick command if the window's deadline has passed. Otherwise it
// returns the time until the deadline.
func (l *leader[T]) proposeTickIfDue(ctx context.Context, now int64) (time.Duration, error) {
	var due int64
	var started bool
	l.withLockedState(func(s *replica.State[T]) { due, started = s.Ledger.Due(), s.Ledger.Started() })
	switch {
	case !started || due == aggregate.Never || due == l.lastTickedWindowDeadline:
		return time.Hour, nil
	case due > now:
		return time.Duration(due - now), nil
	}
	l.lastTickedWindowDeadline = due
	l.updateQueue.recordTick(now)
	return time.Hour, l.updateQueue.flushAndServe(ctx, replica.Command(ledger.Command{Kind: ledger.Tick, Time: now}))
}

// proposePendingEntries proposes the digests and clock offsets collected since the last call.
func (l *leader[T]) proposePendingEntries(ctx context.Context) error {
	entries := l.pendingEntries
	l.pendingEntries = nil
	for _, x := range entries {
		if err := l.proposer.add(ctx, x); err != nil {
			return err
		}
	}
	return nil
}

// wakeLoop wakes the leader loop without blocking.
func (l *leader[T]) wakeLoop() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// runOnLoop queues do to run on the leader loop, unless the term ends first.
func (l *leader[T]) runOnLoop(ctx context.Context, do func()) {
	select {
	case l.eventLoopCalls <- do:
	case <-ctx.Done():
	}
}

// toRunTimeLocked converts the local time t to run time. It returns 0 if run time does not
// currently follow this leader's clock.
func (l *leader[T]) toRunTimeLocked(t time.Time) int64 {
	if l.runStartTime.IsZero() || l.n.cfg.hasFixedDurations() || l.n.state.Ledger.Stopped() != "" {
		return 0
	}
	return max(0, int64(t.Sub(l.runStartTime)))
}

// sampleOwnClock records a sample of this node's wall clock.
func (l *leader[T]) sampleOwnClock() {
	now := time.Now()
	wallNanos := l.n.cfg.wallClock(now).UnixNano()
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	l.processEventsLocked()
	sample := protocol.Exchange{Time: l.toRunTimeLocked(now), Sent: wallNanos, Heard: wallNanos}
	l.observer.addClockSampleLocked(workerProcessKey{name: l.n.cfg.Node}, sample)
}
