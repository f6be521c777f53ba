package ledger

import "math"

// presence counts the windows that elapsed while a client was connected and could have
// participated. Unbiased weights divide by this count, so an outage of one client, or of all, does
// not change the client's weights. The trade-off is that a client that is offline half of the time
// gets half of its share: compensating for that would need a large step whenever a client returns.
type presence struct {
	windowsInEarlierConnections uint64 // windows that elapsed during the client's earlier connections
	connectedSinceWindow        uint64 // Ledger.windowCount at the start of the current connection; notConnected while absent
}

const notConnected = math.MaxUint64

// windowsPresent returns the number of windows for which the client was connected, given the total
// number of elapsed windows.
func (p presence) windowsPresent(elapsed uint64) uint64 {
	if elapsed <= p.connectedSinceWindow {
		return p.windowsInEarlierConnections
	}
	return p.windowsInEarlierConnections + elapsed - p.connectedSinceWindow
}

// Mark returns the number of elapsed windows plus 1. It is the logical timestamp that Register and
// Leave commands carry in Command.Seq.
func (l *Ledger) Mark() uint64 { return l.windowCount + 1 }

// lastSeenWindow returns the number of windows that had elapsed at the last heartbeat of the client
// that a Register or Leave command names.
func (l *Ledger) lastSeenWindow(c Command) uint64 {
	if c.Seq == 0 {
		return l.windowCount
	}
	return min(l.windowCount, c.Seq-1)
}

// startPresence starts counting windows for a client. An open synchronous round does not count if
// the client was absent when the round's clients were selected.
func (l *Ledger) startPresence(k *clientState) {
	k.connectedSinceWindow = l.windowCount
	if k.phase == absent && l.isRoundOpen() {
		k.connectedSinceWindow++
	}
}

// endPresence stops counting windows for the client, given the total number of elapsed windows at
// its disconnection.
func (k *clientState) endPresence(elapsed uint64) {
	k.presence = presence{windowsInEarlierConnections: k.windowsPresent(elapsed), connectedSinceWindow: notConnected}
}

// participationCounts returns the number of windows in which a client participated, and the number
// in which it could have. Refused updates count as participation: otherwise refusals would raise
// the weight of the client's admitted updates.
func (l *Ledger) participationCounts(client int) (participated, windows float64) {
	k := &l.clients[client]
	part := k.committedUpdates + k.refusedUpdates
	return float64(part), float64(max(part, k.windowsPresent(l.windowCount)))
}

// rescaleWindowCounts converts all window counts from the old commit period to the new period.
func (l *Ledger) rescaleWindowCounts(oldPeriod, period int64) {
	scale := func(windows uint64) uint64 {
		return uint64(min(float64(windows)*float64(oldPeriod)/float64(period), 1<<53))
	}
	l.windowCount = max(1, scale(l.windowCount))
	for i := range l.clients {
		k := &l.clients[i]
		k.windowsInEarlierConnections = scale(k.windowsInEarlierConnections)
		if k.connectedSinceWindow != notConnected {
			k.connectedSinceWindow = scale(k.connectedSinceWindow)
		}
	}
}
