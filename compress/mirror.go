package compress

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"weir/vec"
)

// Mirror is the server's copy of one client's estimate h.
type Mirror[T vec.Float] struct {
	estimate []T
	epoch    uint32
}

// Ordered reports whether a client's updates must be decoded in order and without a gap, as Cursor
// ensures: under ef21, ef21m and econtrol.
func (c *Codec[T]) Ordered() bool { return c.keepsEstimate }

// Mirrored reports whether the server keeps a Mirror for every client, as it does under an Ordered
// rule with memory per-client.
func (c *Codec[T]) Mirrored() bool { return c.keepsEstimate && !c.serverKeepsMeanOnly }

// Owes reports whether the feedback rule keeps a residual or an estimate, and so sends the
// compression error in later updates. Otherwise the next round has to produce it again.
func (c *Codec[T]) Owes() bool { return c.keepsResidual || c.keepsEstimate }

// Mean reports whether the server keeps only the mean of the clients' estimates (memory mean). Add
// then accumulates H = sum_i p_i h_i, which is applied at every version and never cleared.
func (c *Codec[T]) Mean() bool { return c.serverKeepsMeanOnly }

// NewMirror returns the mirror of a client that has sent nothing.
func (c *Codec[T]) NewMirror() *Mirror[T] { return &Mirror[T]{estimate: make([]T, c.dim)} }

// Clone returns a copy of m.
func (m *Mirror[T]) Clone() *Mirror[T] {
	return &Mirror[T]{estimate: slices.Clone(m.estimate), epoch: m.epoch}
}

// Add adds weight times the frame's values to its part of acc, a vector of Dim values. It panics if
// the codec is Mirrored: use Advance.
func (c *Codec[T]) Add(acc []T, weight T, f Frame) {
	if c.Mirrored() {
		panic("compress: Add called on a codec that needs a mirror; use Advance")
	}
	c.coderOf(f.Fragment).addDecoded(acc[f.Offset:][:f.Length], weight, f)
}

// Advance adds the frame to the mirror's estimate h, regardless of weight, and then adds weight
// times the new h to the frame's part of acc, a vector of Dim values. Frames must arrive in order,
// and updates in the order that Cursor enforces.
func (c *Codec[T]) Advance(m *Mirror[T], acc []T, weight T, f Frame) {
	if f.Fragment == 0 && f.Epoch != m.epoch {
		clear(m.estimate)
		m.epoch = f.Epoch
	}
	if f.Kind == KindSparse && weight != 0 {
		m.advanceByTiles(acc, weight, f)
		return
	}
	h := m.estimate[f.Offset:][:f.Length]
	c.coderOf(f.Fragment).addDecoded(h, 1, f)
	if weight != 0 {
		vec.Axpy(acc[f.Offset:][:f.Length], weight, h)
	}
}

// advanceByTiles is Advance for a sparse frame, in one pass over the estimate.
func (m *Mirror[T]) advanceByTiles(acc []T, weight T, f Frame) {
	r := Reader[T]{weight: 1}
	r.openFrame(f)
	for lo, end := int(f.Offset), int(f.Offset)+int(f.Length); lo < end; lo += tileSize {
		hi := min(lo+tileSize, end)
		r.Add(m.estimate[lo:hi], lo)
		vec.Axpy(acc[lo:hi], weight, m.estimate[lo:hi])
	}
}

// measureAdvanced returns the squared norm that a sparse frame would give its part of the estimate.
// Scratch must hold one tile.
func (m *Mirror[T]) measureAdvanced(f Frame, scratch []T) float64 {
	var squares vec.Squares[T]
	r := Reader[T]{weight: 1}
	r.openFrame(f)
	for lo, end := int(f.Offset), int(f.Offset)+int(f.Length); lo < end; lo += tileSize {
		tile := scratch[:copy(scratch[:tileSize], m.estimate[lo:end])]
		r.Add(tile, lo)
		squares.Add(tile)
	}
	return squares.Sum()
}

// Size returns the length of the serialised mirror in bytes.
func (m *Mirror[T]) Size() int { return mirrorHeaderBytes + len(m.estimate)*vec.Size[T]() }

// Append serialises the mirror and appends it to dst. RestoreMirror is the inverse.
func (m *Mirror[T]) Append(dst []byte) []byte {
	dst = append(dst, formatVersion, byte(vec.Size[T]()), 1, 0)
	dst = binary.LittleEndian.AppendUint32(dst, m.epoch)
	return vec.Append(dst, m.estimate)
}

const mirrorHeaderBytes = 8

// RestoreMirror decodes the output of Append. It returns the same errors as RestoreMemory.
func (c *Codec[T]) RestoreMirror(b []byte) (*Mirror[T], error) {
	vectors, err := c.decodeVectors(b, mirrorHeaderBytes, 1, 0)
	if err != nil {
		return nil, fmt.Errorf("restore mirror: %w", err)
	}
	if vectors[0] == nil {
		return nil, fmt.Errorf("restore mirror: %w: the estimate vector is missing", ErrLayout)
	}
	return &Mirror[T]{estimate: vectors[0], epoch: binary.LittleEndian.Uint32(b[4:])}, nil
}

// Errors that Cursor.Next returns for a well-formed update that arrives out of order.
var (
	ErrOld = errors.New("update was already decoded, or belongs to an earlier feedback epoch")
	ErrGap = errors.New("the client's previous update is missing: a new feedback epoch is needed")
)

// Cursor is the server's position in one client's updates when the codec is Ordered. The zero value
// is the start.
type Cursor struct {
	Epoch uint32
	Step  uint32 // number of updates decoded in this epoch
}

// Next returns the cursor after the update with header h, or ErrOld or ErrGap if that update must
// not be decoded now.
func (c Cursor) Next(h Header) (Cursor, error) {
	next := c
	if h.Epoch > c.Epoch {
		next = Cursor{Epoch: h.Epoch}
	}
	switch {
	case h.Epoch < next.Epoch || h.Step < next.Step:
		return c, ErrOld
	case h.Step > next.Step:
		return c, ErrGap
	}
	next.Step++
	return next, nil
}
