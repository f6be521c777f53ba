// Package client is the state machine of one client: which round it trains next, which of its
// updates are pending, and how their outcomes are applied. It is pure: package worker drives it
// with goroutines, files and messages, and package simulate with a virtual clock.
//
// # Rounds
//
// The ledger assigns a client one round after another. An update is pending from when it is encoded
// until its outcome is final. A client begins a round while at most local.pipeline of its updates
// are pending. Without a pipeline it begins only an assigned round; with one, also the next round.
//
// # Outcomes
//
// Outcomes may arrive in any order. They are applied to the pending updates oldest first:
//
//	committed        the update is dropped from the pending list
//	late             decoded with weight 0: it returns to the client's residual (Codec.Expire), or
//	                 is discarded if the error feedback rule keeps no residual: the client's next
//	                 round, from a newer model, computes the same change again
//	refused or void  never decoded: it also returns to the residual (Codec.Return), or is
//	                 discarded like a late one (Client.DropsRefusals)
//	too large        refused for its norm: it is discarded, with the client's whole residual
//	cancelled        the round leaves no trace: the client's previous state is restored
//
// If the error feedback rule needs updates in order, all later updates return with a refused one,
// and their rounds are repeated. So at any moment the committed updates, the pending updates and
// the residual add up to all of the client's work, except what was discarded or cancelled.
package client

import (
	"maps"
	"slices"

	"weir/compress"
	"weir/ledger"
	"weir/protocol"
	"weir/vec"
)

// Client is the protocol state of one client. The zero value with a Codec is a new client.
type Client[T vec.Float] struct {
	Codec    *compress.Codec[T]
	Pipeline int // local.pipeline: how many updates may be pending while the client trains
	// Paced starts a pipelined round only after the round before it was assigned, and from that
	// assignment's base or a later version. See IsPaced.
	Paced bool
	// DropsRefusals discards a refused update if the error feedback rule keeps no residual.
	DropsRefusals bool
	// Ordinary is set if the size of the client's data cannot explain unusually large updates.
	Ordinary bool

	Memory  *compress.Memory[T] // error feedback state, including every pending update; nil until needed
	Pending []*Update           // oldest first
	Over    uint64              // rounds up to this one are finished, and are never trained again
	Working uint64              // the round in progress, or 0

	// The newest round that the ledger has assigned, and its base version.
	Seq, Base uint64
	Awaited   bool    // the ledger is waiting for that round's update
	Density   float64 // sparsification density of that update; 0 uses the config

	Assignments Assignments

	serverEpoch uint32 // the client's feedback epoch at the server

	Recent []Work[T] // recent deltas for predicted starts; see Remember

	State []byte // the trainer's state for the client's next round: problem.Report.State

	// Before is the undo state that a cancelled round restores. It is nil if rounds cannot be
	// cancelled, and after a restart; a cancelled update then returns to the residual.
	Before *Before[T]

	outcomes map[uint64]protocol.Outcome // the known outcomes of unfinished rounds, by sequence number
}

// Before is the undo state of a client: its state before its newest update.
type Before[T vec.Float] struct {
	Memory *compress.Memory[T]
	State  []byte
}

// Update is a client's encoded model update. It does not change while it is pending.
type Update struct {
	Seq, Base uint64
	Report    protocol.Report
	Frames    []byte // the concatenated frames; empty for a void (failed) round
	Ready     int64  // the earliest time to send the update, by the sender's clock
}

// Split returns the update's frames one by one. A void round has a single, empty frame.
func (u *Update) Split() (frames [][]byte) {
	if u.Report.Void > 0 {
		return [][]byte{nil}
	}
	for rest := u.Frames; len(rest) > 0; {
		n := compress.SizeOf(rest)
		frames = append(frames, rest[:n:n])
		rest = rest[n:]
	}
	return frames
}

// Newest returns the newest round that is pending, in progress or finished.
func (c *Client[T]) Newest() uint64 {
	switch n := len(c.Pending); {
	case c.Working > 0:
		return c.Working
	case n > 0:
		return max(c.Over, c.Pending[n-1].Seq)
	}
	return c.Over
}

// Begin starts the client's next round, if it may train one now. The round is in progress until
// Made or Abandon is called.
func (c *Client[T]) Begin() (seq uint64, ok bool) {
	newest := c.Newest()
	c.Follow()
	switch {
	case c.Working > 0 || len(c.Pending) > c.Pipeline:
		return 0, false
	case c.Awaited && c.Seq > newest:
		c.Working = c.Seq
	case c.Pipeline > 0 && c.Seq > 0 && (!c.Paced || newest <= c.Seq):
		c.Working = max(c.Seq, newest) + 1
	}
	return c.Working, c.Working > 0
}

