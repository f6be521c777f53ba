package compress

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// At a high density most of the work of selectTopK is on coordinates that are certain to be selected.
// selectByBand avoids it as Floyd and Rivest (1975) do. A sample gives a narrow band that should contain the
// k-th largest magnitude. One pass counts the coordinates above the band, and gathers those within it. Only
// these are searched for the bound, and a second pass gathers all that reach it.

// minBandDensity is the reciprocal of the density from which that second pass pays.
const minBandDensity = 8

type tileBitmap [tileSize / 8]byte

// selectByBand returns what selectTopK does, and leaves a bitmap of it in selectedBitmap.
func (s *topKSelector[T]) selectByBand(st *feedbackStep[T], lo, hi, k int) ([]uint32, []T) {
	lower, upper := s.estimateBand(st, lo, hi, k)
	s.reserve(hi - lo + tileSize)
	st.topKThreshold = lower
	var band, high tileBitmap
	within, above := 0, 0
	for at := lo; at < hi; at += tileSize {
		p := st.rule.advanceTile(st, at, min(at+tileSize, hi))
		band, high = tileBitmap{}, tileBitmap{}
		marks := band[:copy(band[:], st.candidateBits(p))]
		markAtLeast(high[:], p, upper)
		above += band.remove(&high)
		within += s.gatherDense(within, marks, p, 0)
	}
	switch {
	case above >= k, above+within < k && lower > smallestPositive[T]():
		return s.selectByRescan(st, lo, hi, k)
	case above+within <= k:
		return s.gatherSelected(st, lo, hi, lower, k)
	}
	bound, ties := s.kthLargest(valueSource[T]{values: s.candidateValues[:within]}, k-above, lower)
	return s.gatherSelected(st, lo, hi, bound, ties)
}

// estimateBand returns magnitudes between which the k-th largest of [lo, hi) should lie. Upper is excluded.
func (s *topKSelector[T]) estimateBand(st *feedbackStep[T], lo, hi, k int) (lower, upper T) {
	sample := valueSource[T]{values: s.drawSample(st, lo, hi)}
	expect := float64(len(sample.values)) * float64(k) / float64(hi-lo)
	margin := 5 * math.Sqrt(expect) // see estimateThreshold
	lower, _ = s.kthLargest(sample, int(expect+margin)+1, smallestPositive[T]())
	upper, _ = s.kthLargest(sample, max(1, int(expect-margin)), lower)
	return lower, findSuccessor(upper)
}

// gatherSelected gathers the coordinates whose magnitude exceeds bound, and the first ties that equal it.
func (s *topKSelector[T]) gatherSelected(st *feedbackStep[T], lo, hi int, bound T, ties int) ([]uint32, []T) {
	found := 0
	for at := lo; at < hi; at += tileSize {
		p := st.rule.recomputeTile(st, at, min(at+tileSize, hi))
		var selected, tied tileBitmap
		markAtLeast(selected[:], p, findSuccessor(bound))
		if ties > 0 {
			markAtLeast(tied[:], p, bound)
			tied.remove(&selected)
			ties -= selected.addFirst(&tied, ties)
		}
		marks := selected[:(len(p)+7)/8]
		found += s.gatherDense(found, marks, p, at-lo)
		s.selectedBitmap = append(s.selectedBitmap, marks...)
	}
	return s.candidateIndices[:found], s.candidateValues[:found]
}

// gatherDense is gatherMarked for marks of which many are set. The buffers must have room for all of p.
func (s *topKSelector[T]) gatherDense(found int, marks []byte, p []T, base int) int {
	n, done := gatherGroups(s.candidateIndices[found:], s.candidateValues[found:], marks, p, base)
	return n + s.gatherMarked(found+n, marks[done/8:], p[done:], base+done)
}

// remove clears the bits that other has, and returns how many other has.
func (b *tileBitmap) remove(other *tileBitmap) (count int) {
	le := binary.LittleEndian
	for i := 0; i < len(b); i += 8 {
		word := le.Uint64(other[i:])
		le.PutUint64(b[i:], le.Uint64(b[i:])&^word)
		count += bits.OnesCount64(word)
	}
	return count
}

// addFirst sets the first bits that other has, up to limit, and returns their number.
func (b *tileBitmap) addFirst(other *tileBitmap, limit int) (count int) {
	le := binary.LittleEndian
	for i := 0; i < len(b) && count < limit; i += 8 {
		word := le.Uint64(other[i:])
		for count+bits.OnesCount64(word) > limit {
			word &^= 1 << (bits.Len64(word) - 1)
		}
		le.PutUint64(b[i:], le.Uint64(b[i:])|word)
		count += bits.OnesCount64(word)
	}
	return count
}
