package coordinator

import (
	"bytes"
	"context"
	"slices"

	"go.uber.org/zap"

	"weir/compress"
	"weir/internal/mask"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/replica"
	"weir/vec"
)

// The leader collects the offers of a group's round, returns the complete list, and adds the masked
// frames as they arrive. It proposes their sum as an ordinary update of the group's client. A new
// leader needs no offers if all members have masked already, because their frames name their list.
// In every doubtful case the round is void. No secrecy depends on this file: a leader is not trusted.

// groupRound is a round for which the ledger awaits a group's update.
type groupRound[T vec.Float] struct {
	seq, base uint64
	baseTail  []T          // the statistics of the base version
	offers    []mask.Offer // by member; one without a Key is missing

	list       mask.List         // the list that the frames name
	sum        []uint64          // nil before the first frame, and once proposed
	frameCount []uint32          // by member: its frames in sum
	reports    []protocol.Report // by member
	fragments  uint32            // frames of one member; 0 before the first frame
}

func (r *groupRound[T]) countOffers() (n int) {
	for i := range r.offers {
		if r.offers[i].Key != nil {
			n++
		}
	}
	return n
}

func (r *groupRound[T]) hasAllOffers() bool { return r.countOffers() == len(r.offers) }

// syncRoundLocked makes g.round the round that the ledger awaits, and returns it; or nil. The
// base of a new round is the newest version, which the leader holds for the members.
func (t *groupTable[T]) syncRoundLocked(s *replica.State[T], g *group[T]) *groupRound[T] {
	standing := s.Ledger.Standing(g.client)
	if g.round != nil && (!standing.Awaited || g.round.seq != standing.Seq) {
		t.closeRoundLocked(s, g)
	}
	if g.round == nil && standing.Awaited {
		base, n := s.Model.Hold(s.Model.Newest()), len(g.members)
		t.heldBases[g.client] = base
		g.round = &groupRound[T]{
			seq: standing.Seq, base: base.Number, baseTail: slices.Clone(s.Model.Codec().Statistics(base.X)),
			offers: make([]mask.Offer, n), frameCount: make([]uint32, n), reports: make([]protocol.Report, n),
		}
	}
	return g.round
}

func (t *groupTable[T]) closeRoundLocked(s *replica.State[T], g *group[T]) {
	if base := t.heldBases[g.client]; base != nil {
		s.Model.Release(base)
		delete(t.heldBases, g.client)
	}
	g.round, g.voidReason = nil, ""
}

// releaseBasesLocked releases the held versions at the end of the term.
func (t *groupTable[T]) releaseBasesLocked(s *replica.State[T]) {
	for _, g := range t.groups {
		t.closeRoundLocked(s, g)
	}
}

// newNoteLocked returns the notification for the member of g with the given index.
func (t *groupTable[T]) newNoteLocked(s *replica.State[T], g *group[T], index int) protocol.Note {
	note := s.Note(g.client)
	note.Client = g.members[index]
	r := t.syncRoundLocked(s, g)
	if r == nil {
		return note
	}
	note.Base = r.base
	if r.hasAllOffers() && r.frameCount[index] == 0 && g.voidReason == "" {
		note.Offers = r.offers
	}
	return note
}

// appendNotesLocked adds a notification for each member of the group that client stands for.
func (t *groupTable[T]) appendNotesLocked(s *replica.State[T], client uint32, notes map[*workerSession][]protocol.Note) {
	g := t.byClient[client]
	if g == nil {
		return
	}
	for i, id := range g.members {
		if host := t.sessions.clientHosts.get(id); host != nil {
			notes[host] = append(notes[host], t.newNoteLocked(s, g, i))
		}
	}
}

// The reasons for which a leader voids a group's round.
const (
	otherBaseReason = "a member trained from a version that this leader does not hold"
	otherListReason = "a member has restarted, or the leader has changed, during the exchange of keys"
)

// addOfferLocked adds a member's offer to its group's round, and reports whether the offer is new.
func (t *groupTable[T]) addOfferLocked(s *replica.State[T], g *group[T], index int, o *protocol.RoundOffer) bool {
	r := t.syncRoundLocked(s, g)
	switch {
	case r == nil || r.seq != o.Seq || g.voidReason != "" || bytes.Equal(r.offers[index].Key, o.Offer.Key):
		return false
	case o.Base != r.base:
		g.voidReason = otherBaseReason
	case r.hasAllOffers() || r.fragments > 0: // another member may have spent its key on a list without this offer
		g.voidReason = otherListReason
	default:
		isFirst := r.offers[index].Key == nil
		r.offers[index] = o.Offer
		if r.hasAllOffers() {
			t.clientsToNotify[g.client] = true
		}
		return isFirst
	}
	return true
}

