package ledger

import (
	"weir/aggregate"
	"weir/internal/semantics"
	"weir/internal/wire"
)

// With aggregate.separation b, a client whose update is in version v rests until version v+b-1
// exists. Its next update is therefore in version v+b or later: docs/robustness.md#separation.
// A resting client is idle or absent, and is not in Ledger.idleClients.

// separation is the state that enforces aggregate.separation. It is empty unless Config.separates.
type separation struct {
	// lastVersions holds, by client, the newest version with an update of the client, or 0. Leaving,
	// registering and retiring do not change it.
	lastVersions []uint64
	resting      []uint32 // the resting clients, in the order in which their updates were committed
}

// separates reports whether clients rest. Every run has a separation of 1, because a client is in
// a window at most once.
func (c *Config) separates() bool { return c.Aggregate.Separation > 1 }

// isResting reports whether an update of the client in the open window would break the separation.
func (l *Ledger) isResting(id uint32) bool {
	if !l.config.separates() {
		return false
	}
	last := l.separation.lastVersions[id]
	return last > 0 && l.version+1-last < uint64(l.config.Aggregate.Separation)
}

// rotateRestingClients starts the rest of the clients in the newest version, and makes the clients
// whose rest ends with that version available for selection.
func (l *Ledger) rotateRestingClients() {
	if !l.config.separates() {
		return
	}
	s := &l.separation
	for _, e := range l.windowUpdates {
		s.lastVersions[e.Client] = l.version
		s.resting = append(s.resting, e.Client)
	}
	for len(s.resting) > 0 && !l.isResting(s.resting[0]) {
		if id := s.resting[0]; l.clients[id].phase == idle {
			l.markIdle(id, &l.clients[id])
		}
		s.resting = s.resting[1:]
	}
}

// canSpareClient reports whether the next versions can still be filled if a full window takes one more update.
func (l *Ledger) canSpareClient() bool {
	if !l.config.separates() || !semantics.Has(l.config.Rules, semantics.GraceKeepsSeparation) {
		return true
	}
	// Any b versions in a row need distinct clients: those before this window, this one, and the later ones.
	b := l.config.Aggregate.Separation
	earlier := min(l.version, uint64(b-2))
	needed := len(l.windowUpdates) + 1 + (b-1-int(earlier))*l.bufferSize()
	for _, id := range l.separation.resting {
		if l.separation.lastVersions[id] > l.version-earlier {
			needed++
		}
	}
	return needed <= len(l.clients)
}

// ClientsNeededForSeparation returns how many absent clients must return before the next version
// can be made, because every present client rests or is in the open window. It is 0 while any
// client trains.
func (l *Ledger) ClientsNeededForSeparation() int {
	if len(l.separation.resting) == 0 || l.HasOpenRounds() || l.stopReason != "" || l.Sealed() {
		return 0
	}
	return max(0, max(1, aggregate.Quota(l.policy))-len(l.windowUpdates))
}

func (l *Ledger) appendSeparation(w *snapshotWriter) {
	if l.config.separates() {
		w.putUints(l.separation.lastVersions...)
		w.putIDs(l.separation.resting)
	}
}

// restoreSeparation decodes the output of appendSeparation. The clients must already be restored.
func (l *Ledger) restoreSeparation(r *wire.Reader) {
	if !l.config.separates() {
		return
	}
	l.separation.lastVersions = make([]uint64, len(l.clients))
	for i := range l.separation.lastVersions {
		l.separation.lastVersions[i] = r.Uint64()
	}
	l.separation.resting = readIDs(r, len(l.clients))
}
