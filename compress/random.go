package compress

import "math/bits"

// All randomness is derived from the run's seed and the frame's identity, so client and server draw
// the same numbers on every build.

// frameRandomKey hashes the run's seed with a frame's identity into the frame's random seed.
func frameRandomKey(seed uint64, h Header) uint64 {
	k := splitmix64(seed ^ 0x6a09e667f3bcc908)
	k = splitmix64(k ^ uint64(h.Client)<<32 ^ uint64(h.Fragment))
	return splitmix64(k ^ h.Seq)
}

// splitmix64 applies the increment and the finaliser of SplitMix64 (Steele, Lea and Flood 2014).
func splitmix64(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// reduceToRange maps a random 64-bit word to [0, n).
func reduceToRange(word uint64, n int) int {
	hi, _ := bits.Mul64(word, uint64(n))
	return int(hi)
}

// sampleStratified calls do with k of n coordinates, one from each of k equal strata on a circle
// with a random start. Each coordinate is drawn with probability exactly k/n and at most once. The
// coordinates are increasing, except for one wrap-around.
func sampleStratified(key uint64, n, k int, do func(j, i int)) {
	start := reduceToRange(splitmix64(key), n)
	lo := 0
	for j := range k {
		hi := int(uint64(j+1) * uint64(n) / uint64(k))
		i := start + lo + reduceToRange(splitmix64(key+uint64(j)+1), hi-lo)
		if i >= n {
			i -= n
		}
		do(j, i)
		lo = hi
	}
}
