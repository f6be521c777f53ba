package compress

import (
	"fmt"
	"math"
	"slices"

	"weir/vec"
)

// With int8, each block of a version has a step, which is a power of two, and a code from -127 to 127
// for each coordinate. This is the layout of MXINT8 (Rouhani et al. 2023, arXiv 2310.10537). Scaling
// by a power of two is exact, so every build computes the same bits.
const (
	roundedBlockSize = 32
	maxRoundedCode   = 127
	minStepExponent  = -126 // the step is a normal float32
	maxStepExponent  = 120  // the largest code times the step is a finite float32

	maxShiftedExponent = 97 // up to this step, the shift of roundBlock is far from overflowing
)

// roundedCoder encodes whole versions in bf16 or int8. It is lossless for values that roundValues has
// rounded, so a client may download a version whole, or as differences.
type roundedCoder[T vec.Float] struct{ values Values }

func (roundedCoder[T]) alignment() int          { return roundedBlockSize }
func (roundedCoder[T]) contraction(int) float64 { return 1 }

func (r roundedCoder[T]) payloadBound(n int) int {
	if r.values == BF16 {
		return 2 * n
	}
	return (n+roundedBlockSize-1)/roundedBlockSize + n
}

// findStepExponent returns the smallest exponent whose step gives every value of a block a code. The
// largest code is then at least 64, so the rounded block has the same exponent.
func findStepExponent[T vec.Float](block []T) int {
	top := float64(maxAbs(block))
	if top == 0 {
		return minStepExponent
	}
	fraction, exponent := math.Frexp(top)
	if fraction > maxRoundedCode/128.0 {
		exponent++
	}
	return min(max(exponent-7, minStepExponent), maxStepExponent)
}

func powerOfTwo(exponent int) float64 { return math.Float64frombits(uint64(exponent+1023) << 52) }

// roundToCode returns the code nearest to v; inverseStep is 1 / step.
func roundToCode[T vec.Float](v T, inverseStep float64) int8 {
	return int8(math.RoundToEven(min(max(float64(v)*inverseStep, -maxRoundedCode), maxRoundedCode)))
}

// roundValues rounds finite values in place. No result is -0, which decoding would turn into 0.
func (r roundedCoder[T]) roundValues(x []T) {
	if r.values == BF16 {
		for i, v := range x {
			x[i] = fromBF16[T](toBF16(float32(v))) + 0
		}
		return
	}
	for len(x) > 0 {
		n := roundedBlockSize * roundLeadingBlocks(x)
		if n == 0 {
			n = min(roundedBlockSize, len(x))
			roundBlock(x[:n])
		}
		x = x[n:]
	}
}

// roundBlock rounds a block to multiples of its step. The shift is a number whose last place is one
// step, so adding and subtracting it rounds to nearest, with ties to even.
func roundBlock[T vec.Float](block []T) {
	exponent := findStepExponent(block)
	if exponent > maxShiftedExponent {
		for i, v := range block {
			block[i] = T(powerOfTwo(exponent)) * T(roundToCode(v, powerOfTwo(-exponent)))
		}
		return
	}
	fractionBits := 23
	if vec.Size[T]() == 8 {
		fractionBits = 52
	}
	shift := T(1.5 * powerOfTwo(exponent+fractionBits))
	for i, v := range block {
		block[i] = T(v+shift) - shift
	}
}

func (r roundedCoder[T]) encode(enc *Encoder[T], dst []byte, h *Header) ([]byte, float64) {
	h.Kind, h.Values = KindRounded, r.values
	return enc.appendTiles(dst, h, r)
}

func (r roundedCoder[T]) appendTile(dst []byte, x []T, _ int, _ uint64) ([]byte, float64) {
	dst = slices.Grow(dst, r.payloadBound(len(x)))
	if r.values == BF16 {
		for _, v := range x {
			b := toBF16(float32(v))
			dst = append(dst, byte(b), byte(b>>8))
		}
		return dst, 0
	}
	for len(x) > 0 {
		if blocks := encodeLeadingBlocks(dst[len(dst):cap(dst)], x); blocks > 0 {
			dst, x = dst[:len(dst)+blocks*(1+roundedBlockSize)], x[blocks*roundedBlockSize:]
			continue
		}
		block := x[:min(roundedBlockSize, len(x))]
		x = x[len(block):]
		exponent := findStepExponent(block)
		dst = append(dst, byte(exponent))
		for _, v := range block {
			dst = append(dst, byte(roundToCode(v, powerOfTwo(-exponent))))
		}
	}
	return dst, 0
}

func (r roundedCoder[T]) checkPayload(f Frame) error {
	if err := f.checkHeader(KindRounded, r.values, int(f.Length)); err != nil {
		return err
	}
	if f.Count != f.Length || len(f.payload) != r.payloadBound(int(f.Length)) {
		return fmt.Errorf("%w: rounded payload of %d bytes for %d of %d coordinates", ErrSize, len(f.payload), f.Count, f.Length)
	}
	if r.values == BF16 {
		if !areValuesFinite[T](BF16, f.payload, int(f.Length)) {
			return ErrNotFinite
		}
		return nil
	}
	for block := range slices.Chunk(f.payload, 1+roundedBlockSize) {
		if exponent := int8(block[0]); exponent < minStepExponent || exponent > maxStepExponent {
			return ErrNotFinite
		}
	}
	return nil
}

func (r roundedCoder[T]) addDecoded(y []T, weight T, f Frame) { r.addTiles(y, weight, f.payload, 0, 0) }

func (r roundedCoder[T]) addTiles(y []T, weight T, payload []byte, _ int, _ uint64) []byte {
	if r.values == BF16 {
		for i := range y {
			y[i] += T(weight * fromBF16[T](uint16(payload[2*i])|uint16(payload[2*i+1])<<8))
		}
		return payload[2*len(y):]
	}
	for block := range slices.Chunk(y, roundedBlockSize) {
		addCodes(block, weight*T(powerOfTwo(int(int8(payload[0])))), payload[1:1+len(block)])
		payload = payload[1+len(block):]
	}
	return payload
}
