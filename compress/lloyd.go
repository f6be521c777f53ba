package compress

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"

	"weir/kind"
	"weir/vec"
)

// lloydBlockSize is the number of coordinates that share two magnitudes. Each block of a lloyd payload
// has the small and the large magnitude, a bitmap of the negative values, and one of the large values.
//
// A threshold divides the values of a block into small and large ones, and each magnitude is the mean
// of its class. That is one step of Lloyd's algorithm (Lloyd 1982; Max 1960), so the error is never
// larger than the values. Four levels have no zero. In a block that has a zero, the small magnitude is
// therefore 0, which leaves three levels, and keeps a weight exact that no step has changed.
const lloydBlockSize = 512

// These thresholds are in units of the root mean square of a block's nonzero values. They are the best
// ones for Gaussian values, which then lose 12% of their square with four levels, and 19% with three.
const (
	fourLevelThreshold  = 0.98
	threeLevelThreshold = 0.61
	lloydContraction    = 0.88
)

// Lloyd is 2-bit Lloyd-Max quantization: it sends each value's sign, and one of its block's two magnitudes.
type Lloyd struct{}

var lloydKind = kind.Kind[Compressor]{
	Name: "lloyd", Doc: "2-bit Lloyd-Max quantization: signs, and two magnitudes for each block of 512; zeros stay exact", Default: Lloyd{},
}

// Code implements Compressor.
//
//go:noinline
func (Lloyd) Code() Code { return Code{lloydCoder[float32]{}, lloydCoder[float64]{}} }

type lloydCoder[T vec.Float] struct{}

// IsLloyd reports whether the codec compresses the trained parameters with Lloyd.
func (c *Codec[T]) IsLloyd() bool {
	_, isLloyd := c.segments[0].coder.(lloydCoder[T])
	return isLloyd
}

// alignment keeps each tile within one frame.
func (lloydCoder[T]) alignment() int { return tileSize }

func (lloydCoder[T]) contraction(int) float64 { return lloydContraction }

func (lloydCoder[T]) payloadBound(n int) int {
	return (n+lloydBlockSize-1)/lloydBlockSize*2*vec.Size[T]() + 2*((n+7)/8)
}

func (c lloydCoder[T]) encode(enc *Encoder[T], dst []byte, h *Header) ([]byte, float64) {
	h.Kind, h.Values = KindLloyd, FP32
	return enc.appendTiles(dst, h, c)
}

func (c lloydCoder[T]) appendTile(dst []byte, x []T, _ int, _ uint64) (_ []byte, lost float64) {
	start := len(dst)
	dst = appendZeros(dst, c.payloadBound(len(x)))
	for rest := dst[start:]; len(x) > 0; {
		n := min(lloydBlockSize, len(x))
		var block lloydBlock[T]
		block, rest = splitLloydBlock[T](rest, n)
		lost += block.quantise(x[:n])
		x = x[n:]
	}
	return dst, lost
}

// lloydBlock is a view of one block of a payload.
type lloydBlock[T vec.Float] struct{ magnitudes, isNegative, isLarge []byte }

// splitLloydBlock returns the first block, of n coordinates, of a payload that is long enough.
func splitLloydBlock[T vec.Float](payload []byte, n int) (_ lloydBlock[T], rest []byte) {
	first, bitmap := 2*vec.Size[T](), (n+7)/8
	return lloydBlock[T]{payload[:first], payload[first:][:bitmap], payload[first+bitmap:][:bitmap]}, payload[first+2*bitmap:]
}

func (b lloydBlock[T]) readMagnitudes() (small, large T) {
	return vec.Load[T](b.magnitudes, 0), vec.Load[T](b.magnitudes, 1)
}

// quantise encodes x into the zeroed block, and returns the squared error.
func (b lloydBlock[T]) quantise(x []T) (lost float64) {
	_, squares, zeros := signBits(b.isNegative, x)
	if zeros == len(x) {
		return 0
	}
	threshold := fourLevelThreshold
	if zeros > 0 {
		threshold = threeLevelThreshold
	}
	smallSum, largeSum := markLarge(b.isLarge, x, T(threshold*math.Sqrt(squares/float64(len(x)-zeros))))
	larges := countBits(b.isLarge, len(x))
	small, large := T(smallSum/float64(max(1, len(x)-larges))), T(largeSum/float64(max(1, larges)))
	if zeros > 0 {
		small = 0
	}
	vec.AppendOne(vec.AppendOne(b.magnitudes[:0], small), large)
	return max(0, squares-b.sumSquares(len(x), larges))
}

