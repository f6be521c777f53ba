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
	freeList       []*modelVersion[T]
	dim            int
	fullModelBytes int // size of a full model download

	keepPrevious   bool // keep the previous version, for predicted starts
	trackDirection bool // selection compares updates with the model's direction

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
		m.freeList = append(m.freeList, v)
	}
}

// recycle returns an unused buffer from allocate after a failed download.
func (m *modelCache[T]) recycle(v *modelVersion[T]) { m.freeList = append(m.freeList, v) }

// allocate returns a buffer to download a version into; pass it to add or recycle.
func (m *modelCache[T]) allocate() *modelVersion[T] {
	if n := len(m.freeList); n > 0 {
		v := m.freeList[n-1]
		m.freeList = m.freeList[:n-1]
		return v
	}
	return &modelVersion[T]{Version: ledger.Version[T]{X: make([]T, m.dim)}}
}

// add makes a downloaded version the newest.
func (m *modelCache[T]) add(d *download[T]) {
	d.target.direction = nil
	if m.trackDirection && m.newest != nil { // skipped versions count as one movement
		d.target.direction = m.newest.direction.Moved(m.newest.X, d.target.X)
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
	fullCodec, deltaCodec *compress.Codec[T]
	fullModelBytes        int
	link                  downloadLink
}

func newModelReader[T vec.Float](c config.Config, dim int) (*modelReader[T], error) {
	whole, err := compress.NewWhole[T](dim)
	if err != nil {
		return nil, err
	}
	changes, err := compress.NewCodec[T](c.Compress.Versions(), dim, ^c.Seed)
	if err != nil {
		return nil, err
	}
	dense := whole.Fragments()*compress.HeaderSize + dim*vec.Size[T]()
	return &modelReader[T]{fullCodec: whole, deltaCodec: changes, fullModelBytes: dense}, nil
}

var errInvalidOffer = errors.New("invalid model download from a node")

// validateDownloadOffer validates an offer before memory is allocated for it.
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

// decode decodes version o.Version into x, from the offer's frames and the base version. It returns
// the size of each version's delta, or nil for a full model. After an error x is undefined.
func (r *modelReader[T]) decode(x []T, base *modelVersion[T], o protocol.Offer, all []byte) (sizes []int, err error) {
	if o.Whole {
		return nil, r.decodeFull(x, all)
	}
	copy(x, base.X)
	frames := frameReader[T]{codec: r.deltaCodec, rest: all}
	for v := base.Number + 1; v <= o.Version; v++ {
		size := 0
		for i := range r.deltaCodec.Fragments() {
			f, err := frames.next()
			if err != nil {
				return nil, fmt.Errorf("version %d: %w", v, err)
			}
			if f.Seq != v || int(f.Fragment) != i {
				return nil, fmt.Errorf("%w: got frame %d of version %d, expected frame %d of version %d", errInvalidOffer, f.Fragment, f.Seq, i, v)
			}
			r.deltaCodec.Add(x, 1, f)
			size += compress.HeaderSize + int(f.Payload)
		}
		sizes = append(sizes, size)
	}
	return sizes, frames.checkEnd()
}

// decodeFull decodes a full model frame by frame, so that each frame is still in the CPU cache
// after its checksum is verified.
func (r *modelReader[T]) decodeFull(x []T, all []byte) error {
	frames := frameReader[T]{codec: r.fullCodec, rest: all}
	var first compress.ID
	for i := range r.fullCodec.Fragments() {
		f, err := frames.next()
		if err != nil {
			return err
		}
		if i == 0 {
			first = f.ID
		}
		if int(f.Fragment) != i || f.ID != first {
			return fmt.Errorf("%w: got frame %d of a model, expected frame %d of the same model", errInvalidOffer, f.Fragment, i)
		}
		lo, hi := r.fullCodec.Bounds(i)
		clear(x[lo:hi])
		r.fullCodec.Add(x, 1, f)
	}
	return frames.checkEnd()
}

// frameReader parses and verifies consecutive frames.
type frameReader[T vec.Float] struct {
	codec *compress.Codec[T]
	rest  []byte
}

func (r *frameReader[T]) next() (f compress.Frame, err error) {
	f, r.rest, err = r.codec.Parse(r.rest)
	return f, err
}

// checkEnd returns an error if bytes remain after the last frame.
func (r *frameReader[T]) checkEnd() error {
	if len(r.rest) > 0 {
		return fmt.Errorf("%w: extra bytes after the last frame", errInvalidOffer)
	}
	return nil
}
