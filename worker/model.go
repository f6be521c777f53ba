package worker

import (
	"errors"
	"fmt"

	"weir/compress"
	"weir/config"
	"weir/ledger"
	"weir/protocol"
	"weir/selection"
	"weir/vec"
)

// modelVersion is a reference-counted, immutable version of the global model.
type modelVersion[T vec.Float] struct {
	ledger.Version[T]
	direction selection.Direction[T] // the direction in which the model moved to this version; nil if unused
	refCount  int
}

// modelCache holds the model versions on this worker: the newest, shared by all clients, and older
// ones that rounds still use as their base.
type modelCache[T vec.Float] struct {
	newest         *modelVersion[T] // nil before the first download
	previous       *modelVersion[T] // the previous newest version, kept only for predicted starts
	vectors        *vectorPool[T]
	fullModelBytes int // size of a full model download

	keepPrevious   bool // keep the previous version, for predicted starts
	trackDirection bool // selection compares updates with the model's direction
	// isBaseOfRound reports whether a round may read a version's direction. If it is nil, any holder may.
	isBaseOfRound func(*modelVersion[T]) bool

	deltaSizes              []int // by version, oldest first: bytes of the delta frames that produced it
	unreportedDownloadBytes int   // downloaded bytes that no round has accounted for yet
}

// maxDeltaSizes limits the history of sizes. A client further behind would download the full model.
const maxDeltaSizes = 4096

// retain adds a reference to v, which release removes.
func (m *modelCache[T]) retain(v *modelVersion[T]) *modelVersion[T] {
	v.refCount++
	return v
}

func (m *modelCache[T]) release(v *modelVersion[T]) {
	if v.refCount--; v.refCount == 0 {
		m.vectors.put(v.X)
		if v.direction != nil {
			m.vectors.put(v.direction)
		}
	}
}

// allocate returns a buffer to download a version into; pass it to add.
func (m *modelCache[T]) allocate() *modelVersion[T] {
	return &modelVersion[T]{Version: ledger.Version[T]{X: m.vectors.get()}}
}

// add makes a downloaded version the newest.
func (m *modelCache[T]) add(d *download[T]) {
	if m.trackDirection && m.newest != nil { // skipped versions count as one movement
		d.target.direction = m.moveDirection(d.target.X)
	}
	old := m.newest
	if m.keepPrevious {
		old, m.previous = m.previous, m.newest
	}
	if old != nil {
		m.release(old)
	}
	if d.deltaSizes == nil {
		m.deltaSizes = m.deltaSizes[:0]
	}
	m.deltaSizes = append(m.deltaSizes, d.deltaSizes...)
	m.deltaSizes = m.deltaSizes[max(0, len(m.deltaSizes)-maxDeltaSizes):]
	m.unreportedDownloadBytes += d.bytes
	m.newest = m.retain(d.target)
}

// moveDirection returns the direction after a move from the newest version to next. It takes over that
// version's vector unless a round still needs it, which saves one model of memory.
func (m *modelCache[T]) moveDirection(next []T) selection.Direction[T] {
	v, d := m.newest, m.newest.direction
	if d == nil || v.refCount > 1 && (m.isBaseOfRound == nil || m.isBaseOfRound(v)) {
		return d.WriteMoved(m.vectors.get(), v.X, next)
	}
	tile := make([]T, min(len(d), 1<<12))
	for lo := 0; lo < len(d); lo += len(tile) {
		copy(d[lo:], d[lo:].WriteMoved(tile[:min(len(tile), len(d)-lo)], v.X[lo:], next[lo:]))
	}
	v.direction = nil
	return d
}

// downloadBytesSince returns the size of the download that brings a client from version have-1 to
// the newest: the deltas, or the full model if that is smaller or have is 0.
func (m *modelCache[T]) downloadBytesSince(have uint64) int {
	missing := m.newest.Number + 1 - have
	if have == 0 || missing > uint64(len(m.deltaSizes)) {
		return m.fullModelBytes
	}
	total := 0
	for _, n := range m.deltaSizes[len(m.deltaSizes)-int(missing):] {
		total += n
	}
	return min(total, m.fullModelBytes)
}

// modelReader downloads and decodes model versions.
type modelReader[T vec.Float] struct {
	codec          *compress.VersionCodec[T]
	fullModelBytes int
	link           downloadLink
}

func newModelReader[T vec.Float](c config.Config, dim int) (*modelReader[T], error) {
	codec, err := compress.NewVersionCodec[T](c.Compress, dim, c.Seed)
	if err != nil {
		return nil, err
	}
	return &modelReader[T]{codec: codec, fullModelBytes: codec.CountWholeBytes()}, nil
}

var errInvalidOffer = errors.New("invalid model download from a node")

// validateDownloadOffer validates an offer before its download begins.
func (r *modelReader[T]) validateDownloadOffer(o protocol.Offer, have uint64) error {
	const slack = 1 << 20 // frames of many versions may be slightly larger than the whole model
	switch {
	case o.Bytes < 0 || o.Bytes > 2*r.fullModelBytes+slack:
		return fmt.Errorf("%w: it announces %d bytes, but a full model has %d", errInvalidOffer, o.Bytes, r.fullModelBytes)
	case !o.Whole && have == 0:
		return fmt.Errorf("%w: it offers a delta, but this worker has no base version", errInvalidOffer)
	}
	return nil
}
