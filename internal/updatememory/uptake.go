package updatememory

import (
	"math"

	"weir/internal/semantics"
)

// With an adaptive step size, a client's stored update h_i is an exponential moving average (EMA) of
// its updates. The client sends u (delta_i - h_i), for the EMA coefficient or "uptake" u, and the server
// divides by u where it needs the whole difference. Workers compute u themselves, so it is the same as
// in release 0.3.0, whose workers may join a new run.

const (
	// minUptake is the EMA coefficient if all clients are active. The model applies a stored update many
	// times, and with it the noise and the staleness of a single round. A low coefficient leaves the
	// fast changes to the fresh differences, which are applied once.
	minUptake = .3
	// maxUptake is also the only coefficient of release 0.2.0.
	maxUptake = .6
	// sparseUptakeFactor raises the EMA coefficient of sparse updates, which renew each coordinate of a
	// stored update only rarely.
	sparseUptakeFactor = 1.5

	// MaxSmallRunClients is the largest number of clients whose moving averages start at their first updates.
	// An average that starts at 0 gives a slow client too little weight for several rounds, and among so few
	// clients no other may have similar data. A first update is far larger than later ones, so such runs need
	// a high coefficient to forget it, and a lower aggregate.fresh against overshooting.
	MaxSmallRunClients = 3
)

// Uptake returns the clients' EMA coefficient. It is higher if clients wait for their turns, because
// each then sends few updates.
func (s Settings) Uptake() float64 {
	switch {
	case !s.HasAdaptiveStep():
		return 1
	case !s.hasBehaviour(semantics.LimitedReuse) || s.SendsFirstInFull():
		return maxUptake
	}
	uptake := min(maxUptake, minUptake*math.Sqrt(max(1, float64(s.Clients)/float64(s.Concurrency))))
	if s.Sparse {
		return float64(sparseUptakeFactor * uptake)
	}
	return uptake
}

// SendsFirstInFull reports whether a client's moving average starts at its first update.
func (s Settings) SendsFirstInFull() bool {
	return s.Clients <= MaxSmallRunClients && s.SeparatesSlowClients()
}

// RecordSender records whether a client's update comes from a worker of release 0.2.0. It returns the
// factor for the update's norm with which a norm bound means the same under every EMA coefficient.
func (a *Account) RecordSender(id uint32, isV3Worker bool) (normFactor float64) {
	if a.terms.isTracked {
		a.terms.byClient[id].hasV3Worker = isV3Worker
	}
	if !a.settings.SeparatesSlowClients() {
		return 1
	}
	return maxUptake / a.clientUptake(id)
}

// clientUptake returns the EMA coefficient with which a client encoded its newest update. Call it
// before addUpdate has recorded that update.
func (a *Account) clientUptake(id uint32) float64 {
	if a.terms.byClient[id].hasV3Worker && a.settings.SeparatesSlowClients() {
		return maxUptake
	}
	if a.lacksTerm(id) && a.settings.SendsFirstInFull() {
		return 1
	}
	return a.settings.Uptake()
}