// describeAwaitedMembers names the members for which the round of a group's client waits, and returns them.
func (t *groupTable[T]) describeAwaitedMembers(client uint32) (names string, awaited []uint32) {
	g := t.byClient[client]
	if g == nil || g.round == nil {
		return "a member of its group", nil
	}
	for i, r := 0, g.round; i < len(g.members); i++ {
		if isOffering := r.fragments == 0 && !r.hasAllOffers(); isOffering && r.offers[i].Key == nil ||
			!isOffering && r.frameCount[i] < max(1, r.fragments) {
			awaited = append(awaited, g.members[i])
		}
	}
	return t.listWorkers(awaited), awaited
}

// maskedMessage is a verified message of a member's update.
type maskedMessage struct {
	host   *workerSession
	client uint32
	report *protocol.Report     // nil except in the first message
	frame  compress.MaskedFrame // zero if the report is of a void round
	bytes  int
}

// queueMaskedMessage passes a verified message to the leader loop.
func (l *leader[T]) queueMaskedMessage(ctx context.Context, masked *maskedMessage) {
	l.runOnLoop(ctx, func() {
		if err := l.handleMaskedMessage(ctx, masked); err != nil {
			l.endTerm(err)
		}
	})
}

// handleMaskedMessage adds a frame to its round's sum, or fails the round. It proposes the group's
// update once all frames of all members have arrived.
func (l *leader[T]) handleMaskedMessage(ctx context.Context, m *maskedMessage) error {
	g, f := l.groups.byClient[m.client], &m.frame
	if g == nil || l.sessions.clientHosts.get(m.client) == nil || l.sessions.clientHosts.get(m.client).process != m.host.process {
		l.n.rateLimiter.rejectMessage(m.host.name, ledger.UnknownClient.String(), frameTokenCost(m.bytes))
		return nil
	}
	var r *groupRound[T]
	var codec *compress.Codec[T]
	l.withLockedState(func(s *replica.State[T]) { r, codec = l.groups.syncRoundLocked(s, g), s.Model.Codec() })
	index, seq, isVoid := slices.Index(g.members, m.client), f.Seq, m.report != nil && m.report.Void > 0
	if isVoid {
		seq = m.report.Void
	}
	switch {
	case r == nil || r.seq != seq || g.voidReason != "":
		l.n.rateLimiter.rejectMessage(m.host.name, ledger.NotAssigned.String(), frameTokenCost(m.bytes))
		if f.Fragment == 0 {
			l.notifyGroupMember(g, index, m.host, 0, 0)
		}
		return nil
	case isVoid:
		return l.failGroupRound(ctx, g, m)
	case f.Base != r.base:
		g.voidReason = otherBaseReason
		return nil
	case r.fragments > 0 && f.List != r.list || r.countOffers() > 0 && !r.hasAllOffers():
		g.voidReason = otherListReason
		return nil
	}
	isNext := f.Fragment == r.frameCount[index] && (f.Fragment > 0 || m.report != nil)
	if isNext {
		r.addFrame(index, m, codec.Dim())
	} else { // go-back-N: the acknowledgement says where to resume
		l.n.rateLimiter.chargeSender(m.host.name, frameTokenCost(m.bytes))
	}
	if count := r.frameCount[index]; !isNext || count%(protocol.MaxInFlight/4) == 0 || count == f.Fragments {
		l.notifyGroupMember(g, index, m.host, r.seq, count)
	}
	if isNext && slices.Min(r.frameCount) == r.fragments {
		return l.proposeGroupSum(ctx, g, codec)
	}
	return nil
}

func (r *groupRound[T]) addFrame(index int, m *maskedMessage, dim int) {
	if r.fragments == 0 {
		r.list, r.fragments, r.sum = m.frame.List, m.frame.Fragments, make([]uint64, dim)
	}
	if m.frame.Fragment == 0 {
		r.reports[index] = *m.report
	}
	mask.AddWords(r.sum[m.frame.Offset:], m.frame.Words)
	r.frameCount[index]++
}

