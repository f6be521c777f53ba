package ledger

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"weir/compress"
	"weir/vec"
)

// view is the content of a model's snapshot.
type view[T vec.Float] struct {
	rules   Rules
	newest  *Version[T]
	sum     windowSum[T]
	vectors [][]T     // the optimiser's, the exact model of a compressed downlink, and the update memory
	scalars []float64 // the optimiser's, the update memory's, and the weight of the window's statistics
	changes [][]T     // the window's updates; nil unless a program combines them
	cursors []compress.Cursor
	mirrors Mirrors[T]
}

// optimiserVectors is the smallest number of the optimiser's vectors in a snapshot; missing ones
// are empty.
const optimiserVectors = 2

// view returns the model's state with v as the newest version.
func (m *Model[T]) view(v *Version[T]) view[T] {
	all := slices.Clone(m.memory.Vectors)
	for len(all) < optimiserVectors {
		all = append(all, nil)
	}
	if m.down != nil && m.down.exact != nil {
		all = append(all, m.down.exact)
	}
	scalars := slices.Clone(m.memory.Scalars)
	if m.updates != nil {
		all = append(all, m.updates.total)
		if m.rules > FirstRules {
			all = append(all, m.updates.samples[:]...)
		}
		scalars = append(scalars, m.updates.admitted, float64(bit(m.updates.restart)))
	}
	if m.averages() {
		scalars = append(scalars, m.statistics.weight)
	}
	var changes [][]T
	if m.gathered != nil {
		changes = append([][]T{}, m.gathered.changes...)
	}
	return view[T]{m.rules, v, m.sum.view(), all, scalars, changes, m.cursors, m.mirrors}
}

// write writes the state. Equal models give equal bytes.
func (s view[T]) write(out io.Writer) error {
	w := append(make(writer, 0, 64+vectorPiece*vec.Size[T]()), snapshotVersion+byte(s.rules)) // room for writeVector
	w.uint(s.newest.Number, uint64(len(s.newest.X)))
	if err := writeVector(out, w, s.newest.X); err != nil {
		return err
	}
	w = w[:0]
	w.uint(uint64(len(s.newest.X)))
	if _, err := out.Write(w); err != nil {
		return err
	}
	if err := s.sum.pieces(func(piece []T) error { return writeVector(out, w[:0], piece) }); err != nil {
		return err
	}
	w = w[:0]
	for _, v := range s.vectors {
		w.uint(uint64(len(v)))
		if err := writeVector(out, w, v); err != nil {
			return err
		}
		w = w[:0]
	}
	w.floats(s.scalars)
	if s.changes != nil {
		w.uint(uint64(len(s.changes)))
		for _, change := range s.changes {
			if err := writeVector(out, w, change); err != nil {
				return err
			}
			w = w[:0]
		}
	}
	w.uint(uint64(len(s.cursors)))
	for i, at := range s.cursors {
		w.uint(uint64(at.Epoch), uint64(at.Step))
		if s.mirrors.Has(uint32(i)) {
			w.bytes(s.mirrors.Get(uint32(i)).Append(nil))
		} else {
			w.bytes(nil)
		}
		if _, err := out.Write(w); err != nil {
			return err
		}
		w = w[:0]
	}
	_, err := out.Write(w)
	return err
}

// vectorPiece is the number of values that writeVector writes at a time.
const vectorPiece = 1 << 13

// writeVector writes head and then v, in pieces. It allocates nothing if head has room for a piece.
func writeVector[T vec.Float](out io.Writer, head []byte, v []T) error {
	for {
		n := min(len(v), vectorPiece)
		head = vec.Append(head, v[:n])
		if _, err := out.Write(head); err != nil {
			return err
		}
		if v = v[n:]; len(v) == 0 {
			return nil
		}
		head = head[:0]
	}
}

// AppendSnapshot appends the whole state to dst. Equal models give equal bytes.
func (m *Model[T]) AppendSnapshot(dst []byte) []byte {
	b := bytes.NewBuffer(dst)
	must(0, m.WriteSnapshot(b))
	return b.Bytes()
}

// WriteSnapshot writes the output of AppendSnapshot in pieces.
func (m *Model[T]) WriteSnapshot(out io.Writer) error { return m.view(m.newest).write(out) }

// Frozen is a model at one moment. It shares the live model's vectors, which are copied before they
// change. So neither taking nor writing a snapshot stops the run.
type Frozen[T vec.Float] struct{ view view[T] }

// Freeze returns the present state of the model, at the cost of a few bytes for each client. Thaw
// ends it. Only one Frozen may exist at a time, and the mirrors must be in memory.
func (m *Model[T]) Freeze() (*Frozen[T], error) {
	store, ok := m.mirrors.(*inMemory[T])
	if !ok {
		return nil, fmt.Errorf("ledger: mirrors of %T cannot be frozen", m.mirrors)
	}
	m.frozen = true
	if m.gathered != nil {
		m.gathered.frozen = true
	}
	s := m.view(m.Hold(m.newest))
	s.sum = m.sum.freeze()
	s.cursors, s.mirrors = slices.Clone(s.cursors), store.freeze()
	return &Frozen[T]{s}, nil
}

// WriteTo writes the output that AppendSnapshot had at the moment of Freeze. It may run
// concurrently with the model.
func (f *Frozen[T]) WriteTo(out io.Writer) (int64, error) {
	counted := &counter{out: out}
	err := f.view.write(counted)
	return counted.n, err
}

type counter struct {
	out io.Writer
	n   int64
}

func (c *counter) Write(b []byte) (int, error) {
	n, err := c.out.Write(b)
	c.n += int64(n)
	return n, err
}

// Thaw ends a Freeze: vectors are no longer copied.
func (m *Model[T]) Thaw(f *Frozen[T]) {
	m.frozen = false
	m.sum.thaw()
	if store, ok := m.mirrors.(*inMemory[T]); ok {
		store.frozen = nil
	}
	m.Release(f.view.newest)
}

// own copies the vectors that a commit changes if a snapshot shares them.
func (m *Model[T]) own() {
	if !m.frozen {
		return
	}
	m.frozen = false
	for i, v := range m.memory.Vectors {
		m.memory.Vectors[i] = vec.Clone(v)
	}
	if m.down != nil {
		m.down.exact = vec.Clone(m.down.exact)
	}
	if m.updates != nil {
		m.updates.total = vec.Clone(m.updates.total)
	}
}
