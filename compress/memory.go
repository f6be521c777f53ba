package compress

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"weir/vec"
)

// Memory is one client's state under its feedback rule. Vectors are allocated when they are first
// needed, so it is small until the client sends an update.
type Memory[T vec.Float] struct {
	e     []T // ec, econtrol: the error still to be sent; other rules: returned updates to send again
	h     []T // ef21, ef21m, econtrol: the estimate of g that the server mirrors
	v     []T // ef21m: the running mean of g
	epoch uint32
	steps uint32 // updates made in this epoch, under a rule with h
	guard guard

	caution uint8 // the higher, the less of the owed content the next update holds: see Refused
}

// NewMemory returns an empty memory: with epoch 0 for a new client, and with an epoch above all
// earlier ones for a client that has lost its memory.
func (c *Codec[T]) NewMemory(epoch uint32) *Memory[T] {
	return &Memory[T]{epoch: epoch, guard: guard{eta: min(c.Contraction(), autoEta)}}
}

// Epoch is the feedback epoch of the client's next update.
func (m *Memory[T]) Epoch() uint32 { return m.epoch }

// Estimate is h, equal to the server's mirror once that has decoded every update; nil before the
// first. It is read-only and valid until the next call.
func (m *Memory[T]) Estimate() []T { return m.h }

// Owed is e, the error that is still to be sent; nil is 0. It is read-only and valid until the next
// call.
func (m *Memory[T]) Owed() []T { return m.e }

// Clone returns a copy of the memory.
func (m *Memory[T]) Clone() *Memory[T] {
	next := *m
	next.e, next.h, next.v = slices.Clone(m.e), slices.Clone(m.h), slices.Clone(m.v)
	return &next
}

// begin prepares the step for one update, and returns the update's epoch and number within it.
func (c *Codec[T]) begin(s *step[T], m *Memory[T], g []T) (epoch, step uint32) {
	s.rule, s.traits, s.marked = c.rule, c.traits, false
	s.g, s.e, s.h, s.v = g, nil, nil, nil
	s.gg, s.pp, s.ee = 0, 0, 0
	if m == nil {
		if c.owes || c.estimates {
			panic("compress: this feedback rule needs a memory")
		}
		return 0, 0
	}
	if c.estimates && m.h == nil {
		m.h = make([]T, c.dim)
	}
	if c.owes && m.e == nil {
		m.e = make([]T, c.dim)
	}
	if !c.owes && m.e != nil {
		vec.Add(m.e, g)
		s.g = m.e
	}
	s.e, s.h = m.e, m.h
	c.rule.begin(s, m)
	return m.epoch, m.steps
}

// sent records that an update was encoded.
func (m *Memory[T]) sent(t traits) {
	if t.estimates {
		m.steps++
	}
	if !t.owes {
		m.e = nil // it went with the update
	}
}

// Return takes back updates that the server never decoded, oldest first. Their content is part of
// the next update. Under a rule with h no later update can be decoded either, so the updates must
// be all from the first one not decoded to the client's newest. Without any update, Return only
// resets h.
//
// With memory per-client a new feedback epoch begins. With memory mean the client steps back to the
// h that is part of the server's mean, and the next update replaces the returned ones. Under rule
// forget the updates are dropped.
func (c *Codec[T]) Return(m *Memory[T], updates ...[]byte) error {
	if err := c.checkRun(m, updates); err != nil {
		return fmt.Errorf("return update: %w", err)
	}
	if c.forgets {
		return nil
	}
	if !c.estimates {
		for _, u := range updates {
			c.addUpdate(m.owing(c.dim), 1, u)
		}
		return nil
	}
	for i := range updates {
		if !c.mean {
			vec.Add(m.owing(c.dim), m.h) // what this update decodes to is h after it
		}
		c.addUpdate(m.h, -1, updates[len(updates)-1-i])
	}
	m.steps -= uint32(len(updates))
	if !c.mean {
		m.Restart(m.epoch + 1)
	}
	return nil
}

// Restart begins a feedback epoch, with h = 0.
func (m *Memory[T]) Restart(epoch uint32) {
	clear(m.h)
	m.epoch, m.steps = epoch, 0
}

// Expire takes back an update that the server decoded with weight 0. Its content is part of the
// next update. Later are the client's updates after it, oldest first, whatever their outcome.
func (c *Codec[T]) Expire(m *Memory[T], update []byte, later ...[]byte) error {
	if !c.estimates {
		return c.Return(m, update)
	}
	if err := c.checkRun(m, append([][]byte{update}, later...)); err != nil {
		return fmt.Errorf("expire update: %w", err)
	}
	e := m.owing(c.dim)
	vec.Add(e, m.h)
	for _, u := range later {
		c.addUpdate(e, -1, u)
	}
	return nil
}

