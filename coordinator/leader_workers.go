package coordinator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/coordinator/alarms"
	"weir/internal/build"
	"weir/internal/phase"
	"weir/problem"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
)

// A worker heartbeat may have a base size plus a fixed size for each client of the run.
const (
	heartbeatBaseBytes      = 8 << 10
	heartbeatBytesPerClient = 128
)

// heartbeatHandler returns the handler for worker heartbeats (protocol.Hello). It validates them
// before they reach the leader loop.
func (l *leader[T]) heartbeatHandler(ctx context.Context) func(transport.Message) {
	n := l.n
	maxBytes := heartbeatBaseBytes + heartbeatBytesPerClient*n.cfg.Run.Clients.Capacity()
	if n.cfg.Run.HasOwnTables() { // a heartbeat may carry the summary of a table
		maxBytes = protocol.MaxMessage
	}
	return func(m transport.Message) {
		h := new(protocol.Hello)
		isDecoded := len(m.Data) <= maxBytes && protocol.Decode(m.Data, h) == nil
		namesProcess := isDecoded && h.Process != "" && transport.Token(h.Process) == h.Process
		if !namesProcess || !n.joinPolicy.isSentBy(m, h.Worker) {
			n.rateLimiter.rejectMessage(m.Sender(), "malformed hello", invalidMessageTokenCost+float64(len(m.Data))/uselessBytesPerToken)
			return
		}
		// With fixed durations or offers, workers send an extra heartbeat every round. An offer is
		// charged later, unless it is new.
		if !n.cfg.hasFixedDurations() && !(n.cfg.Run.Aggregate.Secure && h.HasOffer()) {
			n.rateLimiter.chargeSender(m.Sender(), heartbeatTokenCost)
		}
		if n.hasLostCommits(h.Newest) {
			n.failOnLostCommits(h.Worker, h.Version)
			return
		}
		if !l.exchanges.restoreHello(h) {
			l.replyToHeartbeat(m.Reply, protocol.Sync{NeedsAllClients: true})
			return
		}
		if refusal := n.joinPolicy.findRefusal(h); refusal.Refused != "" {
			if n.joinPolicy.isRefusalFinal(h) { // otherwise the worker's next heartbeat gets the reply
				l.rejectWorker(h, m.Reply, refusal)
			}
			return
		}
		if len(l.eventLoopCalls) >= cap(l.eventLoopCalls)/2 {
			l.sessions.leaseClock.throttle.hasBacklog.Store(true)
		}
		l.runOnLoop(ctx, func() {
			handle := l.handleHeartbeat
			if h.Table != nil {
				handle = l.handleTableSummary
			}
			if err := handle(ctx, h, m.Reply); err != nil {
				l.endTerm(err)
			}
		})
	}
}

func (l *leader[T]) rejectWorker(h *protocol.Hello, reply string, s protocol.Sync) {
	n := l.n
	n.counters.countRejection("worker")
	if own := build.Version(); h.Build != own && h.Build != "" && h.Release == build.Number {
		s.Refused += fmt.Sprintf(" (the worker runs %s and the node %s)", h.Build, own)
	}
	n.log.Warn("worker refused", zap.String("worker", h.Worker), zap.String("process", h.Process), zap.String("why", s.Refused))
	n.mu.Lock()
	s.Beat = n.newHeartbeatLocked(l.term)
	n.mu.Unlock()
	l.replyToHeartbeat(reply, s)
}

func (l *leader[T]) replyToHeartbeat(reply string, s protocol.Sync) {
	if reply != "" {
		l.n.publish(reply, protocol.Encode(s))
	}
}