// sumSquares returns the squared norm of a decoded block of n values, of which some are large.
func (b lloydBlock[T]) sumSquares(n, larges int) float64 {
	small, large := b.readMagnitudes()
	return float64(float64(n-larges)*square(small)) + float64(float64(larges)*square(large))
}

// countBits returns how many of the first n bits of a bitmap are set.
func countBits(bitmap []byte, n int) (count int) {
	for ; n >= 64; bitmap, n = bitmap[8:], n-64 {
		count += bits.OnesCount64(binary.LittleEndian.Uint64(bitmap))
	}
	for i := range n {
		count += int(bitmap[i/8] >> (i % 8) & 1)
	}
	return count
}

func (c lloydCoder[T]) checkPayload(f Frame) error {
	if err := f.checkHeader(KindLloyd, FP32, int(f.Length)); err != nil {
		return err
	}
	if f.Count != f.Length || len(f.payload) != c.payloadBound(int(f.Length)) {
		return fmt.Errorf("%w: lloyd payload of %d bytes for %d of %d coordinates", ErrSize, len(f.payload), f.Count, f.Length)
	}
	for at := 0; at < len(f.payload); at += c.payloadBound(lloydBlockSize) {
		if !isValidScale(vec.Load[T](f.payload[at:], 0)) || !isValidScale(vec.Load[T](f.payload[at:], 1)) {
			return ErrNotFinite
		}
	}
	return nil
}

// measureSquares returns the squared norm of a verified frame's values, without decoding them.
func (lloydCoder[T]) measureSquares(f Frame) (squares float64) {
	for left, rest := int(f.Length), f.payload; left > 0; left -= lloydBlockSize {
		n := min(lloydBlockSize, left)
		var block lloydBlock[T]
		block, rest = splitLloydBlock[T](rest, n)
		squares += block.sumSquares(n, countBits(block.isLarge, n))
	}
	return squares
}

func (c lloydCoder[T]) addDecoded(y []T, weight T, f Frame) { c.addTiles(y, weight, f.payload, 0, 0) }

func (lloydCoder[T]) addTiles(y []T, weight T, payload []byte, _ int, _ uint64) []byte {
	for len(y) > 0 {
		n := min(lloydBlockSize, len(y))
		var block lloydBlock[T]
		block, payload = splitLloydBlock[T](payload, n)
		small, large := block.readMagnitudes()
		addLevels(y[:n], T(weight*small), T(weight*large), block.isNegative, block.isLarge)
		y = y[n:]
	}
	return payload
}

// addRange adds weight times those of a verified frame's values that lie within y, a part of a vector that
// starts at coordinate lo. Both ends of y must be those of tiles, or lie outside the frame.
func (c lloydCoder[T]) addRange(y []T, lo int, weight T, f *Frame) {
	first := int(f.Offset)
	if from, to := max(lo, first), min(lo+len(y), first+int(f.Length)); from < to {
		c.addTiles(y[from-lo:to-lo], weight, f.payload[c.payloadBound(from-first):], 0, 0)
	}
}

// plainMarkLarge sets bit j of the zeroed bitmap if |x[j]| > threshold. It accumulates the other
// magnitudes in sums[0], and these in sums[1].
func plainMarkLarge[T vec.Float](sums *[2]lanes[T], bitmap []byte, x []T, threshold T) {
	for i, v := range x {
		var class byte
		if abs(v) > threshold {
			class = 1
		}
		bitmap[i/8] |= class << (i % 8)
		sums[class][i&15] += abs(v)
	}
}

// plainAddLevels adds to each y[j] the level that bit j of the two bitmaps selects.
func plainAddLevels[T vec.Float](y []T, small, large T, isNegative, isLarge []byte) {
	levels := [4]T{small, -small, large, -large}
	for i := range y {
		y[i] += levels[isNegative[i/8]>>(i%8)&1|isLarge[i/8]>>(i%8)&1<<1]
	}
}
