// Package wire decodes little-endian values.
package wire

import (
	"encoding/binary"
	"math"
)

// Reader decodes values from the front of Rest. If too few bytes remain, it sets Failed, and all
// further values are zero. So a decoder needs to check Failed only once, at the end.
type Reader struct {
	Rest   []byte
	Failed bool
}

// Take returns the next n bytes, or nil. They share the memory of Rest.
func (r *Reader) Take(n int) []byte {
	if r.Failed || uint(n) > uint(len(r.Rest)) {
		r.Failed, r.Rest = true, nil
		return nil
	}
	b := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return b
}

// Byte decodes one byte.
func (r *Reader) Byte() byte {
	if b := r.Take(1); b != nil {
		return b[0]
	}
	return 0
}

// Uint16 decodes two bytes.
func (r *Reader) Uint16() uint16 {
	if b := r.Take(2); b != nil {
		return binary.LittleEndian.Uint16(b)
	}
	return 0
}

// Uint32 decodes four bytes.
func (r *Reader) Uint32() uint32 {
	if b := r.Take(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

// Uint64 decodes eight bytes.
func (r *Reader) Uint64() uint64 {
	if b := r.Take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Float decodes a float64.
func (r *Reader) Float() float64 { return math.Float64frombits(r.Uint64()) }

// Floats decodes one float64 for each element of values.
func (r *Reader) Floats(values []float64) {
	for i := range values {
		values[i] = r.Float()
	}
}

// Count decodes a uint64 count of items that take size bytes each. It sets Failed if the remaining
// bytes cannot hold that many items.
func (r *Reader) Count(size int) int {
	n := r.Uint64()
	if n > uint64(len(r.Rest)/size) {
		r.Failed = true
		return 0
	}
	return int(n)
}
