package ledger

import "slices"

// startedRound identifies a client's round and its base version. The round may have ended since.
type startedRound struct {
	client           uint32
	seq, baseVersion uint64
}

// trackRoundForStalenessCutoff records a client's new round, so that cancelStaleRounds can cancel
// it later.
func (l *Ledger) trackRoundForStalenessCutoff(id uint32) {
	if l.config.Staleness.Cutoff == 0 || l.clientsOwnBlocks() {
		return
	}
	if len(l.cancellableRounds) > 2*len(l.inFlightRounds) { // at least half of the tracked rounds have ended
		l.cancellableRounds = slices.DeleteFunc(l.cancellableRounds, l.hasRoundEnded)
	}
	l.cancellableRounds = append(l.cancellableRounds, startedRound{id, l.clients[id].seq, l.version})
}

func (l *Ledger) hasRoundEnded(b startedRound) bool {
	k := &l.clients[b.client]
	return k.seq != b.seq || k.phase != training && k.phase != straggling
}

// cancelStaleRounds cancels the rounds whose staleness has reached staleness.cutoff (Ringmaster
// ASGD, arXiv 2501.16168, algorithm 5). Their clients become idle and restart from the newest
// version. l.cancellableRounds is sorted by base version, so the cost per commit is proportional to
// the number of cancelled rounds.
//
// The clients roll back to their state before the round. If the update were added to their error
// feedback residual, as a refused update is, the next update would still carry the stale work.
func (l *Ledger) cancelStaleRounds(d *Decision) {
	for len(l.cancellableRounds) > 0 && l.config.Staleness.CutOff(l.version-l.cancellableRounds[0].baseVersion) {
		b := l.cancellableRounds[0]
		l.cancellableRounds = l.cancellableRounds[1:]
		if !l.hasRoundEnded(b) {
			l.cancelRound(d, b)
		}
	}
}

// cancelRound ends a round that is in progress, and makes its client idle.
func (l *Ledger) cancelRound(d *Decision, b startedRound) {
	k := &l.clients[b.client]
	if k.phase == training {
		l.activeClientCount--
	}
	choice := l.endRound(k).Choice
	l.memory.MarkAbsent(b.client)
	l.markIdle(b.client, k)
	d.Cancel = append(d.Cancel, Assignment{Client: b.client, Seq: b.seq, Base: b.baseVersion, Choice: choice})
}

// appendCancellableRounds encodes the rounds in progress that staleness.cutoff may cancel.
func (l *Ledger) appendCancellableRounds(w *snapshotWriter) {
	// Ended rounds are omitted, so that a restored ledger encodes to the same bytes.
	running := slices.DeleteFunc(slices.Clone(l.cancellableRounds), l.hasRoundEnded)
	w.putUints(uint64(len(running)))
	for _, b := range running {
		w.putUints(uint64(b.client), b.seq, b.baseVersion)
	}
}
