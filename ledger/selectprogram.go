package ledger

import (
	"slices"

	"weir/selection"
)

// An external program may select the clients (selection.ByProgram). The program runs outside the state
// machine and may be slow, so the ledger leaves its free slots open, and goes on with all other
// commands. Selected then starts the rounds of those chosen clients that are still idle.

// selectionCalls decides when the selection program has something new to consider.
type selectionCalls struct {
	answered        uint64 // number of answers
	changes         uint64 // number of decisions that may have freed a slot or a client
	answeredChanges uint64 // changes in the request of the newest answer
}

// countChange counts a command that calls for another selection. An evaluation does not, because its
// place in the log depends on real time.
func (s *selectionCalls) countChange(d *Decision, c Command) {
	if d.Commit != nil || c.Kind != Measure && c.Kind != Tick && d.Verdict != Duplicate {
		s.changes++
	}
}

// hasOpenSlots reports whether a built-in rule would now start a round.
func (l *Ledger) hasOpenSlots() bool {
	return l.started && l.stopReason == "" && !l.Sealed() && !l.isRoundOpen() && l.countFreeSlots() > 0 && len(l.idleClients) > 0
}

// AwaitsSelection reports whether the selection program must be called.
func (l *Ledger) AwaitsSelection() bool {
	return l.selectionCalls.changes > l.selectionCalls.answeredChanges && l.hasOpenSlots()
}

// IsSelectionStalled reports whether the selection program has left the run waiting for absent clients.
func (l *Ledger) IsSelectionStalled() bool {
	return l.config.Selection.UsesProgram() && l.hasOpenSlots() && !l.AwaitsSelection() && !l.expectsProgress()
}

func (l *Ledger) expectsProgress() bool {
	return l.HasOpenRounds() || l.WillCommitByTime()
}

// SelectionsAnswered returns how many answers of the selection program the ledger has taken.
func (l *Ledger) SelectionsAnswered() uint64 { return l.selectionCalls.answered }

// FillSelectionRequest describes the clients in r, whose table it reuses. The table gets the fixed columns.
func (l *Ledger) FillSelectionRequest(r *selection.Request) {
	n := len(l.clients)
	*r = selection.Request{
		Call: l.selectionCalls.answered + 1, Changes: l.selectionCalls.changes, Seed: l.config.Seed, Version: l.version,
		Count: min(l.countFreeSlots(), len(l.idleClients)), MayWait: l.expectsProgress(), Clients: n,
		Table: slices.Grow(r.Table[:0], selection.FixedColumns*n)[:selection.FixedColumns*n],
	}
	for i := range l.clients {
		k, stats := &l.clients[i], &l.clientStats[i]
		r.MayWait = r.MayWait || !k.isPresent() && k.sampleCount > 0 // the client may return
		r.Table[selection.IdleColumn*n+i] = float64(boolToUint(k.isSelectable()))
		r.Table[selection.PresentColumn*n+i] = float64(boolToUint(k.isPresent()))
		r.Table[selection.SamplesColumn*n+i] = float64(k.sampleCount)
		r.Table[selection.RoundsColumn*n+i] = float64(stats.Chosen)
		r.Table[selection.VersionColumn*n+i] = float64(stats.Last) - 1
		r.Table[selection.LossColumn*n+i] = stats.Loss
		r.Table[selection.RMSColumn*n+i] = stats.RMS
		r.Table[selection.DurationColumn*n+i] = stats.Duration
	}
}

// isSelectable reports whether the client is idle, and does not rest.
func (k *clientState) isSelectable() bool { return k.phase == idle && k.inIdleList }

// Selected applies the program's answer to the request with the given Request.Changes, at time now. The
// decision is valid until the next call.
func (l *Ledger) Selected(changes uint64, picks []selection.Pick, now int64) *Decision {
	l.decision = Decision{Assign: l.decision.Assign[:0], Cancel: l.decision.Cancel[:0]}
	l.selectionCalls.answered++
	l.selectionCalls.answeredChanges = changes
	if !l.hasOpenSlots() {
		return &l.decision
	}
	for _, p := range picks {
		if l.Known(p.Client) && l.clients[p.Client].isSelectable() && l.countFreeSlots() > 0 {
			l.assignRound(&l.decision, p.Client, selection.NewChoice(p.Score, p.Probability), now)
		}
	}
	l.idleClients = slices.DeleteFunc(l.idleClients, l.dropFromIdleListIfNotIdle)
	return &l.decision
}
