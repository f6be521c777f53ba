package ledger

import (
	"cmp"

	"weir/aggregate"
	"weir/problem"
	"weir/staleness"
)

// Rules returns the run's semantics version.
func (l *Ledger) Rules() Rules { return l.config.Rules }

// Version returns the number of the newest model version.
func (l *Ledger) Version() uint64 { return l.version }

// Stopped returns the reason why the run stopped, or "" while it is running.
func (l *Ledger) Stopped() string { return l.stopReason }

// Counts returns the number of updates so far, by verdict.
func (l *Ledger) Counts() Counts { return l.verdictCounts }

// SpentSteps returns the optimiser steps of all committed updates, or 0 in a run without Bounds.Steps. With
// Config.FollowsScript it returns the position of the newest version.
func (l *Ledger) SpentSteps() uint64 {
	if l.budget == nil {
		return 0
	}
	return l.budget.spent
}

// Staleness returns the staleness histogram of the admitted updates.
func (l *Ledger) Staleness() *staleness.Histogram { return &l.stalenessHistogram }

// Participation appends each client's number of committed updates to dst.
func (l *Ledger) Participation(dst []uint64) []uint64 {
	for i := range l.clients {
		dst = append(dst, l.clients[i].committedUpdates)
	}
	return dst
}

// Standing is a client's state as the ledger reports it to other packages.
type Standing struct {
	Seq       uint64  // sequence number of the client's newest round; 0 before the first
	Awaited   bool    // the update of round Seq has not arrived yet
	Assigned  int64   // when round Seq was assigned, in nanoseconds; 0 unless Awaited
	Density   float64 // Choice.Density of round Seq; 0 unless Awaited
	Waiting   bool    // the update of round Seq is in the open window, awaiting the commit
	Present   bool    // the client has registered and has not left
	Admitted  uint64  // sequence number of the client's last decoded update
	Committed uint64  // number of the client's updates that are in the model
	Declared  int64   // cycle time declared at registration, in nanoseconds; 0 if none
	Cycle     int64   // the declared cycle time, or else the last measured cycle time; 0 if unknown

	Budget problem.BudgetPosition // of round Seq
}

// Standing returns a client's state, or the zero value if the client never registered.
func (l *Ledger) Standing(id uint32) Standing {
	if !l.Known(id) {
		return Standing{}
	}
	k := &l.clients[id]
	s := Standing{
		Seq: k.seq, Awaited: k.phase == training || k.phase == straggling,
		Waiting: k.phase == awaitingCommit || k.phase == absentWithUpdate, Present: k.isPresent(),
		Admitted: k.lastDecodedSeq, Committed: k.committedUpdates,
		Declared: k.declaredCycleTime, Cycle: cmp.Or(k.declaredCycleTime, k.measuredCycleTime), Budget: l.budget.findPosition(id),
	}
	if s.Awaited {
		s.Assigned, s.Density = l.inFlightRounds[k.inFlightRoundIndex].assignTime, l.inFlightRounds[k.inFlightRoundIndex].Density
	}
	return s
}

// Gathered returns the number of updates in the open window.
func (l *Ledger) Gathered() int { return len(l.windowUpdates) }

// HasOpenRounds reports whether the update of any round is awaited.
func (l *Ledger) HasOpenRounds() bool { return l.CountOpenRounds() > 0 }

// CountOpenRounds returns the number of clients whose update is awaited.
func (l *Ledger) CountOpenRounds() int { return len(l.inFlightRounds) - len(l.freeInFlightIndices) }

// CanAdvanceByTime reports whether the passing of time alone will commit a version or stop the run.
// Due does not tell: the deadline of an empty window expires again and again, without effect.
func (l *Ledger) CanAdvanceByTime() bool {
	return l.Due() != aggregate.Never && (len(l.windowUpdates) > 0 || l.config.Stop.Time > 0)
}

// WillCommitByTime reports whether the open window has updates, and a deadline that commits them.
func (l *Ledger) WillCommitByTime() bool {
	return len(l.windowUpdates) > 0 && l.windowDeadline() != aggregate.Never
}

// Clients returns the number of clients that ever registered.
func (l *Ledger) Clients() int { return len(l.clients) }

// Started reports whether the Start command has been applied, so that clients are assigned rounds.
func (l *Ledger) Started() bool { return l.started }

// Known reports whether the client ever registered.
func (l *Ledger) Known(client uint32) bool { return int(client) < len(l.clients) }

// Samples returns the size of the client's dataset, or 0 if the client never registered.
func (l *Ledger) Samples(client uint32) float64 {
	if !l.Known(client) {
		return 0
	}
	return float64(l.clients[client].sampleCount)
}

// Share returns the client's fraction p_i of all samples, or 0 if the client never registered.
func (l *Ledger) Share(client uint32) float64 {
	if !l.Known(client) || l.totalSamples == 0 {
		return 0
	}
	return float64(l.clients[client].sampleCount) / float64(l.totalSamples)
}

// Shares returns each client's fraction of the total aggregation weight so far (achieved) and its
// fraction of all samples (target). Before the first commit the achieved shares are 0.
func (l *Ledger) Shares() (achieved, target []float64) {
	achieved = make([]float64, len(l.clients))
	target = make([]float64, len(l.clients))
	total := 0.0
	for i := range l.clients {
		if achieved[i] = l.clients[i].committedWeight; l.memory.TracksTerms() {
			achieved[i] = l.memory.AppliedWeight(uint32(i))
		}
		total += achieved[i]
	}
	for i := range l.clients {
		if total > 0 {
			achieved[i] /= total
		}
		target[i] = l.Share(uint32(i))
	}
	return achieved, target
}
