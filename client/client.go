// Package client is one client's half of the protocol: which round the client works on next, which
// of its updates are pending, and what becomes of them. It takes values and returns values. Package
// worker drives it with goroutines, files and messages, package simulate with a virtual clock.
//
// # Rounds
//
// The ledger assigns a client one round after another. An update is pending from when it is made
// until its outcome is final. A client begins a round while at most local.pipeline of its updates
// are pending: without a pipeline only a round that is assigned, with one also the round after it.
//
// # Outcomes
//
// Outcomes may become known in any order. They are applied to the pending updates oldest first:
//
//	committed        the update is forgotten
//	late             decoded with weight 0: it returns to the client's error memory (Codec.Expire), or
//	                 is forgotten where the feedback rule keeps no debts: the client's next round, from
//	                 a newer model, asks for the same change again
//	refused or void  never decoded: it returns too (Codec.Return)
//	too large        refused for its size: it is forgotten, with all that the client owes
//	cancelled        the round leaves no trace: the client's state is that of before
//
// Where the feedback rule needs updates in order, all later ones return with a refused one, and
// their rounds are repeated. So at any moment the committed updates, the pending updates and the
// error memory add up to all work that the client has done, but for what was forgotten and
// cancelled.
package client

import (
	"maps"
	"slices"

	"weir/compress"
	"weir/ledger"
	"weir/protocol"
	"weir/vec"
)

// Client is one client. The zero value with a Codec is a new one.
type Client[T vec.Float] struct {
	Codec    *compress.Codec[T]
	Pipeline int // updates that may be pending while the client works: local.pipeline
	// Debts makes every late update, and every one that is too large, return to the memory, as in
	// runs with ledger.FirstRules.
	Debts bool
	// Ordinary tells that the client's data are no reason for updates far above the others'.
	Ordinary bool

	Memory  *compress.Memory[T] // includes every pending update; nil until the client needs one
	Pending []*Update           // oldest first
	Over    uint64              // rounds up to this one are over, and never worked again
	Working uint64              // the round in progress, or 0

	// The newest round that the ledger has assigned.
	Seq, Base uint64
	Awaited   bool    // the ledger waits for its update
	Density   float64 // of the update; 0 is as configured

	epoch uint32 // the client's feedback epoch at the server

	Recent []Work[T] // see Remember

	State []byte // what the client's next round of local work needs: problem.Report.State

	// Before is what a cancelled round leaves behind; nil where no round can be cancelled, and once
	// the process was restarted. An update that was cancelled then returns to the memory.
	Before *Before[T]

	outcomes map[uint64]protocol.Outcome // of rounds that are not over
}

// Before is the state of a client before its newest update.
type Before[T vec.Float] struct {
	Memory *compress.Memory[T]
	State  []byte
}

