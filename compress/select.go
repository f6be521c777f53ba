package compress

import (
	"math"
	"math/bits"

	"weir/vec"
)

// topKSelector finds exactly the k coordinates with the largest magnitude. It breaks ties by the
// lowest index and never selects zeros.
//
// It estimates, from a sample of the fragment, a threshold that slightly more than k coordinates
// should reach. One pass over the fragment gathers these candidates, and the k largest are selected
// among them. If there are far too many candidates, it keeps the k largest so far, and raises the
// threshold. If there are fewer than k, it falls back to rescanning the fragment, which is slower but
// exact and needs no more memory.
type topKSelector[T vec.Float] struct {
	candidateIndices      []uint32 // the candidates' coordinates, relative to the start of the fragment
	candidateValues       []T
	sample                []T
	selectedBitmap        []byte // of the last selection's coordinates; empty if it has made none
	histogram             [4096]uint32
	quickselectKeys       [4096]uint64
	prevBlockMinMagnitude T // blocktopk: the smallest magnitude selected in the previous block
}

const (
	minCandidateCapacity = 1 << 12 // a fragment up to this length is not sampled: every coordinate is a candidate
	maxSampleSize        = 1 << 13
	sampleRunLength      = 4 // adjacent coordinates are sampled together, since reading them costs nothing extra
)

// selectTopK selects k of the coordinates [lo, hi). The result is valid until the next call.
func (s *topKSelector[T]) selectTopK(st *feedbackStep[T], lo, hi, k int) ([]uint32, []T) {
	s.selectedBitmap = s.selectedBitmap[:0]
	if n := hi - lo; n > minCandidateCapacity && k < n && k >= n/minBandDensity {
		return s.selectByBand(st, lo, hi, k)
	}
	threshold, maxCandidates := smallestPositive[T](), max(2*k, minCandidateCapacity)
	if hi-lo > maxCandidates {
		threshold, maxCandidates = s.estimateThreshold(st, lo, hi, k)
	}
	s.reserve(maxCandidates + tileSize)
	st.topKThreshold = threshold
	found := 0
	for at := lo; at < hi; at += tileSize {
		p := st.rule.advanceTile(st, at, min(at+tileSize, hi))
		found += s.gatherMarked(found, st.candidateBits(p), p, at-lo)
		if found > maxCandidates { // usual for rounded versions, whose differences have few distinct values
			var bound T
			found, bound = s.keepLargest(0, found, k, threshold)
			st.topKThreshold = findSuccessor(bound) // a later coordinate loses a tie
		}
	}
	if found < k && threshold > smallestPositive[T]() {
		return s.selectByRescan(st, lo, hi, k)
	}
	found, _ = s.keepLargest(0, found, k, threshold)
	return s.candidateIndices[:found], s.candidateValues[:found]
}

// selectPerBlock selects the k(length) largest coordinates of each block in [lo, hi).
func (s *topKSelector[T]) selectPerBlock(st *feedbackStep[T], lo, hi int, k func(length int) int) ([]uint32, []T) {
	s.reserve((hi-lo+tileSize-1)/tileSize*k(tileSize) + tileSize)
	kept := 0
	for at := lo; at < hi; at += tileSize {
		st.topKThreshold = max(s.prevBlockMinMagnitude*T(0.9), smallestPositive[T]()) // neighbouring blocks are similar
		p := st.rule.advanceTile(st, at, min(at+tileSize, hi))
		want := k(len(p))
		found := s.gatherMarked(kept, st.candidateBits(p), p, at-lo)
		if found < want {
			st.topKThreshold = smallestPositive[T]()
			markAtLeast(st.candidateBitmap[:], p, st.topKThreshold)
			found = s.gatherMarked(kept, st.candidateBitmap[:(len(p)+7)/8], p, at-lo)
		}
		found, _ = s.keepLargest(kept, found, want, st.topKThreshold)
		s.prevBlockMinMagnitude = 0
		if found > 0 {
			s.prevBlockMinMagnitude = minAbs(s.candidateValues[kept : kept+found])
		}
		kept += found
	}
	return s.candidateIndices[:kept], s.candidateValues[:kept]
}

// gatherMarked stores the marked elements of p after the first found candidates, and returns how
// many it stored. Base is the coordinate of p[0] within the fragment.
func (s *topKSelector[T]) gatherMarked(found int, marks []byte, p []T, base int) int {
	idx := s.candidateIndices[found:]
	n, done := findSparseOnes(idx, marks)
	for at := done; at < len(marks); at += 8 {
		for word := loadWord64(marks, at); word != 0; word &= word - 1 {
			idx[n] = uint32(8*at + bits.TrailingZeros64(word))
			n++
		}
	}
	val := s.candidateValues[found:][:n]
	for j, i := range idx[:n] {
		idx[j], val[j] = uint32(base)+i, p[i]
	}
	return n
}