// handleHeartbeat handles a valid heartbeat on the leader loop. Once the process owns the worker
// name, the reply carries the state of its clients.
func (l *leader[T]) handleHeartbeat(ctx context.Context, h *protocol.Hello, reply string) error {
	n := l.n
	var ownerProcess string
	var s protocol.Sync
	l.withLockedState(func(state *replica.State[T]) {
		ownerProcess = state.Holders[h.Worker]
		s = protocol.Sync{Beat: n.newHeartbeatLocked(l.term)}
	})
	s.MaxUngrantedBytes = findMaxUngrantedBytes(&n.cfg.Run)
	isOwner := ownerProcess == h.Process
	other, what := l.sessions.findConflictingSession(h)
	switch {
	case other != nil:
		if other.lastRejectedProcess != h.Process {
			other.unreportedRejectedProcess, other.lastRejectedProcess = h.Process, h.Process
			n.log.Warn("two processes claim the same worker name or client; refusing the second", zap.String("worker", h.Worker),
				zap.String("first", protocol.Place(other.process)), zap.String("has", what),
				zap.String("second", protocol.Place(h.Process)))
		}
		s.Taken = fmt.Sprintf("%s belongs to process %s", what, protocol.Place(other.process))
		l.replyToHeartbeat(reply, s)
		return nil
	case !isOwner && h.Config == "" && !slices.Contains(h.After, ownerProcess): // a rescue may have lost the entry of the newest process
		l.rejectWorker(h, reply, protocol.Sync{Refused: "another process has taken over this worker's name"})
		return nil
	case !isOwner:
		return l.beginJoin(ctx, h, reply)
	}
	l.replyToHeartbeat(reply, l.exchanges.shortenReply(h, l.renewSession(h, s)))
	if !h.Leaving {
		return nil
	}
	l.sessions.endSession(l.sessions.workers[h.Worker])
	return l.proposer.add(ctx, replica.Holder{Worker: h.Worker})
}

