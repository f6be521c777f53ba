package ledger

import "weir/aggregate"

// A probe is a client's short first round, which measures its speed. During a warm-up its norm can be
// a hundredth of the next round's. So probes set the norm bound only for each other.

// isProbe reports whether the client's current round is a probe.
func (l *Ledger) isProbe(k *clientState) bool { return l.config.HasProbes && k.lastDecodedSeq == 0 }

// forgetProbeNorms starts the norm bound again at the run's first full round.
func (l *Ledger) forgetProbeNorms(k *clientState) {
	if !l.config.HasProbes || l.hasFullRounds || l.isProbe(k) {
		return
	}
	l.hasFullRounds = true
	l.updateNorms = aggregate.Norms{Differences: l.updateNorms.Differences, Lenient: l.updateNorms.Lenient}
	for i := range l.clients {
		l.clients[i].normHistory = aggregate.Sizes{}
	}
}

// isLateProbe reports whether a round is judged by the full rounds of others, without counting among them.
func (l *Ledger) isLateProbe(k *clientState) bool {
	return l.hasFullRounds && l.isProbe(k) && l.config.Aggregate.MaxNorm.Medians
}
