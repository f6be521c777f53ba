package worker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/internal/build"
	"weir/protocol"
	"weir/transport"
)

// sendHeartbeat sends a heartbeat in the background, unless one is still in flight.
func (w *worker[T]) sendHeartbeat() {
	if w.heartbeats.cancelInFlight != nil {
		return
	}
	now := time.Now()
	w.heartbeats.nextAt = now.Add(w.heartbeats.drawInterval())
	// The leader's first heartbeat identifies the run.
	if w.leader.subjects == (transport.Subjects{}) {
		w.wakeups.wakeLoopAt(w.heartbeats.nextAt)
		w.heartbeats.recordMissed(transport.ErrNoResponders)
		return
	}
	g := &heartbeatExchange{sentAt: now, hello: w.buildHeartbeat(false)}
	hello, subject := protocol.Encode(w.heartbeats.lists.ShortenHello(g.hello)), w.leader.subjects.Hello()
	timeout := min(minHeartbeatTimeout+4*w.heartbeats.roundTripTime, maxHeartbeatTimeout)
	ctx, cancel := context.WithTimeout(w.ctx, w.leader.lengthenDuration(timeout))
	w.heartbeats.cancelInFlight = cancel
	w.goroutines.Go(func() {
		defer cancel()
		answer, err := w.Conn.Request(ctx, subject, hello)
		g.answeredAt = time.Now()
		if err == nil {
			err = protocol.Decode(answer, &g.answer)
		}
		g.err = err
		w.heartbeats.results <- g // never blocks: the buffer holds the only heartbeat in flight
	})
}

