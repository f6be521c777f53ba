package worker

import (
	"context"
	"time"

	"go.uber.org/zap"

	"weir/internal/logline"
	"weir/protocol"
	"weir/transport"
)

// How long the worker of a stopped run waits for a silent leader.
const (
	finalOutcomeTimeout    = 5 * time.Second         // if only outcomes are outstanding
	finalEvaluationTimeout = protocol.RestartTimeout // if the run still needs workers, and its nodes may be restarting
)

// subscribe subscribes to the leader's messages.
func (w *worker[T]) subscribe() ([]transport.Subscription, error) {
	var all []transport.Subscription
	listen := func(subject string, decode func(b []byte) (any, error)) error {
		s, err := w.Conn.Subscribe(subject, "", func(m transport.Message) {
			v, err := decode(m.Data)
			if err != nil {
				w.Log.Debug("cannot decode a message from the leader", zap.String("subject", m.Subject), zap.Error(err))
				return
			}
			select {
			case w.inbox <- v:
			case <-w.ctx.Done():
			}
		})
		if err == nil {
			all = append(all, s)
		}
		return err
	}
	err := listen(w.Subjects.Beat(), func(b []byte) (any, error) {
		var beat protocol.Beat
		return beat, protocol.Decode(b, &beat)
	})
	if err == nil {
		err = listen(w.Subjects.Worker(w.Name, w.folder.Processes[0]), func(b []byte) (any, error) {
			var notes protocol.Notes
			return notes, protocol.Decode(b, &notes)
		})
	}
	return all, err
}

// runEventLoop handles events until the run has finished or ctx is done.
func (w *worker[T]) runEventLoop(ctx context.Context) error {
	w.leader.lastContact = time.Now()
	w.sendHeartbeat()
	shutdown := ctx.Done()
	for !w.finished {
		if w.drain.isActive() && (w.drain.advance() || w.drain.isFutile(w.leader.lastContact)) {
			return ctx.Err()
		}
		frame, out := w.sender.nextFrame()
		var err error
		select {
		case <-shutdown:
			if shutdown = nil; !w.drain.start(w.clients) {
				return ctx.Err()
			}
		case m := <-w.inbox:
			err = w.handleMessage(m)
		case g := <-w.heartbeats.results:
			err = w.handleHeartbeatResult(g)
		case d := <-w.downloader.results:
			err = w.handleDownloadResult(d)
		case t := <-w.pool.results:
			err = w.handleJobResult(t)
		case a := <-w.tasks.results:
			err = w.handleTaskResult(a)
		case out <- frame:
			<-w.sender.frameCopied
			err = w.sender.recordFrameSent()
		case <-w.wakeups.timer.C:
			err = w.handleTimer()
		}
		if err != nil {
			return err
		}
	}
	w.Log.Info("the run has stopped", zap.String("by", w.leader.heartbeat.Stopped), zap.Uint64("version", w.leader.heartbeat.Version),
		logline.RunHasStopped.Field())
	return nil
}

// handleTimer handles everything that is due: client wakeups, heartbeats, downloads and deadlines.
func (w *worker[T]) handleTimer() error {
	w.wakeups.timerDeadline = time.Time{}
	now := time.Now()
	w.warnOfSlowDownload(now)
	for c := w.wakeups.takeDueClient(now); c != nil; c = w.wakeups.takeDueClient(now) {
		if err := w.advanceClient(c); err != nil {
			return err
		}
	}
	if w.heartbeats.cancelInFlight == nil && !now.Before(w.heartbeats.nextAt) {
		w.sendHeartbeat()
	}
	if w.heartbeats.cancelInFlight == nil {
		w.wakeups.wakeLoopAt(w.heartbeats.nextAt)
	}
	w.startDownloadIfNeeded()
	if w.leader.heartbeat.Stopped != "" {
		w.finished = w.finished || !now.Before(w.outcomeDeadline)
		w.wakeups.wakeLoopAt(w.outcomeDeadline)
	}
	return nil
}

