package compress

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"weir/vec"
)

// Values is the number format (quantization) of the values in a frame.
type Values uint8

// The number formats.
const (
	FP32 Values = 1 // the model's own precision: float32, or float64 for a float64 model
	BF16 Values = 2 // bfloat16: the upper half of a float32, rounded to nearest even
	Int8 Values = 3
	Int4 Values = 4
	Int2 Values = 5
)

var valueNames = [...]string{FP32: "fp32", BF16: "bf16", Int8: "int8", Int4: "int4", Int2: "int2"}

func (v Values) String() string {
	if v > 0 && int(v) < len(valueNames) {
		return valueNames[v]
	}
	return fmt.Sprintf("values %d", uint8(v))
}

// MarshalText returns the name of the format.
func (v Values) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText parses the name of a format.
func (v *Values) UnmarshalText(text []byte) error {
	i := slices.Index(valueNames[:], string(text))
	if i <= 0 {
		return fmt.Errorf("must be one of %s", strings.Join(valueNames[1:], ", "))
	}
	*v = Values(i)
	return nil
}

// codeBits returns the bit width of an integer format, or 0 for a floating-point format.
func (v Values) codeBits() int {
	switch v {
	case Int8:
		return 8
	case Int4:
		return 4
	case Int2:
		return 2
	}
	return 0
}

// valuesPerGroup is the number of selected values that share one quantization scale a. Value j
// decodes to a*c_j, where c_j is an odd number from -(2^b-1) to 2^b-1, stored as (c_j + 2^b - 1)/2.
// No code is spent on 0, since selected values are never 0.
const valuesPerGroup = 256

// valueBytes returns the encoded size of n values in bytes.
func valueBytes[T vec.Float](v Values, n int) int {
	switch v {
	case FP32:
		return n * vec.Size[T]()
	case BF16:
		return 2 * n
	}
	return (n+valuesPerGroup-1)/valuesPerGroup*vec.Size[T]() + (n*v.codeBits()+7)/8
}

// appendValues appends the encoding of x, and overwrites x with the values the receiver will
// decode.
func appendValues[T vec.Float](dst []byte, v Values, x []T) []byte {
	switch v {
	case FP32:
		return vec.Append(dst, x)
	case BF16:
		for i := range x {
			b := toBF16(float32(x[i]))
			x[i] = fromBF16[T](b)
			dst = binary.LittleEndian.AppendUint16(dst, b)
		}
		return dst
	}
	for len(x) > 0 {
		n := min(valuesPerGroup, len(x))
		dst = appendGroup(dst, v.codeBits(), x[:n])
		x = x[n:]
	}
	return dst
}

// appendGroup quantizes one group to b bits, rounding to nearest. Stochastic rounding is not
// needed: error feedback corrects the bias, and rounding to nearest contracts more. With 4 or 2
// bits the best scale is below max/(2^b-1), so scale and codes are optimised alternately (Lloyd
// 1982). The last iteration optimises the scale, which guarantees contraction.
func appendGroup[T vec.Float](dst []byte, b int, x []T) []byte {
	levels := T(int(1)<<b - 1)
	a := maxAbs(x) / levels
	if b <= 4 {
		a = leastSquaresScale(leastSquaresScale(a, levels, x), levels, x)
	}
	half := halfInverse(a)
	if half == 0 {
		a = 0
	}
	dst = vec.AppendOne(dst, a)
	var codes [valuesPerGroup]byte
	roundToOddMultiples(x, a, half, levels, codes[:])
	if b == 8 {
		return append(dst, codes[:len(x)]...)
	}
	offset := byte(128 - 1<<(b-1)) // the 8-bit code of -levels
	for i := len(x); i%4 != 0; i++ {
		codes[i] = offset // pads the last byte with zeros
	}
	for i := 0; i < len(x) && b == 4; i += 2 {
		dst = append(dst, (codes[i]-offset)|(codes[i+1]-offset)<<4)
	}
	for i := 0; i < len(x) && b == 2; i += 4 {
		four := binary.LittleEndian.Uint32(codes[i:]) - uint32(offset)*0x01010101
		dst = append(dst, byte(four*0x01041040>>24)) // the product has code j at bit 24 + 2j
	}
	return dst
}

// roundToOddMultiples replaces each value with a times its nearestOddCode, and writes its 8-bit code.
func roundToOddMultiples[T vec.Float](x []T, a, half, levels T, codes []byte) {
	for i := encodeOddCodes(x, a, half, levels, codes); i < len(x); i++ {
		c := nearestOddCode(x[i], half, levels)
		x[i], codes[i] = T(a*c), byte((int32(c)+255)>>1)
	}
}

