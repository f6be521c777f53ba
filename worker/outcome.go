package worker

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/client"
	"weir/config/advice"
	"weir/ledger"
	"weir/protocol"
)

// learn handles the leader's news of a client; those of a Sync are complete.
func (w *worker[T]) learn(c *member[T], n protocol.Note, sync bool) error {
	switch {
	case !c.synced:
		w.recognise(c, n)
	case sync && n.Seq < c.asked:
		return errSetBack
	}
	if n.Seq > c.Seq { // from now on the leader has a reason to answer
		if n.Seq <= c.delivered {
			c.ackedAt = w.now()
		}
		if again := w.now().Add(w.resendAfter(c)); c.sending != nil && c.sending.Seq == n.Seq && c.resend.After(again) {
			c.resend = again
		}
	}
	if sync {
		c.synced = true
		c.Sync(n)
	} else {
		c.Learn(n)
	}
	return nil
}

// recognise compares a client's file with the ledger at the first contact.
func (w *worker[T]) recognise(c *member[T], n protocol.Note) {
	why := "the client's saved state does not match the run"
	if c.Memory == nil {
		why = "the client has no saved state"
	}
	if c.Recognise(n) {
		w.Log.Warn(why+"; starting with an empty feedback memory", zap.Uint32("client", c.id), zap.Uint32("epoch", c.Memory.Epoch()))
	}
}

// settle applies the outcomes of a client's updates.
func (w *worker[T]) settle(c *member[T]) error {
	if r := c.round; r != nil && !r.working && c.Abandon() {
		if r.base != nil {
			w.models.release(r.base)
		}
		c.round = nil
	}
	if c.Cancelled() && c.round.working && !c.encoding {
		c.round.cancel() // and worked drops it
	}
	for !c.encoding {
		s, err := c.Settle()
		if err != nil {
			c.spoiled = true
			return fmt.Errorf("client %d: %w", c.id, err)
		}
		if s == nil {
			return nil
		}
		w.logOutcome(c, s)
		c.returned += s.Returned
		c.unsaved = true
		if s.Outcome.Cancelled() { // an emulated machine and its link stop at once
			c.busy, c.uplink = time.Time{}, time.Time{}
			w.models.unclaimed += s.Update.Report.Downloaded
		}
		if w.dies(settled, c.id) {
			return errDied
		}
	}
	return nil
}

func (w *worker[T]) logOutcome(c *member[T], s *client.Settled) {
	log := w.Log.With(zap.Uint32("client", c.id), zap.Uint64("round", s.Update.Seq), zap.Uint64("base", s.Update.Base))
	switch o := s.Outcome; {
	case o.Verdict == ledger.Admitted:
		log.Debug("committed", zap.Uint64("version", o.Version))
	case o.Verdict == ledger.Late:
		log.Debug("late", zap.Stringer("reason", o.Reason))
	case s.Update.Report.Failure != "": // it was told when it happened
		log.Debug("refused: the round failed")
	case s.Update.Report.Void > 0:
		w.trainer.Warn(fmt.Sprintf("client %d failed in round %d", c.id, s.Update.Seq), zap.Error(w.notANumber()))
	case o.Cancelled():
		log.Debug("cancelled")
	default:
		log.Warn("refused", zap.Stringer("reason", o.Reason), zap.Bool("void", o.Reason == ledger.None))
	}
}

// notANumber is the fault of a round whose loss or update is not finite.
func (w *worker[T]) notANumber() error {
	return errors.New("its loss or its update was not a number: look at its data" + advice.After(", or ", advice.Steady(w.Run)))
}

// setAside excludes a client after too many failed rounds; the others continue. The leader ends a
// run that is left without clients. A worker without any stays: it may still evaluate.
func (w *worker[T]) setAside(c *member[T]) {
	err := w.notANumber()
	if c.fault != nil {
		err = c.fault
	}
	w.trainer.Error(fmt.Sprintf("client %d has failed in %d rounds in a row, and is set aside until this worker is started again", c.id,
		client.MostFailed), zap.Error(err))
	w.clients = slices.DeleteFunc(slices.Clone(w.clients), func(o *member[T]) bool { return o == c })
	delete(w.byID, c.id)
	w.hurry() // so that the leader does not wait for it
}
