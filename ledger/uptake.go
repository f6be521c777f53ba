package ledger

import "math"

// With an adaptive step size, a client's stored update h_i is an exponential moving average (EMA) of
// its updates. The client sends u (delta_i - h_i), for the EMA coefficient or "uptake" u, and the server
// divides by u where it needs the whole difference: docs/algorithms.md#update-memory.

// minUptake is the EMA coefficient if all clients are active. The model applies a stored update many
// times, and with it the noise and the staleness of a single round. A low coefficient leaves the
// fast changes to the fresh differences, which are applied once.
const minUptake = .3

// sparseUptakeFactor raises the EMA coefficient of sparse updates, which renew each coordinate of a
// stored update only rarely.
const sparseUptakeFactor = 1.5

// MaxSmallRunClients is the largest number of clients whose moving averages start at their first updates.
// An average that starts at 0 gives a slow client too little weight for several rounds, and among so few
// clients no other may have similar data. A first update is far larger than later ones, so such runs need
// a high coefficient to forget it, and a lower aggregate.fresh against overshooting.
const MaxSmallRunClients = 3

// Uptake returns the EMA coefficient of the clients' update memories, for compress.Encoder.Uptake.
// From RulesV4 on it is higher if clients wait for their turns, because each then sends few updates.
func (c Config) Uptake() float64 {
	switch {
	case !c.hasAdaptiveStep():
		return 1
	case !c.limitsReuse() || c.SendsFirstInFull():
		return adaptiveStepV3.Uptake
	}
	uptake := min(adaptiveStepV3.Uptake, minUptake*math.Sqrt(max(1, float64(c.Clients)/float64(c.Concurrency))))
	if c.Density > 0 && c.Density < 1 {
		return float64(sparseUptakeFactor * uptake)
	}
	return uptake
}

// SendsFirstInFull returns the value for compress.Encoder.FirstInFull.
func (c Config) SendsFirstInFull() bool { return c.limitsReuse() && c.Clients <= MaxSmallRunClients }

// Uptake returns the EMA coefficient of the clients' update memories; see Config.Uptake.
func (l *Ledger) Uptake() float64 { return l.config.Uptake() }

// clientUptake returns the EMA coefficient with which a client encoded its newest update. Call it
// before addUpdateToMemoryTerm has recorded that update.
func (l *Ledger) clientUptake(id uint32) float64 {
	if l.config.limitsReuse() && l.clientMemoryTerms.byClient[id].hasV3Worker {
		return adaptiveStepV3.Uptake
	}
	if l.config.SendsFirstInFull() && l.lacksMemoryTerm(id) {
		return 1
	}
	return l.Uptake()
}