// renewSession renews the worker's lease, records which clients it hosts, and returns s with their
// state added.
func (l *leader[T]) renewSession(h *protocol.Hello, s protocol.Sync) protocol.Sync {
	n := l.n
	n.mu.Lock()
	defer n.mu.Unlock()
	state := l.processEventsLocked()
	s.Newest = n.signedVersionLocked() // the base in the clients' states
	w := l.sessions.workers[h.Worker]
	if w == nil || w.process != h.Process { // the session expired, but no other process has taken the name
		w = &workerSession{name: h.Worker, process: h.Process}
		l.sessions.workers[h.Worker] = w
	}
	l.sessions.stretch.raiseForWorkers(len(l.sessions.workers))
	l.sessions.leaseClock.throttle.recordHeartbeat(len(l.sessions.workers), l.sessions.stretch.lengthenDuration(protocol.HelloEvery))
	joining, wasPaused := len(l.sessions.joiningClients), l.attendance.isPaused()
	returned := w.wasUnresponsive || l.sessions.isUnresponsive(w)
	w.lastHeartbeat, w.wasUnresponsive, w.fastestStepNanos, w.problemDigest = l.sessions.leaseClock.now, false, h.Step, h.Problem
	w.isRestored, w.hasJoined, w.diskError = false, true, problem.Brief(h.DiskError)
	w.delays = h.Delays
	w.recordScripts(h.Scripts)
	w.nanosSinceJoin.Store(h.Joined)
	w.lacksFinalModel, w.passingFindings = h.LacksFinalModel, l.findings.relayWorker(h)
	if state.Problem != nil && (!w.hasDataSample || h.Since == (protocol.ExchangeID{})) { // the last follows a lost reply
		s.DataSample, w.hasDataSample = state.Problem.DataSample, true
	}
	s.Rival, w.unreportedRejectedProcess = w.unreportedRejectedProcess, ""
	if h.Clock.Time == w.lastReplyTime { // otherwise the reply was lost or came from another leader
		l.observer.addClockSampleLocked(workerProcessKey{w.name, w.process}, h.Clock)
	}
	s.Time = l.toRunTimeLocked(time.Now())
	w.lastReplyTime, s.Stamp = s.Time, l.updateQueue.phases.readStamp()
	if h.Config != "" {
		w.joinedAtRunTime = max(s.Time, l.lastTimestamp)
	}
	l.attendance.recordHeartbeat(w, h, state.Ledger.Started())
	l.sessions.dropUnhostedClients(w, h)
	w.clients = slices.DeleteFunc(w.clients, h.Covers)
	for _, m := range h.Clients {
		w.clients = append(w.clients, m.Client)
		l.sessions.clientHosts.set(m.Client, w)
		if !h.Leaving {
			delete(l.sessions.withdrawals, m.Client)
		}
		l.sessions.lastDownloadRoundByClient[m.Client] = m.Held
		switch {
		case l.groups != nil: // registerGroups registers the client's group
			continue
		case h.Leaving:
			delete(l.sessions.joiningClients, m.Client)
		case !state.Ledger.Standing(m.Client).Present && state.MayJoin(m.Client, n.cfg.hasFixedDurations()):
			admitted, forgiven := l.failures.tryReadmit(m.Client, h.Process)
			if admitted {
				l.sessions.joiningClients[m.Client] = m
			}
			if forgiven {
				n.alarms.SetOversizedAlarm(m.Client, "", 0, false)
			}
		case isResized(state.Ledger, m):
			l.sessions.joiningClients[m.Client] = m
		}
		s.Clients = append(s.Clients, state.Note(m.Client))
	}
	l.recordWithdrawalsLocked(state, w, h)
	if l.groups != nil {
		s.Clients = l.groups.renewMemberLocked(state, h)
	}
	isRepeat := w.repeats.recordHeartbeat(*h) && !returned &&
		joining == len(l.sessions.joiningClients) && wasPaused == l.attendance.isPaused()
	l.wasRepeatedHeartbeat = isRepeat
	if !isRepeat {
		l.endPauseIfDueLocked(state)
	}
	if l.attendance.delaysWorker(w) && state.Ledger.Stopped() == "" {
		s.Clients = nil // a new process begins no round without them
	}
	if returned && !h.Leaving {
		for _, client := range w.clients {
			if state.Ledger.Standing(client).Present {
				seen := clientLastSeen{client: client, windowCount: w.windowCountAtHeartbeat}
				l.sessions.returnedClients = append(l.sessions.returnedClients, seen)
			}
		}
	}
	n.rateLimiter.setClientCount(transport.Token(h.Worker), len(w.clients))
	w.windowCountAtHeartbeat = state.Ledger.Mark()
	if now := l.sessions.leaseClock.now; !isRepeat || now != l.fleet.at {
		l.fleet = fleetSummary{at: now, fastestStep: l.sessions.fastestStepTime()}
		if !state.Ledger.Started() {
			l.fleet.missingClients = countMissingClients(l.decideProgressLocked(state))
		}
	}
	s.Task, s.Step = l.tasks.assignedTask(w), l.fleet.fastestStep
	if !state.Ledger.Started() {
		s.Waiting = l.fleet.missingClients
	}
	return s
}

// beginJoin proposes h's process as the owner of the worker name, and defers the reply until the
// entry is applied.
func (l *leader[T]) beginJoin(ctx context.Context, h *protocol.Hello, reply string) error {
	n := l.n
	if w := l.sessions.workers[h.Worker]; w == nil || w.process != h.Process {
		n.log.Info("worker joined", zap.String("worker", h.Worker), zap.String("process", h.Process), zap.Int("clients", len(h.Clients)))
		if own := build.Version(); h.Build != own && h.Build != "" {
			n.log.Warn("worker runs a different weir build", zap.String("worker", h.Worker),
				zap.String("its build", h.Build), zap.String("own build", own))
		}
		session := &workerSession{name: h.Worker, process: h.Process, lastHeartbeat: l.sessions.leaseClock.now}
		l.sessions.replaceSession(w, session, h.Clients)
		l.updateQueue.dropEarlyUpdatesOf(session)
		if err := l.proposer.add(ctx, replica.Holder{Worker: h.Worker, Process: h.Process}); err != nil {
			return err
		}
	}
	l.sessions.pendingJoins = slices.DeleteFunc(l.sessions.pendingJoins, func(e pendingJoin) bool { return e.hello.Worker == h.Worker })
	l.sessions.pendingJoins = append(l.sessions.pendingJoins, pendingJoin{h, reply})
	return nil
}

