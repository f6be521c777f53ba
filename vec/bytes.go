package vec

import (
	"encoding/binary"
	"io"
	"math"
	"unsafe"
)

// The wire format of a vector is little-endian, 4 bytes per float32 or 8 per float64, unaligned.

// Size returns the size of one T in bytes.
func Size[T Float]() int { return int(unsafe.Sizeof(T(0))) }

var isLittleEndian = binary.NativeEndian.Uint16([]byte{1, 0}) == 1

// Append appends the bytes of x to dst.
func Append[T Float](dst []byte, x []T) []byte {
	if len(x) == 0 {
		return dst
	}
	if isLittleEndian {
		return append(dst, Bytes(x)...)
	}
	for _, v := range x {
		dst = AppendOne(dst, v)
	}
	return dst
}

// Write writes the bytes of x to w, in chunks small enough to stay in the CPU cache.
func Write[T Float](w io.Writer, x []T) error {
	const chunkLen = 1 << 15
	for len(x) > 0 {
		n := min(chunkLen, len(x))
		if _, err := w.Write(Bytes(x[:n])); err != nil {
			return err
		}
		x = x[n:]
	}
	return nil
}

// Bytes returns x as little-endian bytes. The result aliases x, except on a big-endian machine.
func Bytes[T Float](x []T) []byte {
	if len(x) == 0 || !isLittleEndian {
		return Append(nil, x)
	}
	return unsafe.Slice((*byte)(unsafe.Pointer(&x[0])), len(x)*Size[T]())
}

// AppendOne appends the bytes of one value to dst.
func AppendOne[T Float](dst []byte, v T) []byte {
	if Size[T]() == 4 {
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(v)))
	}
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(float64(v)))
}

// Load decodes the i-th value of the encoded vector b.
func Load[T Float](b []byte, i int) T {
	if Size[T]() == 4 {
		return T(math.Float32frombits(binary.LittleEndian.Uint32(b[4*i:])))
	}
	return T(math.Float64frombits(binary.LittleEndian.Uint64(b[8*i:])))
}

// Read decodes len(x) values from b into x.
func Read[T Float](x []T, b []byte) {
	if len(x) == 0 {
		return
	}
	b = b[:len(x)*Size[T]()]
	if isLittleEndian {
		Copy(Bytes(x), b)
		return
	}
	for i := range x {
		x[i] = Load[T](b, i)
	}
}

// AxpyBytes computes y += a*x, where b is the encoding of x.
func AxpyBytes[T Float](y []T, a T, b []byte) {
	b = b[:len(y)*Size[T]()]
	if y32, ok := any(y).([]float32); ok {
		axpyBytes32(y32, float32(a), b)
		return
	}
	axpyBytes(y, a, b)
}

// Norm2Bytes returns the squared Euclidean norm (Norm2) of the encoded vector b.
func Norm2Bytes[T Float](b []byte) float64 {
	if Size[T]() == 4 {
		return norm2Bytes32(b)
	}
	return norm2Bytes[T](b)
}

// FiniteBytes reports whether no value in b is NaN or infinite.
func FiniteBytes[T Float](b []byte) bool {
	if Size[T]() == 4 {
		return allFiniteBytes32(b)
	}
	return allFiniteBytes[T](b)
}
