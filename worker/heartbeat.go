package worker

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/client"
	"weir/internal/build"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/protocol"
	"weir/transport"
)

// Retry delays and heartbeat timeouts.
const (
	minRetryDelay        = 100 * time.Millisecond
	maxRetryDelay        = time.Second
	nodeBehindRetryDelay = 10 * time.Millisecond // a node that lacks a version usually gets it soon

	minHeartbeatTimeout = 2 * time.Second  // grows with the round-trip time
	maxHeartbeatTimeout = 6 * time.Second  // must be shorter than a lease
	stallWarningDelay   = 20 * time.Second // how long the worker waits for a leader or a model before it warns
	failoverTimeout     = 3 * time.Second  // without success for this long, another server is tried; grows with the round-trip time
	leaveTimeout        = time.Second

	maxHeartbeatsPerInterval = 10 // limits the heartbeats per interval of a worker whose clients need several
)

// backoff is exponential backoff with jitter, from minRetryDelay to maxRetryDelay.
type backoff struct {
	delay  time.Duration
	random *rand.Rand
}

func (b *backoff) reset() { b.delay = 0 }

func (b *backoff) next() time.Duration {
	b.delay = min(max(minRetryDelay, 2*b.delay), maxRetryDelay)
	return b.delay/2 + time.Duration(b.random.Float64()*float64(b.delay))
}

// heartbeatExchange is one worker heartbeat (protocol.Hello) and the leader's response.
type heartbeatExchange struct {
	sentAt       time.Time
	nextClientID uint32 // Hello.Until
	answeredAt   time.Time
	answer       protocol.Sync
	err          error
}

// sendHeartbeat sends a heartbeat in the background, unless one is still in flight.
func (w *worker[T]) sendHeartbeat() {
	if w.cancelHeartbeat != nil {
		return
	}
	now := time.Now()
	w.nextHeartbeatAt = now.Add(protocol.HelloEvery / time.Duration(min(w.heartbeatsToCoverClients(), maxHeartbeatsPerInterval)))
	// The leader's first heartbeat identifies the run, and says whether heartbeats may be split.
	if w.leader.subjects == (transport.Subjects{}) || len(w.clients) > protocol.MaxClients && w.leader.heartbeat.Node == "" {
		w.wakeups.wakeLoopAt(w.nextHeartbeatAt)
		w.recordMissedHeartbeat(transport.ErrNoResponders)
		return
	}
	next := w.buildHeartbeat(false)
	g := &heartbeatExchange{sentAt: now, nextClientID: next.Until}
	hello, subject := protocol.Encode(next), w.leader.subjects.Hello()
	ctx, cancel := context.WithTimeout(w.ctx, min(minHeartbeatTimeout+4*w.heartbeatRTT, maxHeartbeatTimeout))
	w.cancelHeartbeat = cancel
	w.goroutines.Go(func() {
		defer cancel()
		answer, err := w.Conn.Request(ctx, subject, hello)
		g.answeredAt = time.Now()
		if err == nil {
			err = protocol.Decode(answer, &g.answer)
		}
		g.err = err
		w.heartbeatResults <- g // never blocks: the buffer holds the only heartbeat in flight
	})
}

// heartbeatsToCoverClients returns the number of heartbeats needed to list all clients. A leader of
// the first release needs them in a single heartbeat, as far as they fit.
func (w *worker[T]) heartbeatsToCoverClients() int {
	if !w.leader.heartbeat.Parts {
		return 1
	}
	return 1 + (len(w.clients)-1)/protocol.MaxClients
}

// expediteHeartbeat reports all clients to the leader as soon as no heartbeat is in flight.
func (w *worker[T]) expediteHeartbeat() {
	w.urgentHeartbeatsLeft = w.heartbeatsToCoverClients()
	if w.cancelHeartbeat != nil {
		w.urgentHeartbeatsLeft++
	}
	w.nextHeartbeatAt = time.Now()
	w.wakeups.wakeLoopAt(w.nextHeartbeatAt)
}

// backOffHeartbeat delays the next heartbeat, unless expediteHeartbeat has asked for it.
func (w *worker[T]) backOffHeartbeat() {
	if now := time.Now(); w.nextHeartbeatAt.After(now) {
		w.nextHeartbeatAt = now.Add(w.heartbeatBackoff.next())
	}
}

