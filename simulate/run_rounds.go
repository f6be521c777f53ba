package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/fleet"
	"weir/ledger"
	"weir/problem"
	"weir/replica"
	"weir/vec"
)

// rounds schedules the clients' rounds: plainRounds, or pipelinedRounds with local.pipeline.
type rounds[T vec.Float] interface {
	// assignRound acts on the ledger's assignment of a round.
	assignRound(a ledger.Assignment)
	handleEvent(e event) error
	// cancelRound cancels a client's round, if it has one that can be cancelled.
	cancelRound(client uint32)
	// resetClient drops what is left of an excluded client's rounds, so that the client can return.
	resetClient(client uint32)
	// dropEmptyRound ends a round for which the client's script had no step left.
	dropEmptyRound(client uint32) (seq uint64)
	// notifyCommitted tells clients which of their updates a version contains.
	notifyCommitted(c *ledger.Commit) error
	// hasRoundAssignedBefore reports whether an update from before a virtual time is still to come.
	hasRoundAssignedBefore(at int64) bool
	// recordUnfinishedTime adds the time spent on rounds that are still in progress when the run ends.
	recordUnfinishedTime()

	// save adds the rounds in progress to a checkpoint.
	save(c *checkpoint[T])
	// retainStates names the trainer states that the saved rounds need.
	retainStates(retain func(client int, state []byte))
	// restore restores the saved rounds, and requeues their unfinished training.
	restore(c *checkpoint[T], from baseVersions[T]) error
}

// roundLedger is what rounds need of the run: it applies commands, and acts on the decisions.
type roundLedger[T vec.Float] interface {
	admit(f *flight[T]) (*ledger.Decision, error)
	recordOutcome(f *flight[T], d *ledger.Decision) error
	executeDecision(d *ledger.Decision) error
	registerClient(client uint32) error
	removeClient(client uint32) error
	removeIfExcluded(client uint32) error
	removeExhaustedClient(client uint32) error
}

// roundParts is what both kinds of round work with.
type roundParts[T vec.Float] struct {
	config     *config.Config
	fleet      *fleet.Fleet
	codec      *compress.Codec[T]
	roundRules client.Rules
	replica    *replica.Run[T]
	timeline   *timeline
	counters   *tally
	clients    *clientStore[T]
	links      *links[T]
	pool       *pool[T]
	ledger     roundLedger[T]
}

// newPlan returns a client's next round, which holds its base.
func (r *roundParts[T]) newPlan(id uint32, seq uint64, base *ledger.Version[T], budget problem.BudgetPosition) client.Plan[T] {
	round := r.roundRules.NewRound(id, seq, base.Number, r.clients.stateOf(id))
	round.Epochs, round.Steps, round.Budget = r.fleet.Epochs(id), cmp.Or(r.replica.Journal.Speeds.CountSteps(id), r.fleet.Steps(id)), budget
	if plan, isPlanned := r.replica.Journal.Plans.Find(id, seq); isPlanned {
		round.Steps, round.Budget, round.Overlap = plan.Steps, plan.Budget, plan.Overlap
	}
	return client.Plan[T]{Round: round, Base: r.replica.Model.Hold(base)}
}

// collectResult waits for a round's training and validates the result. A failed round has no update.
func (r *roundParts[T]) collectResult(f *flight[T]) error {
	r.pool.wait(f)
	switch failure, isVoid := client.IsVoid(f.err); {
	case f.failureReason != "": // an earlier call already found the failure
		return nil
	case failure != nil:
		f.failureReason = failure.What
	case isVoid:
		f.failureReason = nonFiniteFailureMessage
	case errors.Is(f.err, context.Canceled):
		return context.Canceled
	case f.err != nil:
		return fmt.Errorf("client %d, round %d: %w", f.client, f.seq, f.err)
	}
	if f.failureReason != "" {
		f.update.Copy(nil)
		f.report = problem.Report{Unmeasured: true}
		return nil
	}
	if f.report.IsLast {
		r.counters.recordLastRound(f.client, f.seq)
	}
	if f.report.State != nil || r.clients.clientStates != nil {
		return r.clients.storeClientState(f.client, f.report.State)
	}
	return nil
}

// restoreFlight rebuilds a flight from its stored form.
func (r *roundParts[T]) restoreFlight(s savedFlight[T], from baseVersions[T]) (*flight[T], error) {
	base := from.get(s.Base)
	if int(s.Client) >= r.config.Clients.Capacity() || !s.Done && len(base.X) != r.replica.Problem.Dim {
		return nil, fmt.Errorf("reading the checkpoint: the saved round of client %d does not match the client count or model size", s.Client)
	}
	f := &flight[T]{
		Plan:   client.Plan[T]{Round: s.Round, Base: r.replica.Model.Hold(base), Direction: from.directions[s.Base], Density: s.Density},
		client: s.Client, seq: s.Seq, assignTime: s.Assigned, startTime: s.Started,
		finishTime: s.Finished, arrivalTime: s.Arrives, dropoutTime: s.Drops, downloadedBytes: s.Downloaded,
		overlappedTime: s.Overlapped, hasArrived: s.Here, updateRecalled: s.Void, startParams: s.Start,
		report: s.Report, measures: client.Measures{Stats: s.Stats, Cosine: s.Cosine}, failureReason: s.Fault,
	}
	if !s.Done {
		return f, nil
	}
	f.state = done
	if s.Fault != "" { // a failed round has no update
		return f, nil
	}
	var err error
	f.update, err = r.codec.Open(s.Update)
	return f, err
}
