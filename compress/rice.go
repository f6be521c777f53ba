package compress

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// Increasing indices are sent as the gaps between them, Golomb-Rice coded (Rice and Plaunt 1971):
// the low bits of each gap in binary, the rest in unary. The two parts are stored separately, so
// that both sides can process a word at a time:
//
//	low bits of gap 0, 1, 2, ...    riceLowBits each, packed LSB first, zero-padded to a byte
//	high part of gap 0, 1, 2, ...   that many 0 bits and a 1 bit, packed likewise
//
// Gap j is index[j] - index[j-1] - 1, with index[-1] = -1.

// riceLowBits returns the Rice parameter, the number of low bits, for count indices below n. For
// geometric gaps with p = count/n the optimum is 1 + floor(log2(ln(phi-1)/ln(1-p))), phi being the
// golden ratio (Kiely 2004, section 3); 1/ln(1-p) is -(1/p - 1/2) up to terms of order p.
func riceLowBits(n, count int) uint {
	if count == 0 {
		return 0
	}
	return uint(bits.Len64(4812 * uint64(2*n-count) / (20000 * uint64(count))))
}

// maxRiceBytes returns the maximum size of the Rice code of up to count indices below n.
func maxRiceBytes(n, count int) int {
	size := 0
	for b := riceLowBits(n, count); b <= 32; b++ {
		// c is an upper bound on the number of indices for which riceLowBits returns b.
		c := count
		if b > 0 {
			c = min(count, int(2*4812*uint64(n)/(10000<<b+4812))+1)
		}
		size = max(size, (c*int(b)+7)/8+(c+n>>b+7)/8)
	}
	return size
}

// appendRice appends the Rice code of the increasing indices idx, which are all below n.
func appendRice(dst []byte, n int, idx []uint32) []byte {
	b := riceLowBits(n, len(idx))
	start := len(dst)
	dst = slices.Grow(dst, maxRiceBytes(n, len(idx))+16) // the writers store whole words, which can overrun the code
	code := dst[start:cap(dst)]
	size := putLowBits(code, idx, b)
	size += putHighParts(code[size:], idx, b)
	return dst[:start+size]
}

// riceBytes returns the exact size of the Rice code of the indices idx, which are all below n.
func riceBytes(n int, idx []uint32) int {
	b, high, last := riceLowBits(n, len(idx)), len(idx), ^uint32(0)
	for _, i := range idx {
		high += int((i - last - 1) >> (b & 31))
		last = i
	}
	return lowPartBytes(len(idx), b) + (high+7)/8
}

// putLowBits writes the low b bits of each gap, and returns the number of bytes written.
func putLowBits(code []byte, idx []uint32, b uint) int {
	done, mask := putLowGroups(code, idx, b), uint32(1)<<b-1
	size, last := done/8*int(b), ^uint32(0)
	if done > 0 {
		last = idx[done-1]
	}
	var word uint64
	var filled uint // bits used in word; below 32 before each gap
	for _, i := range idx[done:] {
		word |= uint64((i-last-1)&mask) << (filled & 63)
		last = i
		if filled += b; filled >= 32 {
			binary.LittleEndian.PutUint32(code[size:], uint32(word))
			size += 4
			word >>= 32
			filled -= 32
		}
	}
	binary.LittleEndian.PutUint64(code[size:], word)
	return size + int(filled+7)/8
}

// putHighParts writes the high part of each gap in unary, and returns the number of bytes written.
func putHighParts(code []byte, idx []uint32, b uint) int {
	size, last := 0, ^uint32(0)
	var word uint64
	var filled uint // bits used in word
	for _, i := range idx {
		for filled += uint((i-last-1)>>(b&31)) + 1; filled > 64; filled -= 64 {
			binary.LittleEndian.PutUint64(code[size:], word)
			size += 8
			word = 0
		}
		last = i
		word |= 1 << ((filled - 1) & 63)
	}
	binary.LittleEndian.PutUint64(code[size:], word)
	return size + int(filled+7)/8
}

// riceReader decodes Rice-coded indices that isValidRice has verified.
type riceReader struct {
	low, high      []byte // the two parts of the code; low also extends over high
	lowBitCount    uint
	numIndicesRead int    // indices decoded so far
	lowBitsSum     uint32 // sum of the low bits decoded so far
	highBitPos     int    // position of the next bit to read in high
}

