package compress

import (
	"encoding/binary"
	"fmt"
	"slices"

	"weir/internal/mask"
)

// A masked update (secure aggregation) has its own fragments, since a value takes eight bytes. Only
// the leader reads it, and proposes the sum of a group's masked updates as an ordinary update. Parse
// refuses masked frames, so none can enter the log.

const (
	maskedListBytes      = len(mask.List{}.Hash) + 8
	maxMaskedFragmentLen = (maxPayloadBytes - maskedListBytes) / mask.WordBytes
)

// MaskList identifies the offers from which a group's masks derive.
type MaskList = mask.List

// MaskStream yields the words of a masked update.
type MaskStream[T mask.Float] = mask.Stream[T]

// MaskedFrame is a verified frame of a masked update. It aliases the parsed bytes.
type MaskedFrame struct {
	Header
	List  mask.List
	Words []byte // the masked values from Offset on
}

// IsMasked reports whether an encoded update starts with a masked frame.
func IsMasked(update []byte) bool { return len(update) >= HeaderSize && Kind(update[1]) == KindMasked }

func (c *Codec[T]) countMaskedFragments() int {
	return max(1, (c.dim+maxMaskedFragmentLen-1)/maxMaskedFragmentLen)
}

// newMaskedHeader returns the header of fragment i of a masked update.
func (c *Codec[T]) newMaskedHeader(id ID, i int) Header {
	offset := i * maxMaskedFragmentLen
	n := min(maxMaskedFragmentLen, c.dim-offset)
	return Header{
		ID: id, Kind: KindMasked, Width: mask.WordBytes, Fragment: uint32(i), Fragments: uint32(c.countMaskedFragments()),
		Offset: uint64(offset), Length: uint32(n), Count: uint32(n), Payload: uint32(maskedListBytes + n*mask.WordBytes),
	}
}

// MaskedSize returns the number of bytes of a masked update.
func (c *Codec[T]) MaskedSize() int {
	return c.countMaskedFragments()*(HeaderSize+maskedListBytes) + c.dim*mask.WordBytes
}

// EncodeMasked returns the frames of a masked update of Dim values, and exhausts its stream.
func (c *Codec[T]) EncodeMasked(id ID, s *mask.Stream[T]) []byte {
	update := make([]byte, c.MaskedSize())
	for i, rest := 0, update; len(rest) > 0; i++ {
		h := c.newMaskedHeader(id, i)
		frame := rest[:HeaderSize+h.Payload]
		at := HeaderSize + copy(frame[HeaderSize:], s.List.Hash[:])
		binary.LittleEndian.PutUint64(frame[at:], s.List.Total)
		s.Fill(frame[HeaderSize+maskedListBytes:])
		writeHeader(frame, h)
		rest = rest[len(frame):]
	}
	return update
}

// ParseMasked is Parse for a frame of a masked update.
func (c *Codec[T]) ParseMasked(b []byte) (MaskedFrame, []byte, error) {
	f, rest, err := readFrame(b)
	if err != nil {
		return MaskedFrame{}, nil, fmt.Errorf("parse masked frame: %w", err)
	}
	if int64(f.Fragment) >= int64(c.countMaskedFragments()) || f.Header != c.newMaskedHeader(f.ID, int(f.Fragment)) {
		return MaskedFrame{}, nil, fmt.Errorf("parse masked frame %d of update %d of client %d: %w", f.Fragment, f.Seq, f.Client, ErrLayout)
	}
	m := MaskedFrame{Header: f.Header, Words: f.payload[maskedListBytes:]}
	at := copy(m.List.Hash[:], f.payload)
	m.List.Total = binary.LittleEndian.Uint64(f.payload[at:])
	return m, rest, nil
}

// CheckMasked is Check for a masked update.
func (c *Codec[T]) CheckMasked(update []byte) (Header, error) {
	var first MaskedFrame
	for i := range c.countMaskedFragments() {
		f, rest, err := c.ParseMasked(update)
		if err != nil {
			return Header{}, err
		}
		if i == 0 {
			first = f
		}
		if int(f.Fragment) != i || f.ID != first.ID || f.List != first.List {
			return Header{}, fmt.Errorf("check masked update %d of client %d: %w: frame %d is not its own",
				first.Seq, first.Client, ErrLayout, i)
		}
		update = rest
	}
	if len(update) > 0 {
		return Header{}, fmt.Errorf("check masked update %d of client %d: %w: bytes after its last frame",
			first.Seq, first.Client, ErrLayout)
	}
	return first.Header, nil
}

// hasMaskedUpdate reports whether one of the updates is masked.
func hasMaskedUpdate(updates [][]byte) bool { return slices.ContainsFunc(updates, IsMasked) }