// notifyGroupMember sends a member its state, and acknowledges frames of its update of round seq.
func (l *leader[T]) notifyGroupMember(g *group[T], index int, host *workerSession, seq uint64, frames uint32) {
	var notes protocol.Notes
	l.withLockedState(func(s *replica.State[T]) {
		notes = protocol.Notes{Newest: l.n.signedVersionLocked(), Clients: []protocol.Note{l.groups.newNoteLocked(s, g, index)}}
	})
	notes.Clients[0].AckSeq, notes.Clients[0].Received = seq, frames
	l.sendNotifications(host, notes)
}

// newUpdate returns the update of a group's round, without frames.
func (t *groupTable[T]) newUpdate(g *group[T]) *update {
	u := &update{client: g.client, worker: t.members[g.client].worker, seq: g.round.seq, baseVersion: g.round.base}
	if host := t.sessions.clientHosts.get(g.client); host != nil {
		u.process = host.process
	}
	return u
}

// failGroupRound makes a member's failed round a failed round of its group.
func (l *leader[T]) failGroupRound(ctx context.Context, g *group[T], m *maskedMessage) error {
	l.n.rateLimiter.rejectMessage(m.host.name, "failed", invalidMessageTokenCost)
	if l.updateQueue.proposedRoundByClient[g.client] == g.round.seq { // several members have failed
		return nil
	}
	u := l.groups.newUpdate(g)
	u.rejectionReason = ledger.NotFinite
	if m.report.Failure != "" {
		u.trainerError = problem.Brief(m.host.name + ": " + m.report.Failure)
	}
	return l.updateQueue.handleUpdate(ctx, u)
}

// proposeGroupSum decodes the complete sum of a group's round, and proposes it.
func (l *leader[T]) proposeGroupSum(ctx context.Context, g *group[T], codec *compress.Codec[T]) error {
	r, u, encoder := g.round, l.groups.newUpdate(g), codec.NewEncoder()
	mean := mask.DecodeMean[T](r.sum)
	r.sum = nil
	var sizedLater, statisticsAsValues bool
	l.withLockedState(func(s *replica.State[T]) {
		sizedLater, statisticsAsValues = s.Problem.SizedLater, s.Ledger.Rules().AveragesValues()
	})
	if statisticsAsValues && len(r.baseTail) > 0 { // members mask differences, so that a constant stays exact
		encoder.Base = make([]T, codec.Dim())
		copy(codec.Statistics(encoder.Base), r.baseTail)
	}
	frames, stats, err := encoder.Encode(nil, compress.ID{Client: g.client, Seq: r.seq, Base: r.base}, nil, mean)
	if err != nil {
		l.n.log.Warn("cannot encode the sum of a group", zap.Error(err))
		u.rejectionReason = ledger.NotFinite
		return l.updateQueue.handleUpdate(ctx, u)
	}
	u.report = mergeGroupReports(r.reports)
	u.report.Norm, u.report.Contraction = stats.Norm, stats.Contraction
	if sizedLater {
		u.report.Size = int(min(r.list.Total, maxGroupSize))
	}
	buffer := new(memoryBuffer)
	for rest := frames; len(rest) > 0; {
		size := compress.SizeOf(rest)
		buffer.frames, rest = append(buffer.frames, rest[:size:size]), rest[size:]
	}
	u.buffer, u.receivedBytes = buffer, len(frames)
	return l.updateQueue.handleUpdate(ctx, u)
}

// maxGroupSize keeps a size that the members have stated within the bounds of a report.
const maxGroupSize = 1 << 40

// mergeGroupReports returns the times of the slowest member, and the downloads of all.
func mergeGroupReports(reports []protocol.Report) protocol.Report {
	slowest, last, downloaded := &reports[0], reports[0].Timing, 0
	for i := range reports {
		r := &reports[i]
		if r.Timing.SentAt > last.SentAt { // the others have waited for this member, and not for their links
			last = r.Timing
		}
		downloaded += r.Downloaded
		if r.Waited+r.Queued+r.Computed > slowest.Waited+slowest.Queued+slowest.Computed {
			slowest = r
		}
	}
	merged := *slowest.Disclosed()
	merged.Downloaded, merged.Returned, merged.Failure, merged.Timing = downloaded, 0, "", last
	return merged
}