// halfInverse returns 1/(2a), or 0 if a is so small that the result would not be finite.
func halfInverse[T vec.Float](a T) T {
	half := 1 / (2 * a)
	if half-half != 0 {
		return 0
	}
	return half
}

// nearestOddCode returns the odd c with |c| <= levels for which a*c is nearest to v; half is
// 1/(2a).
func nearestOddCode[T vec.Float](v, half, levels T) T {
	t := min(abs(v)*half, (levels-1)/2)
	// sign is -1 or 0, which avoids a frequently mispredicted branch. Adding 0 turns -0 into +0.
	sign := int64(math.Float64bits(float64(v)+0)) >> 63
	return T((2*int64(t) + 1) ^ sign - sign)
}

// leastSquaresScale quantizes x with scale a, and returns the least-squares scale for the resulting
// codes c: sum |x||c| / sum c^2.
func leastSquaresScale[T vec.Float](a, levels T, x []T) T {
	half := halfInverse(a)
	if half == 0 {
		return 0
	}
	if xc, cc, isExact := sumCodesExactly(x, half, levels); isExact {
		return T(xc / cc)
	}
	var buffer [valuesPerGroup]T
	var codes [valuesPerGroup]byte
	multiples := buffer[:copy(buffer[:], x)]
	roundToOddMultiples(multiples, 1, half, levels, codes[:])
	var xc float64
	for i, c := range multiples {
		xc += float64(float64(x[i]) * float64(c))
	}
	return T(xc / sumSquares(multiples)) // a sum of small integers is exact in any order
}

// areValuesFinite reports whether the n values encoded in b are finite. B must have the right
// length.
func areValuesFinite[T vec.Float](v Values, b []byte, n int) bool {
	switch v {
	case FP32:
		return vec.FiniteBytes[T](b)
	case BF16:
		for i := 0; i < 2*n; i += 2 {
			if binary.LittleEndian.Uint16(b[i:])&0x7f80 == 0x7f80 {
				return false
			}
		}
		return true
	}
	for size := vec.Size[T]() + valuesPerGroup*v.codeBits()/8; len(b) > 0; b = b[min(size, len(b)):] {
		if !isValidScale(vec.Load[T](b, 0)) {
			return false
		}
	}
	return true
}

// isValidScale reports whether the scale a stays finite when multiplied by any code.
func isValidScale[T vec.Float](a T) bool {
	a *= 512
	return a-a == 0
}

// readValues decodes len(x) values from b into x, starting at index first, and scales them by
// weight. First must be a multiple of valuesPerGroup.
func readValues[T vec.Float](x []T, v Values, b []byte, first int, weight T) {
	switch v {
	case FP32:
		for i := range x {
			x[i] = T(weight * vec.Load[T](b, first+i))
		}
		return
	case BF16:
		for i := range x {
			x[i] = T(weight * fromBF16[T](binary.LittleEndian.Uint16(b[2*(first+i):])))
		}
		return
	}
	bits := v.codeBits()
	b = b[first/valuesPerGroup*(vec.Size[T]()+valuesPerGroup*bits/8):]
	a := T(weight * vec.Load[T](b, 0))
	b = b[vec.Size[T]():]
	if bits == 8 {
		decodeOddCodes(x, a, b[:len(x)])
		return
	}
	levels := 1<<bits - 1
	var decoded [16]T // by code
	for code := range levels + 1 {
		decoded[code] = T(a * T(2*code-levels))
	}
	done := 0
	if bits == 2 {
		done = readTwoBitGroups(x, b, &decoded)
	}
	for ; bits == 4 && done+8 <= len(x); done += 8 {
		w, y := binary.LittleEndian.Uint32(b[done>>1:]), (*[8]T)(x[done:])
		y[0], y[1], y[2], y[3] = decoded[w&15], decoded[w>>4&15], decoded[w>>8&15], decoded[w>>12&15]
		y[4], y[5], y[6], y[7] = decoded[w>>16&15], decoded[w>>20&15], decoded[w>>24&15], decoded[w>>28]
	}
	for i := done; i < len(x); i++ {
		at := uint(i * bits)
		x[i] = decoded[int(b[at/8]>>(at%8))&levels]
	}
}

// toBF16 converts v to bfloat16, rounding to nearest with ties to even. It saturates at the largest
// finite value instead of overflowing to infinity.
func toBF16(v float32) uint16 {
	b := math.Float32bits(v)
	b += 0x7fff + b>>16&1
	if b&0x7f800000 == 0x7f800000 {
		b = b&0x80000000 | 0x7f7f0000
	}
	return uint16(b >> 16)
}

func fromBF16[T vec.Float](b uint16) T { return T(math.Float32frombits(uint32(b) << 16)) }
