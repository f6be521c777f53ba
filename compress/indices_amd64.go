//go:build !purego

package compress

// These SIMD kernels code the indices of sparse updates. Each processes a prefix of its slice and
// returns the prefix length; the caller processes the rest in Go.

//go:noescape
func onesAVX2(idx *uint32, n int, bits *byte, of *[256][8]uint8, first, base uint32) int

//go:noescape
func fewOnesBMI(idx *uint32, n int, bits *byte, words int) (found, done int)

//go:noescape
func readLowAVX2(idx *uint32, n int, low *byte, b *lowBits, width, count, sum uint32) uint32

//go:noescape
func sumLowAVX2(low *byte, n int, b *lowBits, width int) uint32

//go:noescape
func putLowAVX2(code *byte, idx *uint32, n, b int)

// onePositions is a lookup table of the positions of the set bits in each byte value.
var onePositions = func() (positions [256][8]uint8) {
	for b := range positions {
		n := 0
		for i := range uint8(8) {
			if b>>i&1 == 1 {
				positions[b][n] = i
				n++
			}
		}
	}
	return positions
}()

// findOnes fills a prefix of idx with the positions of the set bits in bits, starting at bit at. It
// returns the number of positions written.
func findOnes(idx []uint32, bits []byte, at int) int {
	if !useAVX2 || len(idx) < 16 {
		return 0
	}
	return onesAVX2(&idx[0], len(idx), &bits[at/8], &onePositions, 0xff<<(at&7)&0xff, uint32(at&^7))
}

// findSparseOnes writes the positions of the set bits in a prefix of bits to idx. It returns the
// number of positions and of bytes read. It is optimised for bitmaps that are mostly 0.
func findSparseOnes(idx []uint32, bits []byte) (found, done int) {
	if !useAVX2 || len(idx) < 64 || len(bits) < 8 {
		return 0, 0
	}
	found, done = fewOnesBMI(&idx[0], len(idx), &bits[0], len(bits)/8)
	return found, 8 * done
}

// lowBits holds the byte shuffle and the shifts that unpack 8 numbers of b bits from b bytes. The
// byte offsets of the upper four numbers are relative to byte b/2.
type lowBits struct {
	bytes  [8][4]uint8
	shifts [8]uint32
}

// maxLowBits is the largest bit width at which a packed number always lies within four bytes.
const maxLowBits = 25

var lowBitsByWidth = func() (all [maxLowBits + 1]lowBits) {
	for b := range all {
		for i := range 8 {
			at := i * b
			if i >= 4 {
				at -= b / 2 * 8
			}
			all[b].shifts[i] = uint32(at % 8)
			for k := range 4 {
				all[b].bytes[i][k] = uint8(at/8 + k)
			}
		}
	}
	return all
}()

// simdReadableCount returns how many of the next n b-bit numbers, from byte at on, the kernels can
// read within bounds. For each group of b bytes they load 16 bytes starting at byte b/2.
func simdReadableCount(low []byte, b, at, n int) int {
	return max(0, min(n, (len(low)-at-16+b-b/2)/b*8)) &^ 7
}

// readLowGroups converts a prefix of idx from bit positions to indices. It returns the length of
// the prefix and the running sum of the low bits at its end.
func readLowGroups(idx []uint32, r *riceReader) (done int, sum uint32) {
	if !useAVX2 || r.numIndicesRead%8 != 0 || r.lowBitCount == 0 || r.lowBitCount > maxLowBits {
		return 0, r.lowBitsSum
	}
	b := int(r.lowBitCount)
	at := r.numIndicesRead / 8 * b
	n := simdReadableCount(r.low, b, at, len(idx))
	if n == 0 {
		return 0, r.lowBitsSum
	}
	return n, readLowAVX2(&idx[0], n, &r.low[at], &lowBitsByWidth[b], uint32(b), uint32(r.numIndicesRead), r.lowBitsSum)
}

// sumLowGroups sums a prefix of the first count b-bit numbers, and returns its length and sum.
func sumLowGroups(low []byte, b uint, count int) (done int, sum uint64) {
	const maxBatch = 1 << 7 // the kernel sums in 32 bits
	if !useAVX2 || b > maxLowBits {
		return 0, 0
	}
	for n := 1; n > 0; done += n {
		at := done / 8 * int(b)
		if n = simdReadableCount(low, int(b), at, min(maxBatch, count-done)); n > 0 {
			sum += uint64(sumLowAVX2(&low[at], n, &lowBitsByWidth[b], int(b)))
		}
	}
	return done, sum
}

// putLowGroups writes the low b bits of the gaps for a prefix of idx, and returns its length.
func putLowGroups(code []byte, idx []uint32, b uint) int {
	if !useAVX2 || b == 0 || b > 8 || len(idx) < 9 {
		return 0
	}
	// The kernel reads each index's predecessor, so the first group is copied behind a sentinel of
	// -1.
	var first [9]uint32
	first[0] = ^uint32(0)
	copy(first[1:], idx)
	putLowAVX2(&code[0], &first[1], 8, int(b))
	n := (len(idx) - 8) &^ 7
	if n > 0 {
		putLowAVX2(&code[b], &idx[8], n, int(b))
	}
	return 8 + n
}