// buildHeartbeat returns the worker's next heartbeat, and notes each listed client's current round.
func (w *worker[T]) buildHeartbeat(leaving bool) protocol.Hello {
	if w.heartbeatsToCoverClients() == 1 {
		w.nextHeartbeatClientID = 0
	}
	hello := protocol.Hello{
		Newest: w.leader.newestKnownVersion, Worker: w.Name, Process: w.folder.Processes[0], After: w.folder.Processes[1:], Clock: w.clockSample,
		Leaving: leaving, Problem: w.identity.problemDigest, OwnSizes: w.identity.reportsOwnDatasetSizes,
		From: w.nextHeartbeatClientID, Step: w.fastestStepNanos(),
		Rules: ledger.NewestRules, LacksFinalModel: w.lacksFinalModel(), Group: w.describeGroupMember(),
	}
	if w.joinedAt.IsZero() {
		hello.Config, hello.Build = w.identity.configDigest, build.Version()
	} else {
		hello.Joined = int64(time.Now().Sub(w.joinedAt))
	}
	first, _ := slices.BinarySearchFunc(w.clients, w.nextHeartbeatClientID, func(c *hostedClient[T], id uint32) int {
		return cmp.Compare(c.id, id)
	})
	for _, c := range w.clients[first:] {
		if c.isExhausted && c.hasLeft && !leaving {
			hello.Exhausted = append(hello.Exhausted, c.id)
		}
		if c.hasLeft && !leaving {
			continue
		}
		if w.leader.heartbeat.Parts && len(hello.Clients) == protocol.MaxClients {
			hello.Until = c.id
			break
		}
		c.seqAtHeartbeat = c.Seq
		hello.Clients = append(hello.Clients, protocol.Member{
			Client: c.id, Samples: uint64(w.identity.description.Samples[c.id]),
			Cycle: w.emulator.expectedCycleNanosByClient[c.id], Held: c.lastRoundWithBaseModel,
		})
	}
	return hello
}

// fastestStepNanos returns the step time of the fastest client here, if local.steps_by_speed is
// set. It returns 0 if the time is unknown.
func (w *worker[T]) fastestStepNanos() (fastest float64) {
	if w.Run.Local.StepsBySpeed == 0 {
		return 0
	}
	for _, c := range w.clients {
		if c.nanosPerEpochOrStep > 0 && (fastest == 0 || c.nanosPerEpochOrStep < fastest) {
			fastest = c.nanosPerEpochOrStep
		}
	}
	return fastest
}

// handleHeartbeatResult handles the leader's response to a heartbeat, or its failure.
func (w *worker[T]) handleHeartbeatResult(g *heartbeatExchange) error {
	w.cancelHeartbeat()
	w.cancelHeartbeat = nil
	w.heartbeatRTT += (time.Now().Sub(g.sentAt) - w.heartbeatRTT) / 4
	defer func() { w.wakeups.wakeLoopAt(w.nextHeartbeatAt) }()
	switch {
	case errors.Is(g.err, transport.ErrClosed):
		return g.err
	case g.err != nil:
		w.backOffHeartbeat()
		w.recordMissedHeartbeat(g.err)
		return nil
	case g.answer.Refused != "" && (w.identity.adoptLegacyDigest(&g.answer) || w.identity.declareOwnDatasetSizes(&g.answer)):
		w.expediteHeartbeat()
		return nil
	case g.answer.Refused != "":
		return wrapRefusal(&RefusedError{w.Name, w.identity.explainRefusal(&g.answer)}, &g.answer)
	case g.answer.Taken != "":
		return w.handleNameCollision(g.answer.Taken)
	case g.answer.Term < w.leader.heartbeat.Term: // a response from a deposed leader
		w.backOffHeartbeat()
		return nil
	}
	if err := w.checkRules(g.answer.Rules); err != nil {
		return err
	}
	w.heartbeatBackoff.reset()
	w.recordLeaderContact()
	w.nameTakenSince = time.Time{}
	w.handleLeaderHeartbeat(g.answer.Beat)
	w.leader.term = g.answer.Term
	if w.joinedAt.IsZero() {
		w.joinedAt = time.Now()
		if err := w.folder.recordRun(w.Dir, g.answer.Run, g.answer.Rules); err != nil {
			return err
		}
		w.Log.Info("joined the run", zap.String("leader", w.leader.heartbeat.Node), zap.Uint64("version", w.leader.heartbeat.Version),
			zap.Int("clients", len(w.clients)))
	}
	if g.answer.Rival != "" {
		w.Log.Warn("a second process tried to join under this worker's name, and was refused",
			zap.String("process", protocol.Place(g.answer.Rival)))
	}
	for _, c := range w.clients {
		c.Debts = !semantics.Has(g.answer.Rules, semantics.RefusalsAreDropped)
		c.Paced = client.IsPaced(g.answer.Rules, w.Run.Aggregate.Policy, c.Pipeline, w.requiresExactBaseVersion)
	}
	w.emulator.runFastestStepNanos = g.answer.Step
	if err := w.identity.description.CompareFrozen(g.answer.Frozen); err != nil {
		w.frozenWarning.Do(func() { w.trainerLog.Warn(err.Error()) })
	}
	w.clockSample = protocol.Exchange{Time: g.answer.Time, Sent: g.sentAt.UnixNano(), Heard: g.answeredAt.UnixNano()}
	for _, n := range g.answer.Clients {
		if err := w.handleClientNote(n, &g.sentAt); err != nil {
			return err
		}
	}
	w.startTask(g.answer.Task)
	w.nextHeartbeatClientID = g.nextClientID
	if w.urgentHeartbeatsLeft = max(w.urgentHeartbeatsLeft-1, 0); w.urgentHeartbeatsLeft > 0 {
		w.nextHeartbeatAt = time.Now()
		return nil
	}
	if missing := g.answer.Waiting; missing != w.missingClientCount {
		w.missingClientCount = missing
		w.Log.Info("waiting for the clients of other workers", zap.Int("missing", missing))
	}
	// The responses carried every client's final outcomes.
	w.finished = g.answer.Stopped != "" && !g.answer.Evaluating && !w.lacksFinalModel()
	return nil
}

