package worker

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/client"
	"weir/config/advice"
	"weir/internal/finding"
	"weir/ledger"
	"weir/protocol"
)

// applyClientNotification applies the leader's notification to a client. A note from a Sync is
// complete.
func (w *worker[T]) applyClientNotification(c *hostedClient[T], n protocol.Note, sync bool) error {
	switch {
	case !c.syncedWithLeader:
		w.reconcileSavedState(c, n)
	case sync && n.Seq < c.seqAtHeartbeat:
		return errRolledBack
	}
	if n.Seq > c.Seq { // the round is now assigned, so the leader will acknowledge its frames
		if n.Seq <= c.deliveredSeq {
			c.ackedAt = time.Now()
		}
		if resendAt := time.Now().Add(w.sender.resendTimeout(c)); c.outgoingUpdate != nil &&
			c.outgoingUpdate.Seq == n.Seq && c.resendAt.After(resendAt) {
			c.resendAt = resendAt
		}
	}
	if w.pool.group != nil {
		w.learnGroupRound(c, n, sync)
	}
	if sync {
		c.syncedWithLeader = true
		c.Sync(n)
	} else {
		c.Learn(n)
	}
	return nil
}

// reconcileSavedState compares a client's saved state with the ledger at the first contact.
func (w *worker[T]) reconcileSavedState(c *hostedClient[T], n protocol.Note) {
	evidence := finding.Evidence{"state": "other"}
	if c.Memory == nil {
		evidence["state"] = "none"
	}
	// There is no feedback to lose if the ledger has the checksum of a group's update, or an update that was never saved.
	mayLackUpdate := w.pool.group != nil || w.pool.isRepeatable(&c.Client) || w.pool.defersVectors && c.Memory != nil
	if c.Recognise(n) && !mayLackUpdate {
		if len(c.State) == 0 {
			evidence["lost"] = "client.state"
		}
		f := finding.New(finding.LostClientState, evidence).Of(c.id)
		w.watch.findings.Receive(f)
		w.Log.Warn(f.String(), zap.Uint32("client", c.id), zap.Uint32("epoch", c.Memory.Epoch()))
	}
}

// applyOutcomes applies the final outcomes of a client's updates, and cancels obsolete rounds.
func (w *worker[T]) applyOutcomes(c *hostedClient[T]) error {
	if err := w.advanceOffer(c); err != nil {
		return err
	}
	if r := c.round; r != nil && !r.inPool && c.Abandon() {
		if r.base != nil {
			w.models.release(r.base)
		}
		c.round = nil
	}
	if c.Cancelled() && c.round.inPool && !c.isEncodingUpdate {
		c.round.cancel() // handleJobResult then discards the round
	}
	for !c.isEncodingUpdate {
		s, err := c.Settle()
		if err != nil {
			c.feedbackMemoryInvalid = true
			return fmt.Errorf("client %d: %w", c.id, err)
		}
		if s == nil {
			return nil
		}
		w.logOutcome(c, s)
		w.pool.recycleFrameBuffer(s.Update.Frames) // scheduleSend drops the update before another frame is sent
		c.returnedUpdates += s.Returned
		c.hasUnsavedState = true
		if s.Outcome.Cancelled() { // an emulated machine and its link stop at once
			c.emulatedTrainingEnd, c.uplinkFreeAt = time.Time{}, time.Time{}
			w.models.unreportedDownloadBytes += s.Update.Report.Downloaded
		}
		if w.shouldCrash(afterOutcome, c.id) {
			return errSimulatedCrash
		}
	}
	return nil
}

func (w *worker[T]) logOutcome(c *hostedClient[T], s *client.Settled) {
	log := w.Log.With(zap.Uint32("client", c.id), zap.Uint64("round", s.Update.Seq), zap.Uint64("base", s.Update.Base))
	switch o := s.Outcome; {
	case o.Verdict == ledger.Admitted:
		log.Debug("committed", zap.Uint64("version", o.Version))
	case o.Verdict == ledger.Late:
		log.Debug("late", zap.Stringer("reason", o.Reason))
	case s.Update.Report.Failure != "": // the failure was logged when it happened
		log.Debug("refused: the round failed")
	case s.Update.Report.Void > 0:
		w.trainerLog.Warn(fmt.Sprintf("client %d failed in round %d", c.id, s.Update.Seq), zap.Error(w.nonFiniteError()))
	case o.Cancelled():
		log.Debug("cancelled")
	case w.pool.group != nil && o.Reason == ledger.None:
		log.Info("the group's round is void; discarding the masked update")
	default:
		log.Warn("refused", zap.Stringer("reason", o.Reason), zap.Bool("void", o.Reason == ledger.None))
	}
}

// nonFiniteError returns the error for a round whose loss or update is NaN or infinite.
func (w *worker[T]) nonFiniteError() error {
	return errors.New("its loss or its update was not a number: check its data" + advice.After(", or ", advice.NameStepSizes(w.Run)))
}

// excludeClient excludes a client after too many failed rounds; the others continue. The leader
// stops a run that has no clients left. A worker without clients stays, since it may still
// evaluate.
func (w *worker[T]) excludeClient(c *hostedClient[T]) {
	err := w.nonFiniteError()
	if c.lastFailure != nil {
		err = c.lastFailure
	}
	w.trainerLog.Error(fmt.Sprintf("client %d has failed in %d rounds in a row, and is excluded until this worker restarts", c.id,
		client.MostFailed), zap.Error(err))
	w.clients = slices.DeleteFunc(slices.Clone(w.clients), func(o *hostedClient[T]) bool { return o == c })
	delete(w.clientsByID, c.id)
	w.excludedClients = append(w.excludedClients, c.id)
	w.heartbeats.expedite() // so that the leader does not wait for the client
}
