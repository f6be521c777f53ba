package ledger

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"weir/aggregate"
	"weir/compress"
	"weir/internal/wire"
	"weir/outer"
	"weir/vec"
)

// Machine is the whole replicated state: the ledger and the model.
type Machine[T vec.Float] struct {
	Ledger *Ledger
	Model  *Model[T]
}

// NewMachine returns a machine at version 0.
func NewMachine[T vec.Float](c Config, updates compress.Config, optimiser outer.Optimiser, start []T) (*Machine[T], error) {
	l, err := New(c)
	if err != nil {
		return nil, err
	}
	m, err := NewModel(updates, c.Seed, optimiser, start)
	if err != nil {
		return nil, err
	}
	if use, remembers := c.Aggregate.Memory.(aggregate.MeanMemory); remembers {
		m.remember(use)
	}
	if l.Gathers() {
		m.gathers()
	}
	m.rules, m.measure = c.Rules, l.Measures()
	return &Machine[T]{l, m}, nil
}

// Apply verifies, decides on and applies one command. Update holds the frames of an admit, maybe in
// several pieces. A version that is not finite stops the run. The decision is valid until the next
// call.
func (m *Machine[T]) Apply(c Command, update ...[]byte) *Decision {
	var frames []compress.Frame
	if m.measures(c) {
		frames, c.Fault = m.Model.Check(c, update...)
	}
	return m.apply(c, frames)
}

// Admit is Apply for an admit whose frames were verified before.
func (m *Machine[T]) Admit(c Command, frames []compress.Frame) *Decision {
	if m.measures(c) {
		c.Fault = m.Model.checkVerified(c, frames)
	}
	return m.apply(c, frames)
}

// measures reports whether the decision depends on the update. The ledger refuses an unknown client
// in any case.
func (m *Machine[T]) measures(c Command) bool {
	return c.Kind == Admit && c.Fault == None && m.Ledger.Known(c.Client)
}

func (m *Machine[T]) apply(c Command, frames []compress.Frame) *Decision {
	if m.measures(c) {
		c.Norm = m.Model.Norm(frames)
	}
	d := m.Ledger.Apply(c)
	if c.Kind == Retire && m.Ledger.Samples(c.Client) == 0 || d.Regrets {
		m.Model.forget(c.Client)
	}
	switch gathers := m.Model.gathered != nil; {
	case gathers && d.Verdict == Admitted:
		m.Model.gather(frames)
	case d.Verdict.Decoded():
		m.Model.Decode(frames, d.Weight, m.Ledger.Samples(c.Client))
	}
	m.commit(d)
	return d
}

// commit makes the version of a decision, if it has one.
func (m *Machine[T]) commit(d *Decision) {
	if d.Commit != nil {
		rate := d.Commit.Rate * m.Ledger.config.Schedule.Factor(d.Commit.Version-1)
		if u := m.Model.updates; u != nil { // by the rules, which a snapshot may have changed
			u.uptake = m.Ledger.Uptake()
		}
		m.Model.Commit(d.Commit.Scale, rate, float64(m.Ledger.samples))
		m.settle(d)
	}
}

// settle tells the ledger of the newest version what its later decisions need.
func (m *Machine[T]) settle(d *Decision) {
	if m.Ledger.Measures() {
		m.Ledger.Moved(m.Model.moved)
	}
	if m.Ledger.Compares() {
		m.Ledger.Turned(m.Model.updates.turn(m.Model.sample))
	}
	if m.Model.diverged {
		m.Ledger.stop(d, "diverged")
	}
}

// Digest is the SHA-256 of ledger and model, in hexadecimal.
func (m *Machine[T]) Digest() string {
	h := sha256.New()
	h.Write(m.Ledger.AppendSnapshot(nil))
	h.Write(m.Model.AppendSnapshot(nil))
	return hex.EncodeToString(h.Sum(nil))
}

// AppendEntry appends an entry of a recorded log to dst: a command and, for an admit, its frames.
func AppendEntry(dst []byte, c *Command, update []byte) []byte {
	dst = c.Append(dst)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(update)))
	return append(dst, update...)
}

// NextEntry decodes the entry at the start of a recorded log. The update shares the log's bytes.
func NextEntry(log []byte) (c Command, update, rest []byte, err error) {
	c, log, err = DecodeCommand(log)
	if err != nil {
		return Command{}, nil, nil, err
	}
	r := wire.Reader{Rest: log}
	if update = r.Take(int(r.Uint32())); r.Failed {
		return Command{}, nil, nil, fmt.Errorf("%w: its update is cut short", ErrCommand)
	}
	return c, update, r.Rest, nil
}