// newRiceReader returns a reader for the code of count indices below n. It returns false if code is
// too short to hold their low bits.
func newRiceReader(code []byte, n, count int) (riceReader, bool) {
	b := riceLowBits(n, count)
	split := lowPartBytes(count, b)
	if len(code) < split {
		return riceReader{}, false
	}
	return riceReader{low: code, high: code[split:], lowBitCount: b}, true
}

// lowPartBytes returns the packed size of the low b bits of count gaps.
func lowPartBytes(count int, b uint) int { return (count*int(b) + 7) / 8 }

// loadWord64 reads a little-endian word at byte i of b, padding with zeros past the end of b.
func loadWord64(b []byte, i int) uint64 {
	if i+8 <= len(b) {
		return binary.LittleEndian.Uint64(b[i:])
	}
	var w [8]byte
	if i < len(b) {
		copy(w[:], b[i:])
	}
	return binary.LittleEndian.Uint64(w[:])
}

// read fills idx with the next indices. Index j is z<<b + (sum of the low bits of gaps 0..j) + j,
// where z, the number of 0 bits before the j-th 1 bit, is that bit's position minus j.
func (r *riceReader) read(idx []uint32) {
	r.readHigh(idx)
	if r.lowBitCount > 0 { // otherwise the positions are the indices
		r.readLow(idx)
	}
	r.numIndicesRead += len(idx)
}

// readHigh fills idx with the positions of the next set bits in r.high.
func (r *riceReader) readHigh(idx []uint32) {
	done := findOnes(idx, r.high, r.highBitPos)
	if done > 0 {
		r.highBitPos = int(idx[done-1]) + 1
	}
	for idx = idx[done:]; len(idx) > 0; {
		word := loadWord64(r.high, r.highBitPos/8) >> (r.highBitPos & 7)
		n := min(bits.OnesCount64(word), len(idx))
		for j := range idx[:n] {
			idx[j] = uint32(r.highBitPos + bits.TrailingZeros64(word))
			word &= word - 1
		}
		if r.highBitPos = r.highBitPos&^7 + 64; n == len(idx) {
			r.highBitPos = int(idx[n-1]) + 1
		}
		idx = idx[n:]
	}
}

// readLow converts the bit positions in idx to indices by adding the low bits.
func (r *riceReader) readLow(idx []uint32) {
	done, sum := readLowGroups(idx, r)
	b, mask, count, each := r.lowBitCount&31, uint64(1)<<r.lowBitCount-1, r.numIndicesRead+done, gapsPerWord(r.lowBitCount)
	for idx = idx[done:]; len(idx) > 0; {
		at := count * int(b)
		word := loadWord64(r.low, at/8) >> (at & 7)
		some := idx[:min(each, len(idx))]
		for i, position := range some {
			sum += uint32(word & mask)
			word >>= b
			j := uint32(count + i)
			some[i] = (position-j)<<b + sum + j
		}
		count += len(some)
		idx = idx[len(some):]
	}
	r.lowBitsSum = sum
}

// gapsPerWord returns how many b-bit fields fit into one 64-bit load, at any bit offset within the
// first byte.
func gapsPerWord(b uint) int { return 56 / int(max(1, b)) }

// isValidRice reports whether code is exactly the Rice code of count indices below n.
func isValidRice(code []byte, n, count int) bool {
	r, ok := newRiceReader(code, n, count)
	if !ok || count == 0 {
		return ok && len(code) == 0
	}
	if len(r.high) == 0 || r.high[len(r.high)-1] == 0 {
		return false
	}
	if used := count * int(r.lowBitCount) % 8; used > 0 && code[lowPartBytes(count, r.lowBitCount)-1]>>used != 0 {
		return false
	}
	ones := 0
	for i := 0; i < len(r.high); i += 8 {
		ones += bits.OnesCount64(loadWord64(r.high, i))
	}
	if ones != count {
		return false
	}
	last := uint64(8*len(r.high)) - uint64(bits.LeadingZeros8(r.high[len(r.high)-1])) - uint64(count) // 0 bits before the last 1 bit
	return last<<r.lowBitCount+uint64(count-1)+sumLowBits(r.low, r.lowBitCount, count) < uint64(n)
}

// sumLowBits returns the sum of the first count packed numbers of b bits each.
func sumLowBits(low []byte, b uint, count int) (sum uint64) {
	if b == 0 {
		return 0
	}
	j, sum := sumLowGroups(low, b, count)
	for mask, each := uint64(1)<<b-1, gapsPerWord(b); j < count; j += each {
		at := j * int(b)
		word := loadWord64(low, at/8) >> (at & 7)
		for range min(each, count-j) {
			sum += word & mask
			word >>= b & 63
		}
	}
	return sum
}