// owing returns e, allocated if needed.
func (m *Memory[T]) owing(dim int) []T {
	if m.e == nil {
		m.e = make([]T, dim)
	}
	return m.e
}

// errRun is returned by Return and Expire for updates that do not run up to the client's newest.
var errRun = errors.New("not the updates up to the client's newest, in order")

// checkRun verifies updates; under a rule with h they must run up to the client's newest without a
// gap.
func (c *Codec[T]) checkRun(m *Memory[T], updates [][]byte) error {
	for i, u := range updates {
		h, err := c.Check(u)
		if err != nil {
			return err
		}
		if c.estimates && (h.Epoch != m.epoch || int64(h.Step) != int64(m.steps)-int64(len(updates)-i)) {
			return fmt.Errorf("%w: step %d of epoch %d, the client has made %d of epoch %d", errRun, h.Step, h.Epoch, m.steps, m.epoch)
		}
	}
	return nil
}

// addUpdate adds weight times the differences in a verified update to y.
func (c *Codec[T]) addUpdate(y []T, weight T, update []byte) {
	for len(update) > 0 {
		f, rest, err := c.Parse(update)
		if err != nil {
			panic(err) // it has been checked
		}
		if !f.HasValues() {
			c.coder(f.Fragment).add(y[f.Offset:][:f.Length], weight, f)
		}
		update = rest
	}
}

// Size is the length of the encoded memory.
func (m *Memory[T]) Size() int {
	return memoryHeader + (len(m.e)+len(m.h)+len(m.v))*vec.Size[T]()
}

// Append appends the encoded memory to dst, for RestoreMemory.
func (m *Memory[T]) Append(dst []byte) []byte {
	dst = m.appendHead(dst)
	for _, x := range [][]T{m.e, m.h, m.v} {
		dst = vec.Append(dst, x)
	}
	return dst
}

// Write writes the bytes that Append appends.
func (m *Memory[T]) Write(w io.Writer) error {
	_, err := w.Write(m.appendHead(nil))
	for _, x := range [][]T{m.e, m.h, m.v} {
		if err == nil {
			err = vec.Write(w, x)
		}
	}
	return err
}

func (m *Memory[T]) appendHead(dst []byte) []byte {
	le := binary.LittleEndian
	dst = append(dst, formatVersion, byte(vec.Size[T]()), present(m.e)|present(m.h)<<1|present(m.v)<<2|m.caution<<3, byte(m.guard.count))
	dst = le.AppendUint32(dst, m.epoch)
	dst = le.AppendUint32(dst, m.steps)
	dst = le.AppendUint64(dst, math.Float64bits(m.guard.eta))
	return le.AppendUint64(dst, math.Float64bits(m.guard.start))
}

func present[T vec.Float](x []T) byte {
	if x == nil {
		return 0
	}
	return 1
}

const memoryHeader = 28

// RestoreMemory decodes what Append appended. For anything else it returns ErrTruncated, ErrVersion,
// ErrLayout or ErrNotFinite, wrapped.
func (c *Codec[T]) RestoreMemory(b []byte) (*Memory[T], error) {
	vectors, err := c.restore(b, memoryHeader, 3, maxCaution)
	if err != nil {
		return nil, fmt.Errorf("restore feedback memory: %w", err)
	}
	le := binary.LittleEndian
	return &Memory[T]{
		e: vectors[0], h: vectors[1], v: vectors[2], epoch: le.Uint32(b[4:]), steps: le.Uint32(b[8:]),
		guard: guard{
			eta: math.Float64frombits(le.Uint64(b[12:])), start: math.Float64frombits(le.Uint64(b[20:])), count: int(b[3]),
		},
		caution: b[2] >> 3,
	}, nil
}

// restore decodes the vectors after a header of the given size; absent ones are nil. The bits of
// the flags above those for the vectors hold a number, at most extra.
func (c *Codec[T]) restore(b []byte, header, count int, extra byte) ([]([]T), error) {
	if len(b) < header {
		return nil, ErrTruncated
	}
	if b[0] != formatVersion {
		return nil, fmt.Errorf("%w: %d", ErrVersion, b[0])
	}
	flags, size := b[2], c.dim*vec.Size[T]()
	vectors := make([][]T, count)
	rest := b[header:]
	for i := range vectors {
		if flags>>i&1 == 0 {
			continue
		}
		if len(rest) < size {
			return nil, ErrTruncated
		}
		if !vec.FiniteBytes[T](rest[:size]) {
			return nil, ErrNotFinite
		}
		vectors[i] = make([]T, c.dim)
		vec.Read(vectors[i], rest)
		rest = rest[size:]
	}
	if int(b[1]) != vec.Size[T]() || flags>>count > extra || len(rest) > 0 {
		return nil, fmt.Errorf("%w: %d bytes for %d parameters", ErrLayout, len(b), c.dim)
	}
	return vectors, nil
}
