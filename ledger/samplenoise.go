package ledger

import "weir/internal/semantics"

// With record-level privacy an update's noise is proportional to 1/n, for a client with n samples.
// Weights proportional to n give every update the same noise in the model. Normalising over the
// clients of one window would multiply the noise whenever a large client is missing from it.

// weightRoundingMargin keeps the limit from changing the last bits of a window that has all clients.
const weightRoundingMargin = 1e-9

func (l *Ledger) allowsForSampleNoise() bool {
	return l.config.SamplePrivacy && semantics.Has(l.config.Rules, semantics.NoiseAwareAggregation)
}

// limitScaleToShares lowers the open window's scale until no update weighs more than its client's
// share of all data. If only a fraction of the clients train at a time, the shares are divided by that
// fraction, so that those clients together still take a whole step on average.
func (l *Ledger) limitScaleToShares(scale float64) float64 {
	if !l.allowsForSampleNoise() {
		return scale
	}
	clientsPerTrainer := max(1, float64(len(l.clients))/float64(l.config.Concurrency))
	for _, e := range l.windowUpdates {
		limit := float64(l.Share(e.Client) * clientsPerTrainer) // 0 if the client has retired since
		if limit > 0 && float64(scale*e.Weight) > float64(limit*(1+weightRoundingMargin)) {
			scale = limit / e.Weight
		}
	}
	return scale
}