// handleMessage handles a heartbeat or a notification from the leader.
func (w *worker[T]) handleMessage(m any) error {
	switch m := m.(type) {
	case protocol.Beat:
		if isOwnRun, err := w.leader.bindToRun(m); !isOwnRun {
			return err
		}
		if err := w.checkRelease(&m); err != nil {
			return err
		}
		w.retryAfterOutage()
		w.handleLeaderHeartbeat(m)
	case baseDownload[T]:
		return w.handleBaseDownload(m)
	case protocol.Notes:
		w.leader.recordNewestVersion(m.Newest)
		w.startTask(m.Task)
		for _, g := range m.Grants {
			if c := w.clientsByID[g.Client]; c != nil && c.outgoingUpdate != nil && c.outgoingUpdate.Seq == g.Seq {
				c.grant.recordAnswer(g.Frames)
				w.sender.scheduleSend(c)
			}
		}
		for _, n := range m.Clients {
			if err := w.handleClientNote(n, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// minOutageDuration is the time without any message after which the network counts as having been
// down. A leader sends a heartbeat at least every second.
const minOutageDuration = 3 * time.Second

// retryAfterOutage retries all requests at once if a leader heartbeat has ended an outage. Their
// timeouts have grown meanwhile, to as much as ten seconds, and the whole run may be waiting.
func (w *worker[T]) retryAfterOutage() {
	now := time.Now()
	lastContact := laterTime(w.leader.lastContact, w.downloader.reader.link.lastResponseTime())
	if now.Sub(lastContact) < w.leader.lengthenDuration(minOutageDuration) {
		return
	}
	w.timer.resumeTransfers()
	w.downloader.retryNow()
	w.tasks.replyWait.cancelRequest()
	w.heartbeats.failingSince = time.Time{} // the connected server works, so no failover is needed
	if w.heartbeats.cancelInFlight != nil {
		w.heartbeats.cancelInFlight()
	}
	w.heartbeats.expedite()
	for _, c := range w.clients {
		if c.sentFrames > c.ackedFrames || c.awaitsGrant() {
			c.resendCount, c.resendAt, c.grant.requestAt = 0, now, now
			w.wakeups.wakeClientAt(c, now)
		}
	}
}

// handleLeaderHeartbeat applies a leader's heartbeat, and handles leader failover and the run's
// end.
func (w *worker[T]) handleLeaderHeartbeat(b protocol.Beat) {
	change, isCurrent := w.leader.recordHeartbeat(b)
	if !isCurrent {
		return
	}
	w.downloader.reader.link.picker.silentNodes.Store(b.SilentNodes)
	w.sender.resendAfterSilence(w.clients)
	if change.hasNewBest {
		w.stateStore.saveBestStates()
	}
	if change.hasNewLeader {
		w.Log.Info("following a new leader", zap.String("node", b.Node), zap.Uint64("term", b.Term))
		w.timer.resumeTransfers()
		w.sender.connectToLeader(b.Node)
		w.heartbeats.nameTakenSince = time.Time{}
		w.heartbeats.lists.Reset()
		w.tasks.replyWait.cancelRequest()
		if w.tasks.cancelUpload != nil {
			w.tasks.cancelUpload() // the old leader will not respond
		}
		for _, c := range w.clients {
			c.resetSendState()
			w.wakeups.wakeClientAt(c, time.Now())
		}
	}
	if change.hasStopped || b.Evaluating || b.IsBusy {
		w.outcomeDeadline = time.Now().Add(finalOutcomeTimeout)
		if b.Evaluating {
			w.outcomeDeadline = time.Now().Add(finalEvaluationTimeout)
		}
		w.wakeups.wakeLoopAt(w.outcomeDeadline)
	}
	if change.hasNewLeader && w.heartbeats.cancelInFlight != nil {
		w.heartbeats.cancelInFlight() // the old leader will not respond
	}
	if change.hasNewLeader || change.hasStopped {
		w.heartbeats.expedite()
	}
	w.prefetchVersion(w.leader.heartbeat.Version)
	w.requestFinalModel()
}

// handleClientNote handles the leader's notification about a client. If the note is part of a
// heartbeat response, requestedAt is when that heartbeat was sent; otherwise it is nil.
func (w *worker[T]) handleClientNote(n protocol.Note, requestedAt *time.Time) error {
	c := w.clientsByID[n.Client]
	if c == nil {
		return nil
	}
	if requestedAt == nil && !c.syncedWithLeader { // its saved state has not been compared with the ledger yet
		if n.Awaited { // the assignment has overtaken the first response, which does not have it
			w.heartbeats.expedite()
		}
		return nil
	}
	if err := w.applyClientNotification(c, n, requestedAt != nil); err != nil {
		return err
	}
	var at time.Time
	if requestedAt != nil {
		at = *requestedAt
	}
	w.sender.applyAck(c, n, at)
	w.prefetchVersion(c.Base)
	return w.advanceClient(c)
}

// advanceClient drives a client's state machine as far as possible: outcomes, training, sending.
func (w *worker[T]) advanceClient(c *hostedClient[T]) error {
	if err := w.applyOutcomes(c); err != nil {
		return err
	}
	if w.failures.Aside(c.id) && c.round == nil && len(c.Pending) == 0 {
		w.excludeClient(c)
		return nil
	}
	w.leaveIfExhausted(c)
	w.startRound(c)
	w.sender.scheduleSend(c)
	c.updateBlockedTime(time.Now())
	return nil
}