// handleNameCollision waits while the leader says that another process holds this worker's name.
// That process may be dead: the leader notices only when its lease expires, and every new leader
// restarts the lease.
func (w *worker[T]) handleNameCollision(holder string) error {
	switch now := time.Now(); {
	case w.nameTakenSince.IsZero():
		w.nameTakenSince = now
		w.Log.Warn("another process holds this worker's name; waiting for its lease to expire", zap.String("why", holder))
	case now.Sub(w.nameTakenSince) > protocol.Lease+2*minHeartbeatTimeout:
		return &RefusedError{w.Name, holder + ", which is still running; stop it, or give this worker its own name and clients"}
	}
	return nil
}

// recordMissedHeartbeat records an unanswered heartbeat, and warns once none has been answered for
// stallWarningDelay. The worker keeps retrying until it is stopped.
func (w *worker[T]) recordMissedHeartbeat(err error) {
	w.Log.Debug("no response to heartbeat", zap.Error(err))
	now := time.Now()
	if w.unansweredSince.IsZero() {
		w.unansweredSince = now
	}
	w.failOverIfStalled(w.Conn, &w.heartbeatFailSince)
	if !w.warnedNoLeader && now.Sub(w.unansweredSince) >= stallWarningDelay {
		w.warnedNoLeader = true
		w.Log.Warn("no leader is responding; retrying. Stop this worker if the run has finished", zap.String("run", w.Subjects.RunName()),
			zap.Duration("since", now.Sub(w.unansweredSince)), zap.Error(err))
	}
}

// recordLeaderContact ends a period of unanswered heartbeats.
func (w *worker[T]) recordLeaderContact() {
	if w.warnedNoLeader {
		w.Log.Info("the leader is responding again")
	}
	w.unansweredSince, w.warnedNoLeader, w.heartbeatFailSince = time.Time{}, false, time.Time{}
}

// failOverIfStalled records a failure, and switches to another server after failoverTimeout.
func (w *worker[T]) failOverIfStalled(c transport.Conn, since *time.Time) {
	switch now := time.Now(); {
	case since.IsZero():
		*since = now
	case now.Sub(*since) >= failoverTimeout+4*w.heartbeatRTT:
		*since = now
		c.SwitchServer()
	}
}

// leaveRun tells the leader that the worker is exiting.
func (w *worker[T]) leaveRun() {
	if w.joinedAt.IsZero() || w.leader.heartbeat.Stopped != "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	_, err := w.Conn.Request(ctx, w.leader.subjects.Hello(), protocol.Encode(w.buildHeartbeat(true)))
	w.Log.Info("left the run", zap.Error(err))
}

// hashName hashes a name into a random seed.
func hashName(name string) (n uint64) {
	for _, b := range []byte(name) {
		n = n*31 + uint64(b)
	}
	return n
}