// Follow resets the feedback memory if the server has reset its update memory and no earlier update
// is pending. Calling it right before encoding rescues a round that began before the reset, whose
// update the server could otherwise not decode.
func (c *Client[T]) Follow() {
	if c.Codec.Mean() && c.Memory != nil && len(c.Pending) == 0 && c.serverEpoch > c.Memory.Epoch() {
		c.Memory.Restart(c.serverEpoch)
	}
}

// Abandon ends the round in progress if its outcome is already final, and reports whether it did.
func (c *Client[T]) Abandon() bool {
	o, known := c.outcomes[c.Working]
	if known = known && o.Settled(); known {
		if len(c.Pending) == 0 { // otherwise Settle advances past the round
			c.finishRoundsUpTo(c.Working)
		}
		c.Working = 0
	}
	return known
}

// finishRoundsUpTo records that all rounds up to seq are finished.
func (c *Client[T]) finishRoundsUpTo(seq uint64) {
	c.Over = max(c.Over, seq)
	maps.DeleteFunc(c.outcomes, func(seq uint64, _ protocol.Outcome) bool { return seq <= c.Over })
}

// Cancelled reports whether the round in progress was cancelled.
func (c *Client[T]) Cancelled() bool { return c.Working > 0 && c.outcomes[c.Working].Cancelled() }

// Made ends the round in progress, and adds its update to the pending updates.
func (c *Client[T]) Made(u *Update) {
	c.Pending = append(c.Pending, u)
	c.Working = 0
}

// ToSend returns the next pending update that the leader would accept, given that the leader has
// all updates up to round delivered. That is the update that the ledger waits for, or with a
// pipeline a later one. It returns nil if there is none.
func (c *Client[T]) ToSend(delivered uint64) *Update {
	for _, u := range c.Pending {
		_, known := c.outcomes[u.Seq]
		switch {
		case known || u.Seq <= delivered:
		case u.Seq == c.Seq && c.Awaited, u.Seq > c.Seq && u.Seq <= c.Seq+uint64(c.Pipeline):
			return u
		default:
			return nil
		}
	}
	return nil
}

// Due returns the pending update that the ledger is waiting for, or nil.
func (c *Client[T]) Due() *Update {
	if u := c.ToSend(0); u != nil && u.Seq == c.Seq {
		return u
	}
	return nil
}

// Learn applies a notification from the leader. Notifications may be duplicated or reordered.
func (c *Client[T]) Learn(n protocol.Note) {
	switch {
	case n.Seq > c.Seq:
		c.Seq, c.Base, c.Awaited, c.Density = n.Seq, n.Base, n.Awaited, n.Density
		c.Assignments.add(Assignment{n.Seq, n.Steps, n.Budget, n.EarlySteps, n.Overlap})
	case n.Seq == c.Seq:
		c.Awaited = c.Awaited && n.Awaited // a finished round never becomes awaited again
	}
	c.serverEpoch = max(c.serverEpoch, n.Epoch)
	for _, o := range n.Outcomes {
		c.learnOutcome(o)
	}
}

func (c *Client[T]) learnOutcome(o protocol.Outcome) {
	old, known := c.outcomes[o.Seq]
	switch {
	case o.Seq <= c.Over || known && old.Settled():
		return // the outcome is already final
	case o.Verdict == ledger.Duplicate || known && o.Verdict != ledger.Admitted:
		return // the outcome of a resent duplicate
	case o.Reason == ledger.UnknownClient:
		return // the ledger had dropped the client; the next Sync reports the consequences
	}
	c.recordOutcome(o)
}

func (c *Client[T]) recordOutcome(o protocol.Outcome) {
	if c.outcomes == nil {
		c.outcomes = map[uint64]protocol.Outcome{}
	}
	c.outcomes[o.Seq] = o
	c.Awaited = c.Awaited && o.Seq != c.Seq
}

// Sync applies a complete notification, as in a heartbeat response. An assigned round that is
// neither awaited nor has an outcome is void, and counts as refused.
func (c *Client[T]) Sync(n protocol.Note) {
	c.Learn(n)
	lastFinished := lastFinishedRound(n)
	if c.Newest() == c.Over { // no update is pending and no round is in progress
		c.Over = max(c.Over, lastFinished)
	}
	markVoid := func(seq uint64) {
		if _, known := c.outcomes[seq]; !known && seq > c.Over && seq <= lastFinished {
			c.recordOutcome(protocol.Outcome{Seq: seq, Verdict: ledger.Refused})
		}
	}
	for _, u := range c.Pending {
		markVoid(u.Seq)
	}
	markVoid(c.Working)
}

// lastFinishedRound returns the newest round that a notification allows to be finished.
func lastFinishedRound(n protocol.Note) uint64 {
	if n.Awaited {
		return n.Seq - 1
	}
	return n.Seq
}

