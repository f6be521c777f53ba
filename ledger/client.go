package ledger

import (
	"weir/aggregate"
	"weir/internal/prefetch"
	"weir/internal/semantics"
)

// clientPhase is a client's position in the state diagram of the package comment.
type clientPhase uint8

const (
	absent clientPhase = iota
	idle
	training
	awaitingCommit
	straggling
	absentWithUpdate // the client has left, but its update is still in the open window
)

// clientState is what the ledger stores per client. It is limited to 96 bytes, because a run may
// have a million clients.
type clientState struct {
	presence
	sampleCount        uint64
	declaredCycleTime  int64   // nanoseconds, as declared at registration; 0 if unknown
	measuredCycleTime  int64   // nanoseconds that the last cycle took; set only if no cycle time was declared
	seq                uint64  // sequence number of the client's newest round, starting at 1
	lastDecodedSeq     uint64  // sequence number of the client's last decoded update
	committedUpdates   uint64  // number of the client's updates that are in the model
	committedWeight    float64 // sum of the normalised weights of the committed updates
	refusedUpdates     uint64  // number of the client's updates that were refused
	inFlightRoundIndex uint32  // index into Ledger.inFlightRounds while the client's update is awaited
	normHistory        aggregate.Sizes
	phase              clientPhase
	isTainted          bool  // see Ledger.IsTainted
	probationRounds    uint8 // see guard.go
	inIdleList         bool  // in Ledger.idleClients; a client that left stays there until assignRounds drops it
}

func (k *clientState) isPresent() bool { return k.phase != absent && k.phase != absentWithUpdate }

// PrefetchClient starts to load a client's state into the CPU cache, ahead of a command for that client.
func (l *Ledger) PrefetchClient(client uint32) { prefetch.LoadElement(l.clients, int(client)) }

func (l *Ledger) registerClient(c Command) {
	if int(c.Client) >= len(l.clients) {
		mayOvertake := l.started && int(c.Client) < l.config.MaxClients
		if int(c.Client) > len(l.clients) && !mayOvertake || c.Samples == 0 {
			return // ignore a gap in the client numbering, or a client without data
		}
		for int(c.Client) > len(l.clients) {
			l.addClient(Command{}) // like a retired client, until it registers itself
		}
		l.addClient(c)
	}
	k := &l.clients[c.Client]
	// A retired client has the size 0.
	if k.sampleCount == 0 && semantics.Has(l.Rules(), semantics.LateClientShares) || l.IsResized(&c) {
		l.setStatedSize(c.Client, c.Samples)
	} else if k.sampleCount == 0 {
		l.setSampleCount(c.Client, c.Samples)
	}
	switch k.phase {
	case absent:
		l.startPresence(k)
		l.markIdle(c.Client, k)
	case absentWithUpdate: // the client's update is already in the open window
		l.startPresence(k)
		k.phase = awaitingCommit
	default: // the client reconnected before its lease expired, so its round continues
		k.endPresence(l.lastSeenWindow(c))
		l.startPresence(k)
	}
}

// addClient appends an absent client with the size and the cycle time of a Register command.
func (l *Ledger) addClient(c Command) {
	l.freezeWindowTotal()
	l.clients = append(l.clients, clientState{
		sampleCount: c.Samples, declaredCycleTime: c.Cycle, presence: presence{connectedSinceWindow: notConnected},
	})
	l.totalSamples += c.Samples
	l.populationChanged, l.dominantClientKnown = true, false
	l.initClientStats(c)
	l.memory.AddClient()
	if l.config.separates() {
		l.separation.lastVersions = append(l.separation.lastVersions, 0)
	}
}

// countSlots returns the number of clients that may train at the same time.
func (l *Ledger) countSlots() int {
	if l.config.GrowsConcurrency {
		return max(l.config.Concurrency, len(l.clients))
	}
	return l.config.Concurrency
}

// markIdle makes a client available for selection, at once or when its rest ends.
func (l *Ledger) markIdle(id uint32, k *clientState) {
	k.phase = idle
	if !k.inIdleList && !l.isResting(id) {
		k.inIdleList = true
		l.idleClients = append(l.idleClients, id)
	}
}

// retireClient removes an absent client's samples from the total that data shares are based on. The
// client may register again.
func (l *Ledger) retireClient(c Command) {
	if l.Known(c.Client) && !l.clients[c.Client].isPresent() {
		l.setSampleCount(c.Client, 0)
	}
}

func (l *Ledger) disconnectClient(c Command) {
	if int(c.Client) >= len(l.clients) {
		return
	}
	k := &l.clients[c.Client]
	if !k.isPresent() {
		return
	}
	k.endPresence(l.lastSeenWindow(c))
	l.memory.MarkAbsent(c.Client)
	switch k.phase {
	case awaitingCommit: // the update was delivered, so it stays in the window
		k.phase = absentWithUpdate
		return
	case training:
		l.activeClientCount--
		l.endRound(k)
	case straggling:
		l.endRound(k)
	}
	k.phase = absent
}
