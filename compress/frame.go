package compress

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

const (
	// MaxFrame is the largest size of a frame in bytes, header included: what fits into one raft
	// entry.
	MaxFrame = 256 << 10
	// HeaderSize is the size of a frame's header in bytes.
	HeaderSize = 64
	// maxPayload is the largest size of a payload in bytes.
	maxPayload = MaxFrame - HeaderSize

	formatVersion = 1
)

// Reasons for refusing a frame. Parse wraps them with the frame's place; test with errors.Is.
var (
	ErrTruncated = errors.New("frame is cut short")
	ErrVersion   = errors.New("frame has a format version this build does not know")
	ErrSize      = errors.New("frame declares sizes that cannot be")
	ErrChecksum  = errors.New("frame does not match its checksum")
	ErrLayout    = errors.New("frame does not match the layout of this run")
	ErrIndex     = errors.New("frame has indices out of range")
	ErrNotFinite = errors.New("a value is NaN or infinite")
)

// Kind is the form of a frame's payload. FORMAT.md describes each.
type Kind uint8

// The kinds of payload.
const (
	KindDense  Kind = 1   // every coordinate
	KindSparse Kind = 2   // chosen coordinates and their indices
	KindRandom Kind = 3   // coordinates that both sides draw from the seed
	KindSign   Kind = 4   // one bit for each coordinate and one scale for each block
	KindQuant  Kind = 5   // a few bits for each coordinate and one step for each block
	KindOther  Kind = 255 // from a compressor of another module, which the config names

	KindValues        Kind = 6 // statistics as values: every coordinate
	KindChangedValues Kind = 7 // statistics as values: those that the round changed, and their indices
)

