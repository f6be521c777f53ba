package replica

import (
	"weir/ledger"
	"weir/protocol"
)

// Client holds the per-client state that the replica keeps in addition to the ledger's.
type Client struct {
	Assigned  int64               // when the client's newest round was assigned, in nanoseconds
	Arrived   int64               // when the client's newest update reached the ledger, in nanoseconds
	Base      uint64              // the model version from which that round starts
	Fates     [2]protocol.Outcome // outcomes of the client's last two decoded updates, oldest first
	Refusal   protocol.Outcome    // outcome of the client's last update that was not decoded
	Staleness uint64              // staleness of the client's last decoded update
	Loss      float64             // training loss of the client's last update
	Computed  int64               // total compute time, in nanoseconds
	Blocked   int64               // total time blocked on the network, in nanoseconds
}

// recordOutcome stores the outcome of an update, replacing an earlier outcome of the same update.
func (k *Client) recordOutcome(o protocol.Outcome) {
	if !o.Verdict.Decoded() {
		k.Refusal = o
		return
	}
	for i := range k.Fates {
		if k.Fates[i].Seq == o.Seq {
			o.Sum = k.Fates[i].Sum // keep the checksum, which the outcome of a commit lacks
			k.Fates[i] = o
			return
		}
	}
	k.Fates[0], k.Fates[1] = k.Fates[1], o
}

// addReportedTimes adds the durations that a client reports with an update, and returns the amounts
// added. They are capped so that the client's total never exceeds the run's elapsed time.
func (k *Client) addReportedTimes(c *ledger.Command, r *protocol.Report) (computed, blocked int64) {
	left := max(0, c.Time-k.Computed-k.Blocked)
	computed = min(r.Computed, left)
	blocked = min(r.Blocked, left-computed)
	k.Loss, k.Computed, k.Blocked = c.Loss, k.Computed+computed, k.Blocked+blocked
	return computed, blocked
}

// estimateRoundTimes reconstructs the timeline of a round whose update arrives at time now. Clients
// report only durations, so clock skew does not matter. With pipelining, the times are computed
// backwards from the arrival. docs/record.md#times describes the accuracy.
func (k *Client) estimateRoundTimes(now int64, r *protocol.Report, pipeline bool) Times {
	started := max(0, k.Assigned+r.Logged+sumIncidents(r.Phases)+r.Waited-r.Overlapped)
	finished := min(started+r.Computed, now)
	if pipeline {
		finished = now
		started = max(0, finished-r.Computed)
	}
	return Times{Assigned: k.Assigned, Started: min(started, finished), Finished: finished, Arrived: now}
}

// Note returns the notification for a client's worker: the current assignment and recent outcomes.
func (s *State[T]) Note(client uint32) protocol.Note {
	state := s.Ledger.Standing(client)
	if s.isUnplanned(client) { // the plan may take the round back
		state.Seq, state.Awaited = state.Seq-1, false
	}
	n := protocol.Note{
		Client: client, Seq: state.Seq, Base: s.Ledger.Version(), Awaited: state.Awaited, Density: state.Density,
		Epoch: s.Model.Cursor(client).Epoch, Budget: state.Budget, Steps: s.Journal.Speeds.CountSteps(client),
	}
	if plan, isPlanned := s.Journal.Plans.Find(client, state.Seq); isPlanned {
		n.Steps, n.Budget, n.EarlySteps, n.Overlap = plan.Steps, plan.Budget, plan.EarlySteps, plan.Overlap
		if state.Awaited && s.config.Problem.IsAsynchronous() { // a late script must see that its model is newer than its position
			n.Base = plan.Base
		}
	}
	if int(client) < len(s.Clients) {
		k := &s.Clients[client]
		n.Outcomes = make([]protocol.Outcome, 0, 3)
		for _, o := range [...]protocol.Outcome{k.Fates[0], k.Fates[1], k.Refusal} {
			if o.Seq > 0 {
				n.Outcomes = append(n.Outcomes, o)
			}
		}
	}
	return n
}
