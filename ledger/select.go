package ledger

import (
	"math"
	"slices"

	"weir/internal/semantics"
	"weir/internal/wire"
	"weir/selection"
)

// inFlightRound is a client's round in progress: why and when the client was selected.
type inFlightRound struct {
	selection.Choice
	assignTime int64
}

// initClientStats creates the selection statistics of a newly registered client.
func (l *Ledger) initClientStats(c Command) {
	if !l.config.Selection.Informed() {
		return
	}
	k := selection.Client{
		Samples: float64(c.Samples), Loss: selection.Unknown(), RMS: selection.Unknown(),
		Cosine: selection.Unknown(), Duration: selection.Unknown(),
	}
	if c.Cycle > 0 {
		k.Duration = float64(c.Cycle) / 1e9
	}
	l.clientStats = append(l.clientStats, k)
}

// updateClientStats updates a client's selection statistics from its newest update.
func (l *Ledger) updateClientStats(c Command, f inFlightRound) {
	if !l.config.Selection.Informed() {
		return
	}
	k := &l.clientStats[c.Client]
	k.Loss, k.RMS, k.Cosine = c.Loss, c.RMS, c.Cosine
	if c.RMS == 0 && !math.IsNaN(c.Loss) && semantics.Has(l.Rules(), semantics.LossForUnknownRMS) { // 0 means unknown
		k.RMS = math.Abs(c.Loss)
	}
	if took := c.Time - f.assignTime; took > 0 {
		k.Duration = float64(took) / 1e9
	}
}

// advancePacer feeds the mean utility of the closing window to Oort's pacer.
func (l *Ledger) advancePacer() {
	if !l.config.Selection.Paced() {
		return
	}
	sum := 0.0
	for _, e := range l.windowUpdates {
		sum += l.clientStats[e.Client].Reward()
	}
	l.pacer = l.pacer.Next(sum / float64(len(l.windowUpdates)))
}

// selectionInput returns the run state that the selection rule sees at time now, in nanoseconds.
func (l *Ledger) selectionInput(now int64) selection.Situation {
	s := selection.Situation{Round: l.version + 1, Clients: l.clientStats, Pace: l.pacer, Density: l.config.Density}
	if bound := l.config.Stop.Versions; bound > 0 {
		s.Progress = float64(l.version+1) / float64(bound)
	} else if bound := l.config.Stop.Time; bound > 0 {
		s.Progress = float64(now) / float64(bound)
	} else if bound := l.config.Stop.Updates; bound > 0 {
		s.Progress = float64(l.verdictCounts.Committed) / float64(bound)
	} else if bound := l.config.Stop.Steps; bound > 0 {
		s.Progress = float64(l.SpentSteps()) / float64(bound)
	}
	return s
}

// assignRounds selects an idle client for every free concurrency slot, and starts the clients'
// rounds.
func (l *Ledger) assignRounds(d *Decision, now int64) {
	want := l.countFreeSlots()
	if want > 0 && l.config.Selection.Informed() {
		// Drop the clients that have left, so that they do not influence the other clients' scores.
		// The scan costs no more than the selection itself.
		l.idleClients = slices.DeleteFunc(l.idleClients, l.dropFromIdleListIfNotIdle)
	}
	if l.config.Selection.UsesProgram() {
		d.AwaitsSelection = l.AwaitsSelection()
		return
	}
	for want > 0 && len(l.idleClients) > 0 {
		m := min(want, len(l.idleClients))
		choices := l.selector.Choose(l.selectionInput(now), l.idleClients, m, l.rng)
		rest := len(l.idleClients) - m
		for i, id := range l.idleClients[rest:] {
			k := &l.clients[id]
			k.inIdleList = false
			if k.phase != idle {
				continue
			}
			want--
			l.assignRound(d, id, choices[i], now)
		}
		l.idleClients = l.idleClients[:rest]
	}
}

func (l *Ledger) countFreeSlots() int { return l.countSlots() - l.activeClientCount }

// assignRound starts the round of a selected client.
func (l *Ledger) assignRound(d *Decision, id uint32, why selection.Choice, now int64) {
	k := &l.clients[id]
	k.phase = training
	k.seq++
	l.activeClientCount++
	if l.synchronous {
		l.roundClients = append(l.roundClients, id)
		l.windowOpenTime = now
		k.connectedSinceWindow = min(k.connectedSinceWindow, l.windowCount)
	}
	l.startRound(id, inFlightRound{why, now})
	a := Assignment{Client: id, Seq: k.seq, Base: l.version, Choice: why}
	if l.budget != nil {
		a.Budget = l.budget.assignRound(id, min(l.countSlots(), len(l.clients)), l.config.RoundSteps)
	}
	d.Assign = append(d.Assign, a)
}