// completePendingJoins retries the deferred heartbeats, and answers those whose process now owns
// its name.
func (l *leader[T]) completePendingJoins(ctx context.Context) error {
	if len(l.sessions.pendingJoins) == 0 {
		return nil
	}
	waiting := l.sessions.pendingJoins
	l.sessions.pendingJoins = nil
	l.withLockedState(func(s *replica.State[T]) {
		waiting = slices.DeleteFunc(waiting, func(e pendingJoin) bool {
			w := l.sessions.workers[e.hello.Worker]
			awaitsLog := w != nil && w.process == e.hello.Process && s.Holders[w.name] != w.process
			if awaitsLog {
				l.sessions.pendingJoins = append(l.sessions.pendingJoins, e)
			}
			return awaitsLog
		})
	})
	for _, e := range waiting {
		if err := l.handleHeartbeat(ctx, e.hello, e.replySubject); err != nil {
			return err
		}
	}
	return nil
}

// checkOverdueRounds checks the next batch of clients, round-robin, for overdue rounds.
func (l *leader[T]) checkOverdueRounds() {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	s, now := l.processEventsLocked(), l.sessions.leaseClock.now
	runTime, clients := l.toRunTimeLocked(time.Now()), s.Ledger.Clients()
	for range min(maxClientStatusesPerLockHold, clients) {
		l.sessions.lastCheckedClient = (l.sessions.lastCheckedClient + 1) % uint32(clients)
		clientState := s.Ledger.Standing(l.sessions.lastCheckedClient)
		host := l.sessions.clientHosts.get(l.sessions.lastCheckedClient)
		hasArrived := l.updateQueue.hasUpdate(l.sessions.lastCheckedClient, clientState.Seq)
		isAtWorker := clientState.Awaited && !hasArrived && host != nil
		if !isAtWorker || s.Ledger.Stopped() != "" || l.attendance.isPaused() {
			l.n.alarms.ClearHungAlarm(l.sessions.lastCheckedClient)
			continue
		}
		age, last := time.Duration(0), time.Duration(0)
		if runTime > 0 { // otherwise run time does not measure how long clients really take
			age, last = time.Duration(max(0, runTime-clientState.Assigned)), time.Duration(clientState.Cycle)
		}
		l.n.alarms.RecordRoundStart(l.sessions.lastCheckedClient, clientState.Seq, now-age)
		round := l.describeOpenRound(l.sessions.lastCheckedClient, clientState.Seq)
		round.Last, round.Waiting = last, s.Ledger.Gathered()
		round.IsAdvancing = slices.ContainsFunc(l.sessions.readScripts(host), func(script phase.Status) bool {
			return script.Client == round.Client && script.IsAdvancing()
		})
		l.n.alarms.CheckOpenRound(round, now)
	}
}

// describeOpenRound returns what the worker of a hosted client reports of its round. A group's round has
// such a report only if it waits for a single member, or for members that retry after errors.
func (l *leader[T]) describeOpenRound(client uint32, seq uint64) alarms.OpenRound {
	t, awaited := l.sessions, []uint32{client}
	round := alarms.OpenRound{Client: client, Worker: t.clientHosts.get(client).name}
	if l.groups != nil {
		round.Worker, awaited = l.groups.describeAwaitedMembers(client)
	}
	if len(awaited) != 1 {
		if retrying := t.selectRetrying(awaited); len(retrying) > 0 {
			round.Worker, round.Delays.IsRetrying = l.groups.listWorkers(retrying), true
		}
		return round
	}
	if host := t.clientHosts.get(awaited[0]); host != nil {
		round.Works, round.DiskError, round.Delays = t.lastDownloadRoundByClient[awaited[0]] >= seq, host.diskError, t.readDelays(host)
	}
	return round
}

// selectRetrying returns those of the clients whose workers repeat a round that has failed.
func (t *sessionTable) selectRetrying(clients []uint32) (retrying []uint32) {
	for _, client := range clients {
		if host := t.clientHosts.get(client); host != nil && t.readDelays(host).IsRetrying {
			retrying = append(retrying, client)
		}
	}
	return retrying
}