// reserve ensures that the buffers can hold n candidates.
func (s *topKSelector[T]) reserve(n int) {
	if len(s.candidateIndices) < n {
		s.candidateIndices, s.candidateValues = make([]uint32, n), make([]T, n)
	}
}

// keepLargest reduces the found candidates starting at index first to the k largest, and returns
// how many remain, and a lower bound on their magnitude. Every candidate must reach threshold.
func (s *topKSelector[T]) keepLargest(first, found, k int, threshold T) (int, T) {
	if found <= k {
		return found, threshold
	}
	idx, val := s.candidateIndices[first:first+found], s.candidateValues[first:first+found]
	bound, ties := s.kthLargest(valueSource[T]{values: val}, k, threshold)
	// The conditions compile to branch-free code; branches would often be mispredicted.
	n, i, boundKey := 0, 0, magnitudeKey(bound)
	for ; i < len(val) && ties > 0; i++ {
		key, kept, tied := magnitudeKey(val[i]), 0, 0
		if key >= boundKey {
			kept = 1
		}
		if key == boundKey {
			tied = 1
		}
		idx[n], val[n] = idx[i], val[i]
		n, ties = n+kept, ties-tied
	}
	for ; i < len(val); i++ {
		kept := 0
		if magnitudeKey(val[i]) > boundKey {
			kept = 1
		}
		idx[n], val[n] = idx[i], val[i]
		n += kept
	}
	return min(n, k), bound // n exceeds k only if a value is NaN
}

// selectByRescan is the fallback of selectTopK. It selects k of the coordinates [lo, hi) by
// recomputing them as often as needed. advanceTile must already have processed them.
func (s *topKSelector[T]) selectByRescan(st *feedbackStep[T], lo, hi, k int) ([]uint32, []T) {
	bound, ties := s.kthLargest(valueSource[T]{step: st, lo: lo, hi: hi}, k, smallestPositive[T]())
	n := 0
	for at := lo; at < hi; at += tileSize {
		for i, v := range st.rule.recomputeTile(st, at, min(at+tileSize, hi)) {
			a := abs(v)
			if a < bound || a == bound && ties == 0 {
				continue
			}
			if a == bound {
				ties--
			}
			s.candidateIndices[n], s.candidateValues[n] = uint32(at-lo+i), v
			n++
		}
	}
	return s.candidateIndices[:n], s.candidateValues[:n]
}

// valueSource is the input of kthLargest, which reads it in several passes. It yields either the
// given values, or the compressor input that step recomputes for the coordinates [lo, hi).
type valueSource[T vec.Float] struct {
	values []T
	step   *feedbackStep[T]
	lo, hi int
}

// numChunks returns the number of chunks in one pass over the source.
func (s valueSource[T]) numChunks() int {
	if s.step == nil {
		return 1
	}
	return (s.hi - s.lo + tileSize - 1) / tileSize
}

func (s valueSource[T]) chunk(i int) []T {
	if s.step == nil {
		return s.values
	}
	at := s.lo + i*tileSize
	return s.step.rule.recomputeTile(s.step, at, min(at+tileSize, s.hi))
}

// kthLargest returns the k-th largest magnitude among those at least floor, by radix selection, and
// how many of the k largest equal it. If fewer than k values reach floor, it returns floor.
func (s *topKSelector[T]) kthLargest(from valueSource[T], k int, floor T) (bound T, ties int) {
	if n := len(from.values); from.step == nil && n <= len(s.quickselectKeys) {
		if n < k {
			return floor, k
		}
		return s.kthLargestInRange(from, k, magnitudeKey(floor), math.MaxInt64)
	}
	var top T
	for i := range from.numChunks() {
		top = max(top, maxAbs(from.chunk(i)))
	}
	if top < floor {
		return floor, k
	}
	lo, hi := magnitudeKey(floor), magnitudeKey(top)
	for {
		span := hi - lo
		shift := max(bits.Len64(span), 12) - 12
		s.histogram = [4096]uint32{}
		var usedBits uint64
		for i := range from.numChunks() {
			for _, v := range from.chunk(i) {
				if d := magnitudeKey(v) - lo; d <= span {
					s.histogram[d>>shift&4095]++
					usedBits |= d
				}
			}
		}
		bin := int(span >> shift)
		for ; bin >= 0 && int(s.histogram[bin]) < k; bin-- {
			k -= int(s.histogram[bin])
		}
		if bin < 0 {
			return floor, k
		}
		lo += uint64(bin) << shift
		hi = lo + 1<<shift - 1
		if shift <= bits.TrailingZeros64(usedBits) { // all keys in a bin are equal
			return T(math.Float64frombits(lo)), k
		}
		if int(s.histogram[bin]) <= len(s.quickselectKeys) {
			return s.kthLargestInRange(from, k, lo, hi)
		}
	}
}

