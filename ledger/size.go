package ledger

import (
	"weir/aggregate"
	"weir/internal/semantics"
)

// Some trainers know the size of a client's data only after a round (Config.SizedLater). Such a
// client registers with the placeholder size 1, and states its size with its first update.

// resizeClient gives a client the size that its update states, unless the client already has one.
// The run's first size also becomes the estimate for all other clients, so that the first client
// does not appear to hold nearly all data.
func (l *Ledger) resizeClient(c Command) {
	k := &l.clients[c.Client]
	if !l.config.SizedLater || c.Size == 0 || k.lastDecodedSeq > 0 && k.sampleCount > 1 {
		return
	}
	if l.verdictCounts.Admitted+l.verdictCounts.Late > 0 {
		l.setStatedSize(c.Client, c.Size)
		return
	}
	for i := range l.clients {
		if l.clients[i].sampleCount > 0 { // a retired client has no share
			l.setStatedSize(uint32(i), c.Size)
		}
	}
}

// IsResized reports whether a command registers a client again, with another size of its data.
func (l *Ledger) IsResized(c *Command) bool {
	if c.Kind != Register || c.Samples == 0 || !l.started || l.stopReason != "" || !l.Known(c.Client) {
		return false
	}
	known := l.clients[c.Client].sampleCount
	return known > 0 && known != c.Samples && !l.config.SizedLater && semantics.Has(l.Rules(), semantics.ChangingSizes)
}

func (l *Ledger) setSampleCount(client uint32, n uint64) {
	l.freezeWindowTotal()
	k := &l.clients[client]
	l.totalSamples += n - k.sampleCount
	l.memory.ResizeClient(client, n)
	k.sampleCount, l.dominantClientKnown = n, false
}

func (l *Ledger) setStatedSize(client uint32, n uint64) {
	l.setSampleCount(client, n)
	if l.config.Selection.Informed() {
		l.clientStats[client].Samples = float64(n)
	}
}

// dataShareInWindow returns the data share by which a client's update is weighted. Weights that are
// normalised over a window must all refer to the same total, although newly stated sizes, and
// clients that join or retire, change the total while the window is open.
func (l *Ledger) dataShareInWindow(client uint32) float64 {
	if _, hasMemory := l.config.Aggregate.Memory.(aggregate.MeanMemory); !l.config.SizedLater && !l.hasFrozenTotal() || hasMemory {
		return l.Share(client)
	}
	if l.weightNormaliser == 0 {
		l.windowTotalSamples = l.totalSamples
	}
	return l.Samples(client) / float64(max(1, l.windowTotalSamples))
}

// freezeWindowTotal keeps the total to which the open window's weights refer. Call it before the total changes.
func (l *Ledger) freezeWindowTotal() {
	if !l.config.SizedLater && l.windowTotalSamples == 0 && l.weightNormaliser > 0 && semantics.Has(l.Rules(), semantics.LateClientShares) {
		l.windowTotalSamples = l.totalSamples
	}
}

func (l *Ledger) hasFrozenTotal() bool { return !l.config.SizedLater && l.windowTotalSamples > 0 }