// buildHeartbeat returns the worker's next heartbeat, and notes each listed client's current round.
func (w *worker[T]) buildHeartbeat(leaving bool) protocol.Hello {
	if w.heartbeats.countToCoverClients() == 1 {
		w.heartbeats.nextClientID = 0
	}
	hello := protocol.Hello{
		Newest: w.leader.newestKnownVersion, Worker: w.Name, Process: w.folder.Processes[0], After: w.folder.Processes[1:],
		Clock: w.heartbeats.clockSample, Leaving: leaving, Problem: w.identity.problemDigest, OwnSizes: w.identity.reportsOwnDatasetSizes,
		From: w.heartbeats.nextClientID, Step: w.fastestStepNanos(),
		Release: build.Number, LacksFinalModel: w.lacksFinalModel(), Group: w.describeGroupMember(),
		IsNew: !w.heartbeats.hasClientStates, IsDraining: w.drain.isActive(), DiskError: w.pool.disk.readError(),
	}
	if w.joinedAt.IsZero() {
		hello.Config, hello.Build = w.identity.configDigest, build.Version()
	} else {
		hello.Joined = int64(time.Since(w.joinedAt))
	}
	first, _ := slices.BinarySearchFunc(w.clients, w.heartbeats.nextClientID, func(c *hostedClient[T], id uint32) int {
		return cmp.Compare(c.id, id)
	})
	for _, c := range w.clients[first:] {
		if c.isExhausted && c.hasLeft && !leaving {
			hello.Exhausted = append(hello.Exhausted, c.id)
		}
		if c.hasLeft && !leaving {
			continue
		}
		if len(hello.Clients) == protocol.MaxClients {
			hello.Until = c.id
			break
		}
		c.seqAtHeartbeat = c.Seq
		hello.Clients = append(hello.Clients, protocol.Member{
			Client: c.id, Samples: uint64(w.identity.description.Samples[c.id]),
			Cycle: w.emulator.expectedCycleNanosByClient[c.id], Held: c.lastRoundWithBaseModel,
		})
	}
	now := time.Now()
	for _, c := range w.clients {
		c.addDelays(&hello.Delays, now)
	}
	hello.Delays.RetriesAllRounds, hello.Delays.Steps = w.retriesAllRounds(), w.findings.readSteps()
	hello.Findings = w.findings.buildRelay(w.leader.heartbeat.Term)
	hello.Scripts = w.findings.readPhases()
	hello.Delays.TrainingSeconds = w.pool.disk.excludeStall(hello.Delays.TrainingSeconds)
	for _, id := range w.excludedClients {
		if hello.Covers(id) {
			hello.Excluded = append(hello.Excluded, id)
		}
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
	w.heartbeats.cancelInFlight()
	w.heartbeats.cancelInFlight = nil
	w.heartbeats.roundTripTime += (time.Since(g.sentAt) - w.heartbeats.roundTripTime) / 4
	defer func() { w.wakeups.wakeLoopAt(w.heartbeats.nextAt) }()
	switch {
	case errors.Is(g.err, transport.ErrClosed):
		return g.err
	case g.err != nil:
		w.heartbeats.lists.Reset()
		w.heartbeats.backOff()
		if w.leader.lastBusyTime.Before(g.sentAt) { // another server would not answer sooner
			w.heartbeats.recordMissed(g.err)
		}
		return nil
	case !w.heartbeats.lists.RestoreSync(&g.hello, &g.answer):
		w.heartbeats.lists.Reset()
		w.heartbeats.expedite()
		return nil
	case g.answer.Release != build.Number:
		return w.checkRelease(&g.answer.Beat)
	case g.answer.Refused != "" && w.identity.retriesAfter(&g.answer):
		w.heartbeats.expedite()
		return nil
	case g.answer.Refused != "":
		return wrapRefusal(&RefusedError{w.Name, w.identity.explainRefusal(&g.answer)}, &g.answer)
	case g.answer.Taken != "":
		return w.heartbeats.handleNameCollision(g.answer.Taken, g.answer.Term)
	case g.answer.Term < w.leader.heartbeat.Term: // a response from a deposed leader
		w.heartbeats.backOff()
		return nil
	}
	if err := w.checkRules(g.answer.RunRules); err != nil {
		return err
	}
	if why := w.identity.description.DataSample.Difference(g.answer.DataSample); why != "" {
		return &RefusedError{w.Name, why}
	}
	w.heartbeats.backoff.reset()
	w.heartbeats.recordLeaderContact()
	w.heartbeats.nameTakenSince = time.Time{}
	w.handleLeaderHeartbeat(g.answer.Beat)
	w.heartbeats.lists.RecordExchange(&g.hello, &g.answer)
	w.findings.acknowledgeSent(g.hello.Findings, g.answer.Term)
	w.timer.recordReply(g)
	w.leader.term, w.leader.maxUngrantedBytes = g.answer.Term, g.answer.MaxUngrantedBytes
	if w.joinedAt.IsZero() {
		w.joinedAt = time.Now()
		if err := w.folder.recordRun(w.Dir, g.answer.Run, g.answer.RunRules, w.identity.configYAML); err != nil {
			return err
		}
		w.Log.Info("joined the run", zap.String("leader", w.leader.heartbeat.Node), zap.Uint64("version", w.leader.heartbeat.Version),
			zap.Int("clients", len(w.clients)))
	}
	if g.answer.Rival != "" {
		w.Log.Warn("a second process tried to join under this worker's name, and was refused",
			zap.String("process", protocol.Place(g.answer.Rival)))
	}
	w.emulator.runFastestStepNanos = g.answer.Step
	w.heartbeats.clockSample = protocol.Exchange{Time: g.answer.Time, Sent: g.sentAt.UnixNano(), Heard: g.answeredAt.UnixNano()}
	for _, n := range g.answer.Clients {
		w.heartbeats.hasClientStates = true
		if err := w.handleClientNote(n, &g.sentAt); err != nil {
			return err
		}
	}
	w.startTask(g.answer.Task)
	w.heartbeats.nextClientID = g.hello.Until
	w.heartbeats.urgentLeft = max(w.heartbeats.urgentLeft-1, 0)
	if w.heartbeats.urgentLeft > 0 {
		w.heartbeats.nextAt = time.Now()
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

// leaveRun tells the leader that the worker is exiting.
func (w *worker[T]) leaveRun() {
	if w.joinedAt.IsZero() || w.leader.heartbeat.Stopped != "" || w.keepsClientsInRun() {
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
