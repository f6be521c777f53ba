package ledger

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"weir/compress"
	"weir/internal/semantics"
	"weir/internal/wire"
	"weir/vec"
)

// Restore loads a snapshot of a model with the same configuration. For any other bytes it returns
// ErrSnapshot, and the model is unusable.
func (m *Model[T]) Restore(snapshot []byte) error { return m.ReadSnapshot(bytes.NewReader(snapshot)) }

// ReadSnapshot is like Restore, and reads in to its end. It decodes the model's vectors in place,
// so restoring takes no more memory than the model itself.
func (m *Model[T]) ReadSnapshot(in io.Reader) error {
	head, err := io.ReadAll(io.LimitReader(in, 1+8)) // the format and the version's number
	if err != nil {
		return err
	}
	r, rules, err := openSnapshot(head)
	if err != nil {
		return err
	}
	if m.semanticsVersion != rules {
		m.semanticsVersion = rules
		m.allocateGoodVersion()
	}
	next := m.newestVersion
	if next.refCount > 1 {
		next = &Version[T]{X: make([]T, len(next.X)), refCount: 1}
	}
	next.Number, next.Bytes = r.Uint64(), 0
	if err := m.readVectors(in, next); err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	if m.noise != nil {
		if err := m.noise.ReadSnapshot(in); err != nil {
			return fmt.Errorf("%w: %w", ErrSnapshot, err)
		}
	}
	rest, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	return m.restoreScalarsAndClients(wire.Reader{Rest: rest}, next)
}

// readVectors reads the parameters of next and the model's other vectors, each after its length.
func (m *Model[T]) readVectors(in io.Reader, next *Version[T]) error {
	all := append([][]T{next.X, m.sum.materialise()}, m.snapshotView(next).stateVectors...)
	for i, v := range all {
		var length uint64
		if err := binary.Read(in, binary.LittleEndian, &length); err != nil {
			return err
		}
		// The last vector is the slow clients' part, which may be empty.
		if u := m.updateMemory; u != nil && semantics.Has(m.semanticsVersion, semantics.LimitedReuse) && i == len(all)-1 {
			if v = nil; length > 0 {
				v = make([]T, len(next.X))
			}
			u.slowEstimateSum = v
		}
		if length != uint64(len(v)) {
			return fmt.Errorf("a stored vector has %d values, expected %d", length, len(v))
		}
		if err := readValues(in, v); err != nil {
			return err
		}
	}
	return nil
}

func readValues[T vec.Float](in io.Reader, v []T) error {
	buffer := make([]byte, min(len(v), writeChunkLen)*vec.Size[T]())
	for chunk := range slices.Chunk(v, writeChunkLen) {
		b := buffer[:len(chunk)*vec.Size[T]()]
		if _, err := io.ReadFull(in, b); err != nil {
			return err
		}
		vec.Read(chunk, b)
	}
	return nil
}

// restoreScalarsAndClients decodes what follows the vectors, and makes next the newest version.
func (m *Model[T]) restoreScalarsAndClients(r wire.Reader, next *Version[T]) error {
	r.Floats(m.optimiserState.Scalars)
	if m.updateMemory != nil {
		m.updateMemory.windowSampleCount, m.updateMemory.resetPending = r.Float(), r.Float() != 0
	}
	if m.averagesStatistics() {
		m.statistics.totalWeight = r.Float()
	}
	if m.updateBuffer != nil {
		m.updateBuffer.restore(&r, len(next.X))
	}
	m.feedbackCursors = make([]compress.Cursor, r.Count(3*8))
	for i := range m.feedbackCursors {
		m.feedbackCursors[i] = compress.Cursor{Epoch: uint32(r.Uint64()), Step: uint32(r.Uint64())}
		if b := r.Take(r.Count(1)); len(b) > 0 {
			mirror, err := m.codec.RestoreMirror(b)
			if err != nil {
				return fmt.Errorf("%w: %w", ErrSnapshot, err)
			}
			m.mirrors.Set(uint32(i), mirror)
		}
	}
	if r.Failed || len(r.Rest) > 0 {
		return fmt.Errorf("%w: the model state is truncated or has trailing bytes", ErrSnapshot)
	}
	m.newestVersion = next
	return nil
}
