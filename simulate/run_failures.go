package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"weir/client"
	"weir/config/advice"
	"weir/internal/finding"
	"weir/internal/roster"
	"weir/ledger"
	"weir/replica"
)

// nonFiniteFailureMessage is the failure reason of a round whose loss or update is NaN or infinite.
const nonFiniteFailureMessage = "its loss or its update was not a number"

// pendingUpdate returns the flight's update as the client stores it until the outcome is known.
func (f *flight[T]) pendingUpdate(frames []byte) *client.Update {
	u := &client.Update{Seq: f.seq, Frames: frames}
	if f.failureReason != "" {
		u.Report.Void = f.seq
	}
	return u
}

// recordOutcome records how a round ended. It returns an error if no client can make progress.
func (r *run[T]) recordOutcome(f *flight[T], d *ledger.Decision) error {
	if r.trackRefusedUpdates(d) {
		return fmt.Errorf("the last %d updates were refused as too large, and no other is on its way; %s",
			r.refusals.count, advice.NameSizeRemedy(r.config))
	}
	r.recordSize(f.client, d.Reason)
	r.roster.Note(f.client, f.failureReason != "")
	r.checkpoints.recordRound(f.failureReason != "", f.assignTime, r.timeline.now)
	switch {
	case f.failureReason == "":
		return nil
	case r.opt.Warn != nil && f.failureReason != nonFiniteFailureMessage && r.roster.Total == 1:
		r.opt.Warn(fmt.Errorf("client %d failed in round %d: %w", f.client, f.seq, f.err))
	}
	if !r.roster.Hopeless(r.replica.CountClients()) {
		return nil
	}
	return r.roundError(f)
}

// recordSize warns of a client that a cluster would exclude for its oversized updates.
func (r *run[T]) recordSize(id uint32, why ledger.Reason) {
	if r.roster.RecordDecision(id, why, r.replica.CountClients()) == roster.Excluded {
		f := finding.New(finding.WouldBeExcluded, finding.Evidence{"updates": r.roster.Oversized[id].Refused}).Of(id)
		if added, isNew := r.replica.Journal.Relayed.Add(f); isNew {
			r.opt.warn(added)
		}
	}
}

// refusalStreak counts the updates refused as too large since the last admitted update.
type refusalStreak struct {
	count            int
	firstRefusalTime int64 // virtual time of the first refusal
}

// maxRefusalsPerClient is how many consecutive refusals per active client abort a run. One bad update
// can make the next dozen too large, because error feedback adds it to them.
const maxRefusalsPerClient = 100

// trackRefusedUpdates counts a decision, and reports whether the norm bound refuses every update.
// Without this check, a run that stops at a given version would never finish.
func (r *run[T]) trackRefusedUpdates(d *ledger.Decision) bool {
	if d.Verdict == ledger.Admitted {
		r.refusals.count = 0
	}
	if d.Reason != ledger.TooLarge {
		return false
	}
	r.refusals.count++
	if r.refusals.count == 1 {
		r.refusals.firstRefusalTime = r.timeline.now
	}
	return r.refusals.count%(maxRefusalsPerClient*r.config.InFlight()) == 0 &&
		!r.rounds.hasRoundAssignedBefore(r.refusals.firstRefusalTime)
}

// roundError returns the error with which a client's failed round aborts the run.
func (r *run[T]) roundError(f *flight[T]) error {
	if f.failureReason == nonFiniteFailureMessage {
		return r.newDivergedError(r.replica.Ledger.Version(), int(f.client), "")
	}
	return fmt.Errorf("client %d, round %d: %w", f.client, f.seq, f.err)
}

// removeIfExcluded removes a client from the run if the roster has excluded it.
func (r *run[T]) removeIfExcluded(id uint32) error {
	if !r.roster.IsExcluded(id) || !r.replica.Ledger.Standing(id).Present {
		return nil
	}
	r.rounds.cancelRound(id)
	return r.applyAndExecute(ledger.Command{Kind: ledger.Leave, Time: r.timeline.now, Client: id, Why: ledger.LeftExcluded})
}

// readmitClients forgets all failed rounds, as a restarted worker does.
func (r *run[T]) readmitClients() error {
	for _, id := range slices.Sorted(maps.Keys(r.roster.Row)) {
		isExcluded := r.roster.IsExcluded(id)
		delete(r.roster.Row, id)
		if !isExcluded {
			continue
		}
		r.rounds.resetClient(id)
		if err := r.registerClient(id); err != nil {
			return err
		}
	}
	return nil
}

// A client is exhausted if it has used its privacy budget, or if its script has reached its last step.

// isBeyondLastRound reports whether an assigned round never begins, because its client is exhausted.
func (r *run[T]) isBeyondLastRound(a ledger.Assignment) bool {
	if last, isFinished := r.counters.LastRounds[a.Client]; isFinished {
		return a.Seq > last
	}
	s, isSample := r.config.Privacy.Sample()
	return isSample && roster.IsBeyondBudget(a.Seq, s.Rounds)
}

// isExhausted reports whether a client has been assigned a round beyond its last.
func (r *run[T]) isExhausted(id uint32) bool {
	return r.isBeyondLastRound(ledger.Assignment{Client: id, Seq: r.replica.Ledger.Standing(id).Seq})
}

// recordLastRound notes the last round of a client's script.
func (t *tally) recordLastRound(client uint32, seq uint64) {
	if t.LastRounds == nil { // gob does not restore an empty map
		t.LastRounds = map[uint32]uint64{}
	}
	t.LastRounds[client] = seq
}

// dropEmptyRound ends a round for which the client's script had no step left.
func (r *run[T]) dropEmptyRound(id uint32) error {
	seq := r.rounds.dropEmptyRound(id)
	r.counters.recordLastRound(id, seq-1)
	if !r.isExhausted(id) { // an earlier update is still on its way
		return nil
	}
	return r.removeExhaustedClient(id)
}

// removeExhaustedClient lets an exhausted client leave.
func (r *run[T]) removeExhaustedClient(client uint32) error {
	if !r.replica.Ledger.Standing(client).Present {
		return nil
	}
	if err := r.applyAndExecute(roster.NewDeparture(client, r.timeline.now)); err != nil {
		return err
	}
	_, err := r.applyDueCommand()
	return err
}

// decideProgress says whether the run advances, waits or ends. Checkpoints of earlier releases do not
// have the clients' standings, so the simulator reports them.
func (r *run[T]) decideProgress() replica.Progress {
	return r.replica.DecideProgress(replica.Facts{Report: func(id uint32) replica.Standing {
		switch {
		case r.isExhausted(id):
			return replica.Finished
		case r.roster.IsExcluded(id):
			return replica.Excluded
		}
		return ""
	}})
}

// applyDueCommand applies the command that the run needs to go on or to end, and reports whether there was one.
func (r *run[T]) applyDueCommand() (bool, error) {
	c := r.decideProgress().Due
	if why := replica.Failed(c.Why); why != "" {
		return false, errors.New(why)
	}
	c.Time = r.timeline.now
	if c.Kind == 0 {
		return false, nil
	}
	return true, r.applyAndExecute(c)
}

// stalledError returns the error for a run that waits, although no event is left that could end the wait.
func (r *run[T]) stalledError() error {
	w := cmp.Or(r.decideProgress().Wait, &replica.Wait{Code: replica.WaitForAnyClient})
	return fmt.Errorf("clients that failed were set aside, and the run is %s", r.replica.DescribeWait(*w, nil).Reason)
}