// Update is a client's update. It does not change while it is pending.
type Update struct {
	Seq, Base uint64
	Report    protocol.Report
	Frames    []byte // concatenated; empty for a void round
	Ready     int64  // when it may be sent, by the sender's clock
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

// Newest is the newest round that is pending, in progress or over.
func (c *Client[T]) Newest() uint64 {
	switch n := len(c.Pending); {
	case c.Working > 0:
		return c.Working
	case n > 0:
		return max(c.Over, c.Pending[n-1].Seq)
	}
	return c.Over
}

// Begin begins the client's next round, if there is one to work on now. The round is in progress
// until Made or Abandon.
func (c *Client[T]) Begin() (seq uint64, ok bool) {
	newest := c.Newest()
	c.Follow()
	switch {
	case c.Working > 0 || len(c.Pending) > c.Pipeline:
		return 0, false
	case c.Awaited && c.Seq > newest:
		c.Working = c.Seq
	case c.Pipeline > 0 && c.Seq > 0:
		c.Working = max(c.Seq, newest) + 1
	}
	return c.Working, c.Working > 0
}

// Follow restarts the feedback memory if the server has restarted its memory of all clients, and no
// update from before is pending. Right before an update is encoded it saves a round that began
// earlier: the server could not decode that update.
func (c *Client[T]) Follow() {
	if c.Codec.Mean() && c.Memory != nil && len(c.Pending) == 0 && c.epoch > c.Memory.Epoch() {
		c.Memory.Restart(c.epoch)
	}
}

// Abandon ends the round in progress if its outcome is known already, and reports whether it is.
func (c *Client[T]) Abandon() bool {
	o, known := c.outcomes[c.Working]
	if known = known && o.Settled(); known {
		if len(c.Pending) == 0 { // else Settle passes it
			c.end(c.Working)
		}
		c.Working = 0
	}
	return known
}

// end records that all rounds up to seq are over.
func (c *Client[T]) end(seq uint64) {
	c.Over = max(c.Over, seq)
	maps.DeleteFunc(c.outcomes, func(seq uint64, _ protocol.Outcome) bool { return seq <= c.Over })
}

// Cancelled reports whether the round in progress was cancelled.
func (c *Client[T]) Cancelled() bool { return c.Working > 0 && c.outcomes[c.Working].Cancelled() }

// Made ends the round in progress: its update is pending.
func (c *Client[T]) Made(u *Update) {
	c.Pending = append(c.Pending, u)
	c.Working = 0
}

// ToSend returns the next pending update that the leader accepts, if the leader holds all updates
// up to round delivered. That is the update that the ledger waits for, or with a pipeline one after
// it.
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

// Due is the pending update that the ledger waits for, or nil.
func (c *Client[T]) Due() *Update {
	if u := c.ToSend(0); u != nil && u.Seq == c.Seq {
		return u
	}
	return nil
}

// Learn takes in news of the client. News may come repeatedly and in any order.
func (c *Client[T]) Learn(n protocol.Note) {
	switch {
	case n.Seq > c.Seq:
		c.Seq, c.Base, c.Awaited, c.Density = n.Seq, n.Base, n.Awaited, n.Density
	case n.Seq == c.Seq:
		c.Awaited = c.Awaited && n.Awaited // once it is over, it stays so
	}
	c.epoch = max(c.epoch, n.Epoch)
	for _, o := range n.Outcomes {
		c.learnOutcome(o)
	}
}

func (c *Client[T]) learnOutcome(o protocol.Outcome) {
	old, known := c.outcomes[o.Seq]
	switch {
	case o.Seq <= c.Over || known && old.Settled():
		return // old news
	case o.Verdict == ledger.Duplicate || known && o.Verdict != ledger.Admitted:
		return // news of a copy
	case o.Reason == ledger.UnknownClient:
		return // the ledger took the client for gone; the next Sync has the consequences
	}
	c.decide(o)
}

func (c *Client[T]) decide(o protocol.Outcome) {
	if c.outcomes == nil {
		c.outcomes = map[uint64]protocol.Outcome{}
	}
	c.outcomes[o.Seq] = o
	c.Awaited = c.Awaited && o.Seq != c.Seq
}

// Sync takes in complete news: an assigned round that is neither awaited nor has an outcome is
// void.
func (c *Client[T]) Sync(n protocol.Note) {
	c.Learn(n)
	over := newestOver(n)
	if c.Newest() == c.Over { // nothing of this client is among the rounds that are over
		c.Over = max(c.Over, over)
	}
	void := func(seq uint64) {
		if _, known := c.outcomes[seq]; !known && seq > c.Over && seq <= over {
			c.decide(protocol.Outcome{Seq: seq, Verdict: ledger.Refused})
		}
	}
	for _, u := range c.Pending {
		void(u.Seq)
	}
	void(c.Working)
}

// newestOver is the newest round that may be over.
func newestOver(n protocol.Note) uint64 {
	if n.Awaited {
		return n.Seq - 1
	}
	return n.Seq
}

// Settled is an update that is no longer pending.
type Settled struct {
	Update   *Update
	Outcome  protocol.Outcome
	Returned int // updates that went back into the memory: this one, and maybe those after it
}

// Settle applies the outcome of the oldest pending update. It returns nil while that is not final.
func (c *Client[T]) Settle() (*Settled, error) {
	if len(c.Pending) == 0 {
		return nil, nil //nolint:nilnil // nothing to settle
	}
	u := c.Pending[0]
	o, known := c.outcomes[u.Seq]
	if !known || !o.Settled() {
		return nil, nil //nolint:nilnil // see above
	}
	c.end(u.Seq)
	before := c.Before
	c.Before = nil // where rounds can be cancelled, no other update is pending
	if o.Verdict == ledger.Admitted {
		c.Pending = c.Pending[1:]
		c.committed(u.Seq, o.Version)
		return &Settled{Update: u, Outcome: o}, nil
	}
	if o.Cancelled() && before != nil {
		c.Pending, c.Memory, c.State = nil, before.Memory, before.State
		return &Settled{Update: u, Outcome: o}, nil
	}
	returned, err := c.takeBack(u, o)
	return &Settled{u, o, returned}, err
}

// takeBack returns the oldest pending update to the memory, with those after it if they cannot be
// decoded without it.
func (c *Client[T]) takeBack(u *Update, o protocol.Outcome) (returned int, err error) {
	back, later := c.Pending[:1], c.Pending[1:]
	void := u.Report.Void > 0 // there is nothing to return
	if o.Verdict == ledger.Refused && !void && c.Codec.Ordered() {
		back, later = c.Pending, nil
	}
	c.Pending = later
	c.forget(back)
	late := o.Verdict == ledger.Late
	if void || late && (c.Codec.Mean() || !c.Codec.Owes() && !c.Debts) { // Mean weighs it all the same
		return 0, nil
	}
	if c.Memory == nil {
		c.Memory = c.Codec.NewMemory(0)
	}
	if late {
		return 1, c.Codec.Expire(c.Memory, u.Frames, frames(later)...)
	}
	if o.Reason == ledger.TooLarge && c.Debts {
		c.Memory.RaiseCaution()
	}
	err = c.Codec.Return(c.Memory, frames(back)...)
	if o.Reason == ledger.TooLarge && !c.Debts {
		if c.Memory.Refused(); c.Ordinary {
			c.Codec.Insist(c.Memory)
		}
		return 0, err
	}
	if o.Reason == ledger.OutOfStep && c.Codec.Mean() {
		c.Memory.Restart(max(c.epoch, c.Memory.Epoch()+1))
	}
	return len(back), err
}

// frames returns the frames of the updates that are not void.
func frames(updates []*Update) (all [][]byte) {
	for _, u := range updates {
		if u.Report.Void == 0 {
			all = append(all, u.Frames)
		}
	}
	return all
}

// Recognise compares the client's saved state with the ledger at the first contact of a process,
// and reports whether the feedback memory is lost. The saved state is older than the ledger if it
// was restored from a copy, or if the machine lost power. Other updates have then followed the
// saved ones, so none of the saved ones may be resent. The ledger is older after a rescue. In both
// cases a new memory begins, in a new feedback epoch. With Codec.Mean its first update restarts the
// server's memory.
func (c *Client[T]) Recognise(n protocol.Note) (lost bool) {
	over := newestOver(n)
	ahead := c.Over > over || c.Newest() > over+1+uint64(c.Pipeline)
	if c.Memory != nil && !ahead && !c.outgrown(n.Outcomes) {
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

// outgrown reports whether the ledger has decoded an update that the client does not know.
func (c *Client[T]) outgrown(outcomes []protocol.Outcome) bool {
	return slices.ContainsFunc(outcomes, func(o protocol.Outcome) bool {
		return o.Verdict.Decoded() && o.Seq > c.Over && !slices.ContainsFunc(c.Pending, func(u *Update) bool {
			return u.Seq == o.Seq && protocol.Checksum(u.Frames) == o.Sum
		})
	})
}