// dropFromIdleListIfNotIdle clears the inIdleList flag of a client that is no longer idle, and
// reports whether the client must be removed from idleClients.
func (l *Ledger) dropFromIdleListIfNotIdle(id uint32) bool {
	k := &l.clients[id]
	k.inIdleList = k.phase == idle
	return !k.inIdleList
}

// startRound records a client's new round and the reason for its selection.
func (l *Ledger) startRound(id uint32, f inFlightRound) {
	if n := len(l.freeInFlightIndices); n > 0 {
		l.clients[id].inFlightRoundIndex, l.freeInFlightIndices = l.freeInFlightIndices[n-1], l.freeInFlightIndices[:n-1]
	} else {
		l.clients[id].inFlightRoundIndex = uint32(len(l.inFlightRounds))
		l.inFlightRounds = append(l.inFlightRounds, inFlightRound{})
	}
	l.inFlightRounds[l.clients[id].inFlightRoundIndex] = f
	l.trackRoundForStalenessCutoff(id)
	if l.config.Selection.Informed() {
		l.clientStats[id].Chosen++
		l.clientStats[id].Last = l.version + 1
	}
}

// endRound frees the slot of a client's round in progress, and returns the round.
func (l *Ledger) endRound(k *clientState) inFlightRound {
	l.freeInFlightIndices = append(l.freeInFlightIndices, k.inFlightRoundIndex)
	return l.inFlightRounds[k.inFlightRoundIndex]
}

// appendSelection encodes the selection state: the statistics of all clients, and the rounds in
// progress.
func (l *Ledger) appendSelection(w *snapshotWriter) {
	w.putFloats([]float64{l.pacer.Percent, l.pacer.Now, l.pacer.Before})
	w.putUints(l.pacer.Rounds, l.pacer.Spans)
	if s := l.selectionCalls; l.config.Selection.UsesProgram() {
		w.putUints(s.answered, s.changes, s.answeredChanges)
	}
	for i := range l.clientStats {
		k := &l.clientStats[i]
		w.putUints(k.Chosen, k.Last)
		w.putFloats([]float64{k.Samples, k.Loss, k.RMS, k.Cosine, k.Duration})
	}
	for i := range l.clients {
		if k := &l.clients[i]; k.phase == training || k.phase == straggling {
			f := &l.inFlightRounds[k.inFlightRoundIndex]
			w.putUints(uint64(f.assignTime))
			w.putFloats([]float64{f.Score, f.Probability, f.Density})
			w.putFloats(f.Components[:])
		}
	}
}

// restoreSelection decodes the output of appendSelection. The clients must already be restored.
func (l *Ledger) restoreSelection(r *wire.Reader) {
	l.pacer = selection.Pace{Percent: r.Float(), Now: r.Float(), Before: r.Float(), Rounds: r.Uint64(), Spans: r.Uint64()}
	if l.config.Selection.UsesProgram() {
		l.selectionCalls = selectionCalls{r.Uint64(), r.Uint64(), r.Uint64()}
	}
	l.clientStats, l.inFlightRounds, l.freeInFlightIndices = nil, nil, nil
	if l.config.Selection.Informed() {
		l.clientStats = make([]selection.Client, len(l.clients))
	}
	for i := range l.clientStats {
		l.clientStats[i] = selection.Client{
			Chosen: r.Uint64(), Last: r.Uint64(), Samples: r.Float(), Loss: r.Float(), RMS: r.Float(), Cosine: r.Float(),
			Duration: r.Float(),
		}
	}
	for i := range l.clients {
		if k := &l.clients[i]; k.phase == training || k.phase == straggling {
			k.inFlightRoundIndex = uint32(len(l.inFlightRounds))
			f := inFlightRound{assignTime: int64(r.Uint64())}
			f.Score, f.Probability, f.Density = r.Float(), r.Float(), r.Float()
			r.Floats(f.Components[:])
			l.inFlightRounds = append(l.inFlightRounds, f)
		}
	}
}
