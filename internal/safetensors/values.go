package safetensors

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"
)

// dtype describes a tensor element type that Read can convert.
type dtype struct {
	widthBytes int
	decode     func(b []byte) float64
}

var littleEndian = binary.LittleEndian

var dtypes = map[string]dtype{
	"F64":  {8, func(b []byte) float64 { return math.Float64frombits(littleEndian.Uint64(b)) }},
	"F32":  {4, func(b []byte) float64 { return float64(math.Float32frombits(littleEndian.Uint32(b))) }},
	"BF16": {2, func(b []byte) float64 { return float64(math.Float32frombits(uint32(littleEndian.Uint16(b)) << 16)) }},
	"F16":  {2, func(b []byte) float64 { return Float16ToFloat64(littleEndian.Uint16(b)) }},
	"I64":  {8, func(b []byte) float64 { return float64(int64(littleEndian.Uint64(b))) }},
	"I32":  {4, func(b []byte) float64 { return float64(int32(littleEndian.Uint32(b))) }},
}

// Float16ToFloat64 converts an IEEE 754 binary16: a sign, 5 bits of exponent and 10 of fraction.
func Float16ToFloat64(bits uint16) float64 {
	exponent, fraction := int(bits>>10&0x1f), float64(bits&0x3ff)
	var v float64
	switch {
	case exponent == 0:
		v = math.Ldexp(fraction, -24)
	case exponent < 0x1f:
		v = math.Ldexp(1024+fraction, exponent-25)
	case fraction == 0:
		v = math.Inf(1)
	default:
		v = math.NaN()
	}
	if bits>>15 == 1 {
		return -v
	}
	return v
}

// sizeMatchesShape reports whether the tensor's size in bytes matches its shape. Tensors of unknown
// types pass, and are left to the program that reads them.
func (t *Tensor) sizeMatchesShape() bool {
	size := 1.0 // a float cannot overflow here, and is exact for any real file
	for _, n := range t.Shape {
		if n < 0 {
			return false
		}
		size *= float64(n)
	}
	d, known := dtypes[t.DType]
	return !known || size*float64(d.widthBytes) == float64(t.Bytes)
}

// Read returns the numbers of a tensor, converted to T.
func Read[T float32 | float64](t Tensor) ([]T, error) {
	d, known := dtypes[t.DType]
	if !known { // quantized values are meaningless without their scales
		return nil, fmt.Errorf("has the type %s: must be F64, F32, BF16 or F16", t.DType)
	}
	f, err := os.Open(t.File)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	values, buffer := make([]T, 0, t.Bytes/int64(d.widthBytes)), make([]byte, 1<<16)
	for at := int64(0); at < t.Bytes; at += int64(len(buffer)) {
		b := buffer[:min(int64(len(buffer)), t.Bytes-at)]
		if _, err := f.ReadAt(b, t.Offset+at); err != nil {
			return nil, err
		}
		for ; len(b) > 0; b = b[d.widthBytes:] {
			values = append(values, T(d.decode(b)))
		}
	}
	return values, nil
}
