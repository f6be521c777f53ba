package ledger

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"weir/compress"
	"weir/internal/semantics"
	"weir/privacy"
	"weir/vec"
)

// modelSnapshot references the parts of a Model that a snapshot stores.
type modelSnapshot[T vec.Float] struct {
	semanticsVersion Rules
	newestVersion    *Version[T]
	sum              windowSum[T]
	stateVectors     [][]T     // optimiser state, the exact model of a compressed downlink, and the update memory
	stateScalars     []float64 // optimiser state, update memory state, and the total weight of the window's statistics
	bufferedUpdates  [][]T     // the window's individual updates; nil unless an external program aggregates them
	feedbackCursors  []compress.Cursor
	mirrors          Mirrors[T]
	noise            *privacy.Mechanism[T] // nil without client-level privacy
}

// minOptimiserVectors is the minimum number of optimiser vectors in a snapshot. An optimiser with
// fewer is padded with empty vectors.
const minOptimiserVectors = 2

// snapshotView returns the model's state, without copying vectors, with v as the newest version.
func (m *Model[T]) snapshotView(v *Version[T]) modelSnapshot[T] {
	all := slices.Clone(m.optimiserState.Vectors)
	for len(all) < minOptimiserVectors {
		all = append(all, nil)
	}
	if m.compressesVersions() {
		all = append(all, m.downlink.exactModel)
	}
	scalars := slices.Clone(m.optimiserState.Scalars)
	if m.updateMemory != nil {
		all = append(all, m.updateMemory.weightedEstimateSum)
		if semantics.Has(m.semanticsVersion, semantics.AdaptiveStep) {
			all = append(all, m.updateMemory.subsamples[:]...)
		}
		if semantics.Has(m.semanticsVersion, semantics.LimitedReuse) {
			all = append(all, m.updateMemory.initialSample, m.updateMemory.slowEstimateSum)
		}
		scalars = append(scalars, m.updateMemory.windowSampleCount, float64(boolToUint(m.updateMemory.resetPending)))
	}
	if m.averagesStatistics() {
		scalars = append(scalars, m.statistics.totalWeight)
	}
	var changes [][]T
	if m.updateBuffer != nil {
		changes = append([][]T{}, m.updateBuffer.deltas...)
	}
	var noise *privacy.Mechanism[T]
	if m.noise != nil {
		noise = m.noise.View()
	}
	return modelSnapshot[T]{m.semanticsVersion, v, m.sum.shallowCopy(), all, scalars, changes, m.feedbackCursors, m.mirrors, noise}
}

// write encodes the snapshot to out. Equal models produce equal bytes.
func (s modelSnapshot[T]) write(out io.Writer) error {
	// The buffer has the capacity that writeVector needs for one chunk.
	w := append(make(snapshotWriter, 0, 64+writeChunkLen*vec.Size[T]()), baseSnapshotFormat+byte(s.semanticsVersion))
	w.putUints(s.newestVersion.Number, uint64(len(s.newestVersion.X)))
	if err := writeVector(out, w, s.newestVersion.X); err != nil {
		return err
	}
	w = w[:0]
	w.putUints(uint64(len(s.newestVersion.X)))
	if _, err := out.Write(w); err != nil {
		return err
	}
	if err := s.sum.forEachTile(func(piece []T) error { return writeVector(out, w[:0], piece) }); err != nil {
		return err
	}
	w = w[:0]
	for _, v := range s.stateVectors {
		w.putUints(uint64(len(v)))
		if err := writeVector(out, w, v); err != nil {
			return err
		}
		w = w[:0]
	}
	if s.noise != nil {
		if err := s.noise.WriteSnapshot(out); err != nil {
			return err
		}
	}
	w.putFloats(s.stateScalars)
	if s.bufferedUpdates != nil {
		w.putUints(uint64(len(s.bufferedUpdates)))
		for _, change := range s.bufferedUpdates {
			if err := writeVector(out, w, change); err != nil {
				return err
			}
			w = w[:0]
		}
	}
	w.putUints(uint64(len(s.feedbackCursors)))
	for i, at := range s.feedbackCursors {
		w.putUints(uint64(at.Epoch), uint64(at.Step))
		if s.mirrors.Has(uint32(i)) {
			w.putBytes(s.mirrors.Get(uint32(i)).Append(nil))
		} else {
			w.putBytes(nil)
		}
		if _, err := out.Write(w); err != nil {
			return err
		}
		w = w[:0]
	}
	_, err := out.Write(w)
	return err
}