// Settled is an update that is no longer pending, with its final outcome.
type Settled struct {
	Update   *Update
	Outcome  protocol.Outcome
	Returned int // updates returned to the residual: this one, and possibly later ones
}

// Settle applies the outcome of the oldest pending update. It returns nil until that is final.
func (c *Client[T]) Settle() (*Settled, error) {
	if len(c.Pending) == 0 {
		return nil, nil //nolint:nilnil // nothing to settle
	}
	u := c.Pending[0]
	o, known := c.outcomes[u.Seq]
	if !known || !o.Settled() {
		return nil, nil //nolint:nilnil // nothing to settle yet
	}
	c.finishRoundsUpTo(u.Seq)
	before := c.Before
	c.Before = nil // if rounds can be cancelled, no other update is pending
	if o.Verdict == ledger.Admitted {
		c.Pending = c.Pending[1:]
		c.markRecentUpdateCommitted(u.Seq, o.Version)
		return &Settled{Update: u, Outcome: o}, nil
	}
	if o.Cancelled() && before != nil {
		c.Pending, c.Memory, c.State = nil, before.Memory, before.State
		return &Settled{Update: u, Outcome: o}, nil
	}
	returned, err := c.returnToResidual(u, o)
	return &Settled{u, o, returned}, err
}

// returnToResidual returns the oldest pending update to the error feedback residual, together with
// any later updates that cannot be decoded without it.
func (c *Client[T]) returnToResidual(u *Update, o protocol.Outcome) (returned int, err error) {
	returning, later := c.Pending[:1], c.Pending[1:]
	void := u.Report.Void > 0 // a void update has no content to return
	if o.Verdict == ledger.Refused && !void && c.Codec.Ordered() {
		returning, later = c.Pending, nil
	}
	c.Pending = later
	c.dropRecentDeltas(returning)
	late := o.Verdict == ledger.Late
	if void || late && (c.Codec.Mean() || !c.Codec.Owes()) { // the update memory counts a late update anyway
		return 0, nil
	}
	if c.DropsRefusals && !c.Codec.Owes() && o.Reason != ledger.TooLarge {
		return 0, nil
	}
	if c.Memory == nil {
		c.Memory = c.Codec.NewMemory(0)
	}
	if late {
		return 1, c.Codec.Expire(c.Memory, u.Frames, collectFrames(later)...)
	}
	err = c.Codec.Return(c.Memory, collectFrames(returning)...)
	if o.Reason == ledger.TooLarge {
		c.Memory.Refused()
		if c.Ordinary {
			c.Codec.Insist(c.Memory)
		}
		return 0, err
	}
	if o.Reason == ledger.OutOfStep && c.Codec.Mean() {
		c.Memory.Restart(max(c.serverEpoch, c.Memory.Epoch()+1))
	}
	return len(returning), err
}

// collectFrames returns the frames of the updates that are not void.
func collectFrames(updates []*Update) (all [][]byte) {
	for _, u := range updates {
		if u.Report.Void == 0 {
			all = append(all, u.Frames)
		}
	}
	return all
}

// Recognise reconciles the client's saved state with the ledger at a process's first contact, and
// reports whether the feedback memory is lost. The saved state is older than the ledger if it was
// restored from a backup, or if the machine lost power. Other updates have then followed the saved
// ones, so none of the saved ones may be resent. The ledger is older if the nodes were recovered
// from an earlier state. In both cases the client starts a new feedback memory in a new feedback
// epoch. With Codec.Mean, its first update then resets the server's update memory.
func (c *Client[T]) Recognise(n protocol.Note) (lost bool) {
	lastFinished := lastFinishedRound(n)
	ahead := c.Over > lastFinished || c.Newest() > lastFinished+1+uint64(c.Pipeline)
	if c.Memory != nil && !ahead && !c.isBehindLedger(n.Outcomes) {
		return false
	}
	epoch := n.Epoch
	if c.Memory != nil {
		epoch = max(epoch, c.Memory.Epoch())
	}
	if lost = len(n.Outcomes) > 0 || epoch > 0; lost {
		epoch++
	}
	if !c.Codec.Ordered() {
		epoch = 0
	}
	if ahead {
		c.Over = 0
	}
	c.Pending, c.Memory = nil, c.Codec.NewMemory(epoch)
	return lost
}

// isBehindLedger reports whether the ledger has decoded an update that the client does not know.
func (c *Client[T]) isBehindLedger(outcomes []protocol.Outcome) bool {
	return slices.ContainsFunc(outcomes, func(o protocol.Outcome) bool {
		return o.Verdict.Decoded() && o.Seq > c.Over && !slices.ContainsFunc(c.Pending, func(u *Update) bool {
			return u.Seq == o.Seq && protocol.Checksum(u.Frames) == o.Sum
		})
	})
}