func (k Kind) String() string {
	if k == KindOther {
		return "other"
	}
	if names := [...]string{
		KindDense: "dense", KindSparse: "sparse", KindRandom: "random", KindSign: "sign",
		KindQuant: "quant", KindValues: "values", KindChangedValues: "changed values",
	}; int(k) < len(names) && k > 0 {
		return names[k]
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// ID identifies an update: the client's Seq-th, made from version Base.
type ID struct {
	Client uint32
	Seq    uint64
	Base   uint64
}

// Header is the fixed start of a frame.
type Header struct {
	ID
	Epoch     uint32 // feedback epoch, see the package comment
	Step      uint32 // updates that the client made in the epoch before this one; 0 where the order does not matter
	Kind      Kind
	Values    Values
	Width     uint8  // bytes of the problem's own arithmetic: 4 or 8
	Fragment  uint32 // which fragment of the update this is, from 0
	Fragments uint32 // how many the update has
	Offset    uint64 // the fragment's first coordinate
	Length    uint32 // coordinates it spans
	Count     uint32 // values that are sent
	Payload   uint32 // bytes after the header, when it is sent; Encode fills it in
}

// Frame is a verified frame, made by Codec.Parse or Encoder.Make. It shares the bytes that were
// parsed, or the vector that was encoded.
type Frame struct {
	Header
	payload []byte  // every coordinate, if it is longer than Payload: only the others than 0 are sent
	key     uint64  // seed of the frame's random choices
	squares float64 // vec.Norm2 of the values of a dense frame; 0 if it is not known
}

// chosen reports whether the payload begins with the Count values that were chosen.
func (f Frame) chosen() bool { return f.Kind == KindSparse || f.Kind == KindRandom }

// mustBe refuses a frame that has another kind, other values, or more values than most.
func (f Frame) mustBe(kind Kind, values Values, most int) error {
	if f.Kind != kind || f.Values != values {
		return fmt.Errorf("%w: %v %v, must be %v %v", ErrLayout, f.Kind, f.Values, kind, values)
	}
	if int(f.Count) > most {
		return fmt.Errorf("%w: %d values of %d coordinates, must be at most %d", ErrLayout, f.Count, f.Length, most)
	}
	return nil
}

// Size is the size of the frame in bytes, when it is sent.
func (f Frame) Size() int { return HeaderSize + int(f.Payload) }

// seal writes the header, with sizes and checksum, over the first HeaderSize bytes of frame.
func seal(frame []byte, h Header) {
	le := binary.LittleEndian
	frame[0], frame[1], frame[2], frame[3] = formatVersion, byte(h.Kind), byte(h.Values), h.Width
	le.PutUint32(frame[8:], h.Client)
	le.PutUint32(frame[12:], h.Epoch)
	le.PutUint64(frame[16:], h.Seq)
	le.PutUint64(frame[24:], h.Base)
	le.PutUint32(frame[32:], h.Fragment)
	le.PutUint32(frame[36:], h.Fragments)
	le.PutUint64(frame[40:], h.Offset)
	le.PutUint32(frame[48:], h.Length)
	le.PutUint32(frame[52:], h.Count)
	le.PutUint32(frame[56:], uint32(len(frame)-HeaderSize))
	le.PutUint32(frame[60:], h.Step)
	le.PutUint32(frame[4:], checksum(frame))
}

// open reads the header at the start of b, and returns the frame and the bytes after it. It checks
// only lengths and checksum.
func open(b []byte) (Frame, []byte, error) {
	f, rest, err := split(b)
	if err == nil && binary.LittleEndian.Uint32(b[4:]) != checksum(b[:f.Size()]) {
		return Frame{}, nil, ErrChecksum
	}
	return f, rest, err
}

// split is open without the checksum.
func split(b []byte) (Frame, []byte, error) {
	if len(b) < HeaderSize {
		return Frame{}, nil, ErrTruncated
	}
	if b[0] != formatVersion {
		return Frame{}, nil, fmt.Errorf("%w: %d", ErrVersion, b[0])
	}
	le := binary.LittleEndian
	h := Header{
		ID:        ID{Client: le.Uint32(b[8:]), Seq: le.Uint64(b[16:]), Base: le.Uint64(b[24:])},
		Epoch:     le.Uint32(b[12:]),
		Kind:      Kind(b[1]),
		Values:    Values(b[2]),
		Width:     b[3],
		Fragment:  le.Uint32(b[32:]),
		Fragments: le.Uint32(b[36:]),
		Offset:    le.Uint64(b[40:]),
		Length:    le.Uint32(b[48:]),
		Count:     le.Uint32(b[52:]),
		Payload:   le.Uint32(b[56:]),
		Step:      le.Uint32(b[60:]),
	}
	if h.Payload > maxPayload || h.Count > h.Length {
		return Frame{}, nil, fmt.Errorf("%w: %d bytes for %d of %d coordinates", ErrSize, h.Payload, h.Count, h.Length)
	}
	end := HeaderSize + int(h.Payload)
	if len(b) < end {
		return Frame{}, nil, ErrTruncated
	}
	return Frame{Header: h, payload: b[HeaderSize:end:end]}, b[end:], nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum is the CRC-32C of a frame without its checksum field.
func checksum(frame []byte) uint32 {
	return crc32.Update(crc32.Checksum(frame[:4], castagnoli), castagnoli, frame[8:])
}

// FragmentOf returns the fragment number in the header at the start of b, without verification: 0
// if b is too short. Only Parse verifies a frame.
func FragmentOf(b []byte) uint32 {
	if len(b) < HeaderSize {
		return 0
	}
	return binary.LittleEndian.Uint32(b[32:])
}

// SizeOf returns the size of the frame at the start of b, without verification: 0 if b is too
// short.
func SizeOf(b []byte) int {
	if len(b) < HeaderSize {
		return 0
	}
	n := HeaderSize + int(binary.LittleEndian.Uint32(b[56:]))
	if n > len(b) || n > MaxFrame {
		return 0
	}
	return n
}

// Readdress turns a frame into that of another update of the same client, with a new checksum. A
// load generator uses it to send one encoded update repeatedly.
func Readdress(frame []byte, seq, base uint64, step uint32) {
	le := binary.LittleEndian
	le.PutUint64(frame[16:], seq)
	le.PutUint64(frame[24:], base)
	le.PutUint32(frame[60:], step)
	le.PutUint32(frame[4:], checksum(frame))
}