// writeChunkLen is the number of values that writeVector writes at a time.
const writeChunkLen = 1 << 13

// writeVector writes head and then v, in chunks. It does not allocate if head has the capacity for
// a chunk.
func writeVector[T vec.Float](out io.Writer, head []byte, v []T) error {
	for {
		n := min(len(v), writeChunkLen)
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

// AppendSnapshot appends the model's encoded state to dst. Equal models produce equal bytes.
func (m *Model[T]) AppendSnapshot(dst []byte) []byte {
	b := bytes.NewBuffer(dst)
	must(0, m.WriteSnapshot(b))
	return b.Bytes()
}

// WriteSnapshot streams the same bytes as AppendSnapshot to out.
func (m *Model[T]) WriteSnapshot(out io.Writer) error {
	return m.snapshotView(m.newestVersion).write(out)
}

// Frozen is a copy-on-write snapshot of a Model. It shares the live model's vectors, which the
// model copies before changing them, so neither taking nor writing a snapshot blocks the run.
type Frozen[T vec.Float] struct{ snapshot modelSnapshot[T] }

// Freeze takes a copy-on-write snapshot, at the cost of a few bytes per client. Thaw releases it.
// Only one Frozen may exist at a time, and the mirrors must be stored in memory.
func (m *Model[T]) Freeze() (*Frozen[T], error) {
	store, ok := m.mirrors.(*inMemoryMirrors[T])
	if !ok {
		return nil, fmt.Errorf("ledger: cannot take a copy-on-write snapshot: the mirror store %T is not in memory", m.mirrors)
	}
	m.sharedWithSnapshot = true
	if m.updateBuffer != nil {
		m.updateBuffer.sharedWithSnapshot = true
	}
	if m.noise != nil {
		m.noise.SetShared(true)
	}
	s := m.snapshotView(m.Hold(m.newestVersion))
	s.sum = m.sum.freeze()
	s.feedbackCursors, s.mirrors = slices.Clone(s.feedbackCursors), store.freeze()
	return &Frozen[T]{s}, nil
}

// WriteTo writes the bytes that AppendSnapshot would have returned at the time of Freeze. It may
// run concurrently with changes to the model.
func (f *Frozen[T]) WriteTo(out io.Writer) (int64, error) {
	counted := &countingWriter{out: out}
	err := f.snapshot.write(counted)
	return counted.bytesWritten, err
}

type countingWriter struct {
	out          io.Writer
	bytesWritten int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.out.Write(b)
	c.bytesWritten += int64(n)
	return n, err
}

// Thaw releases the snapshot that Freeze took, so that the model stops copying on write.
func (m *Model[T]) Thaw(f *Frozen[T]) {
	m.sharedWithSnapshot = false
	m.sum.thaw()
	if m.noise != nil {
		m.noise.SetShared(false)
	}
	if store, ok := m.mirrors.(*inMemoryMirrors[T]); ok {
		store.sharedWithSnapshot = nil
	}
	m.Release(f.snapshot.newestVersion)
}

// copyOnWrite clones the vectors that a commit modifies, if a snapshot shares them.
func (m *Model[T]) copyOnWrite() {
	if !m.sharedWithSnapshot {
		return
	}
	m.sharedWithSnapshot = false
	for i, v := range m.optimiserState.Vectors {
		m.optimiserState.Vectors[i] = vec.Clone(v)
	}
	if m.downlink != nil {
		m.downlink.exactModel = vec.Clone(m.downlink.exactModel)
	}
	if u := m.updateMemory; u != nil {
		u.weightedEstimateSum = vec.Clone(u.weightedEstimateSum)
		u.subsamples = [2][]T{slices.Clone(u.subsamples[0]), slices.Clone(u.subsamples[1])}
		if u.slowEstimateSum != nil {
			u.slowEstimateSum = vec.Clone(u.slowEstimateSum)
		}
	}
}