// kthLargestInRange completes kthLargest by quickselect on the few values with keys in [lo, hi].
func (s *topKSelector[T]) kthLargestInRange(from valueSource[T], k int, lo, hi uint64) (bound T, ties int) {
	n := 0
	for i := range from.numChunks() {
		for _, v := range from.chunk(i) {
			if d := magnitudeKey(v); d-lo <= hi-lo {
				s.quickselectKeys[n] = d
				n++
			}
		}
	}
	if n < k {
		return T(math.Float64frombits(lo)), k
	}
	at, larger := quickselect(s.quickselectKeys[:n], k)
	return T(math.Float64frombits(at)), k - larger
}

// quickselect returns the k-th largest of keys, and how many keys are larger. It reorders keys.
func quickselect(keys []uint64, k int) (at uint64, larger int) {
	for {
		n := len(keys)
		a, b, c := keys[0], keys[n/2], keys[n-1]
		pivot := max(min(a, b), min(max(a, b), c))
		above := partitionAtLeast(keys, pivot+1)
		if k <= above {
			keys = keys[:above]
			continue
		}
		keys = keys[above:]
		equal := partitionAtLeast(keys, pivot)
		if k <= above+equal {
			return pivot, larger + above
		}
		keys, k, larger = keys[equal:], k-above-equal, larger+above+equal
	}
}

// partitionAtLeast moves the keys that are at least bound to the front, and returns their number.
// It is branch-free, because half of the branches on a key would be mispredicted.
func partitionAtLeast(keys []uint64, bound uint64) int {
	n := 0
	for i, v := range keys {
		keys[i], keys[n] = keys[n], v
		more := 0
		if v >= bound {
			more = 1
		}
		n += more
	}
	return n
}

// drawSample returns the magnitudes of a stratified sample of the coordinates [lo, hi).
func (s *topKSelector[T]) drawSample(st *feedbackStep[T], lo, hi int) []T {
	n := hi - lo
	m := min(max(n/64, 1024), maxSampleSize) &^ (sampleRunLength - 1)
	if s.sample == nil {
		s.sample = make([]T, maxSampleSize)
	}
	sample := s.sample[:m]
	stride := sampleRunLength * n / m
	for j := 0; j < m; j += sampleRunLength {
		at := lo + j/sampleRunLength*stride + reduceToRange(splitmix64(uint64(j)), stride-sampleRunLength)
		st.rule.approximateInput(st, sample[j:j+sampleRunLength], at)
	}
	for i, v := range sample {
		sample[i] = abs(v)
	}
	return sample
}

// estimateThreshold samples the coordinates [lo, hi). It returns a threshold that slightly more
// than k of them should reach, and the maximum number of candidates to expect.
func (s *topKSelector[T]) estimateThreshold(st *feedbackStep[T], lo, hi, k int) (threshold T, maxCandidates int) {
	sample := s.drawSample(st, lo, hi)
	n, m := hi-lo, len(sample)
	// About m*k/n of the k largest fall into the sample. A margin of five standard deviations is
	// nearly always enough, both for the threshold and for the number of candidates.
	expect := float64(m) * float64(k) / float64(n)
	rank := math.Floor(expect+5*math.Sqrt(expect)) + 1
	threshold, _ = s.kthLargest(valueSource[T]{values: sample}, int(rank), smallestPositive[T]())
	return threshold, max(minCandidateCapacity, int((rank+5*math.Sqrt(rank))*float64(n)/float64(m)))
}

// magnitudeKey returns an integer that sorts in the same order as |v|.
func magnitudeKey[T vec.Float](v T) uint64 { return math.Float64bits(float64(v)) &^ (1 << 63) }

// smallestPositive returns the smallest positive (subnormal) value of T.
func smallestPositive[T vec.Float]() T {
	if vec.Size[T]() == 4 {
		return T(math.Float32frombits(1))
	}
	return T(math.Float64frombits(1))
}

// findSuccessor returns the next value above the positive v.
func findSuccessor[T vec.Float](v T) T {
	if vec.Size[T]() == 4 {
		return T(math.Float32frombits(math.Float32bits(float32(v)) + 1))
	}
	return T(math.Float64frombits(math.Float64bits(float64(v)) + 1))
}

func minAbs[T vec.Float](x []T) T {
	m := abs(x[0])
	for _, v := range x {
		m = min(m, abs(v))
	}
	return m
}
