package coordinator

import (
	"maps"
	"slices"
	"time"

	"weir/protocol"
	"weir/replica"
)

// A worker resends an update that has had no outcome for a while. An update may wait much longer than
// that for its window's sum or for a slow log, so the leader repeats its acknowledgement meanwhile.
const (
	heldUpdateCheckInterval = protocol.ResendAfter / 4 // the first acknowledgement follows the second check
	heldUpdateAckInterval   = protocol.ResendAfter     // a worker waits five times as long
)

// heldUpdateAcks schedules the acknowledgements of updates that are complete, but not yet applied.
// Only the leader loop uses it.
type heldUpdateAcks struct {
	nextCheckTime time.Time
	nextAckTimes  map[clientRound]time.Time
}

// acknowledgeHeldUpdates sends the acknowledgements that are due.
func (l *leader[T]) acknowledgeHeldUpdates() {
	a, now := &l.preAggregator.acks, time.Now()
	if now.Before(a.nextCheckTime) {
		return
	}
	if a.nextCheckTime = now.Add(heldUpdateCheckInterval); a.nextAckTimes == nil {
		a.nextAckTimes = map[clientRound]time.Time{}
	}
	notes := map[*workerSession][]protocol.Note{}
	var newest protocol.Newest
	l.withLockedState(func(s *replica.State[T]) {
		maps.DeleteFunc(a.nextAckTimes, func(r clientRound, _ time.Time) bool { return l.proposedRoundByClient[r.client] != r.seq })
		for client, seq := range l.proposedRoundByClient {
			round, host := clientRound{client, seq}, l.sessions.clientHosts.get(client)
			switch at, isKnown := a.nextAckTimes[round]; {
			case !isKnown:
				a.nextAckTimes[round] = now
			case host != nil && !now.Before(at):
				note := s.Note(client)
				note.AckSeq, note.Received = seq, uint32(s.Model.Codec().Fragments())
				notes[host], a.nextAckTimes[round] = append(notes[host], note), now.Add(heldUpdateAckInterval)
				newest = l.n.signedVersionLocked()
			}
		}
	})
	for host, hostNotes := range notes {
		for chunk := range slices.Chunk(hostNotes, protocol.MaxClients) {
			l.sendNotifications(host, protocol.Notes{Newest: newest, Clients: chunk})
		}
	}
}
