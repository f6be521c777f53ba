package compress

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

const (
	// MaxFrame is the maximum size of a frame in bytes, including the header. A frame must fit into
	// one raft log entry.
	MaxFrame = 256 << 10
	// HeaderSize is the size of a frame's header in bytes.
	HeaderSize = 64
	// maxPayloadBytes is the maximum size of a frame's payload.
	maxPayloadBytes = MaxFrame - HeaderSize

	formatVersion = 1
)

// Errors for invalid frames. Parse wraps them with the frame's identity; test with errors.Is.
var (
	ErrTruncated = errors.New("frame is truncated")
	ErrVersion   = errors.New("unsupported frame format version")
	ErrSize      = errors.New("frame header declares invalid sizes")
	ErrChecksum  = errors.New("frame checksum mismatch")
	ErrLayout    = errors.New("frame does not match this run's model size or compression settings")
	ErrIndex     = errors.New("frame has indices out of range")
	ErrNotFinite = errors.New("a value is NaN or infinite")
)

// Kind identifies the encoding of a frame's payload. FORMAT.md describes each kind.
type Kind uint8

// The kinds of payload.
const (
	KindDense  Kind = 1   // every coordinate
	KindSparse Kind = 2   // selected coordinates and their indices
	KindRandom Kind = 3   // random coordinates, whose indices both sides derive from the seed
	KindSign   Kind = 4   // one bit for each coordinate and one scale for each block
	KindQuant  Kind = 5   // a quantized code for each coordinate and one step size for each block
	KindOther  Kind = 255 // the format of an external compressor, named by the config

	KindValues        Kind = 6 // absolute values of all statistics
	KindChangedValues Kind = 7 // absolute values of the statistics that the round changed, and their indices

	KindMasked Kind = 8 // a masked word for each coordinate; see masked.go

	KindRounded Kind = 9  // every coordinate of a rounded version; see rounded.go
	KindPacked  Kind = 10 // the nonzero coordinates of a version's difference; see packed.go

	KindLloyd Kind = 11 // two bits for each coordinate and two magnitudes for each block
)

func (k Kind) String() string {
	if k == KindOther {
		return "other"
	}
	if names := [...]string{
		KindDense: "dense", KindSparse: "sparse", KindRandom: "random", KindSign: "sign",
		KindQuant: "quant", KindValues: "values", KindChangedValues: "changed values", KindMasked: "masked",
		KindRounded: "rounded", KindPacked: "packed", KindLloyd: "lloyd",
	}; int(k) < len(names) && k > 0 {
		return names[k]
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// ID identifies an update by its client, its sequence number and the version it was trained from.
type ID struct {
	Client uint32
	Seq    uint64
	Base   uint64
}

// Header is the fixed-size header of a frame.
type Header struct {
	ID
	Epoch     uint32 // feedback epoch, see the package comment
	Step      uint32 // index of the update within the epoch; 0 if the feedback rule needs no ordering
	Kind      Kind
	Values    Values
	Width     uint8  // size of the model's float type in bytes: 4 or 8
	Fragment  uint32 // index of this fragment within the update, from 0
	Fragments uint32 // number of fragments in the update
	Offset    uint64 // the fragment's first coordinate
	Length    uint32 // number of coordinates in the fragment
	Count     uint32 // number of values in the payload
	Payload   uint32 // size of the payload on the wire, in bytes; set by Encode
}

// Frame is a verified frame, produced by Codec.Parse or Encoder.Make. It aliases the parsed bytes
// or the encoded vector.
type Frame struct {
	Header
	payload     []byte  // if longer than Payload, it is dense, and only its nonzero values are sent
	randomSeed  uint64  // seed of the frame's random choices
	cachedNorm2 float64 // cached vec.Norm2 of a dense frame's values; 0 if unknown
}

// isSparsified reports whether the payload starts with Count selected values.
func (f Frame) isSparsified() bool { return f.Kind == KindSparse || f.Kind == KindRandom }

// checkHeader returns an error unless f has the given kind and encoding, and at most maxCount
// values.
func (f Frame) checkHeader(kind Kind, values Values, maxCount int) error {
	if f.Kind != kind || f.Values != values {
		return fmt.Errorf("%w: payload is %v %v, expected %v %v", ErrLayout, f.Kind, f.Values, kind, values)
	}
	if int(f.Count) > maxCount {
		return fmt.Errorf("%w: %d values for %d coordinates, expected at most %d", ErrLayout, f.Count, f.Length, maxCount)
	}
	return nil
}

// Size returns the size of the frame on the wire, in bytes.
func (f Frame) Size() int { return HeaderSize + int(f.Payload) }

// writeHeader writes h, with the payload size and checksum, to the first HeaderSize bytes of frame.
func writeHeader(frame []byte, h Header) {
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

// readFrame decodes the frame at the start of b, and returns it with the remaining bytes. It
// verifies only the lengths and the checksum.
func readFrame(b []byte) (Frame, []byte, error) {
	f, rest, err := splitFrame(b)
	if err == nil && binary.LittleEndian.Uint32(b[4:]) != checksum(b[:f.Size()]) {
		return Frame{}, nil, ErrChecksum
	}
	return f, rest, err
}

// splitFrame is like readFrame, but does not verify the checksum.
func splitFrame(b []byte) (Frame, []byte, error) {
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
	if h.Payload > maxPayloadBytes || h.Count > h.Length {
		return Frame{}, nil, fmt.Errorf("%w: %d bytes for %d of %d coordinates", ErrSize, h.Payload, h.Count, h.Length)
	}
	end := HeaderSize + int(h.Payload)
	if len(b) < end {
		return Frame{}, nil, ErrTruncated
	}
	return Frame{Header: h, payload: b[HeaderSize:end:end]}, b[end:], nil
}

var crc32cTable = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the CRC-32C of a frame, excluding its checksum field.
func checksum(frame []byte) uint32 {
	return crc32.Update(crc32.Checksum(frame[:4], crc32cTable), crc32cTable, frame[8:])
}

// FragmentOf returns the fragment index from the header at the start of b, or 0 if b is too short.
// It does not verify the frame; Parse does.
func FragmentOf(b []byte) uint32 {
	if len(b) < HeaderSize {
		return 0
	}
	return binary.LittleEndian.Uint32(b[32:])
}

// SizeOf returns the size of the frame at the start of b, or 0 if b is too short. It does not
// verify the frame.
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

// Readdress overwrites the sequence number, base and step of a frame, and updates its checksum. A
// load generator uses it to send one encoded update repeatedly.
func Readdress(frame []byte, seq, base uint64, step uint32) {
	le := binary.LittleEndian
	le.PutUint64(frame[16:], seq)
	le.PutUint64(frame[24:], base)
	le.PutUint32(frame[60:], step)
	le.PutUint32(frame[4:], checksum(frame))
}
