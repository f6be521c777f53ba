package privacy

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
)

// This file samples the normal distribution with integers only (Karney, arXiv 1303.6257, algorithm
// N). A floating-point sampler would give other bits on other builds, and the gaps between its
// possible results can reveal the value that the noise hides (Mironov 2012). A uniform number here
// has 64 bits instead of infinitely many, which is the only departure from the exact algorithm.

// gridStepsPerSigma is the standard deviation of the noise, in steps of the integer grid.
const gridStepsPerSigma = 1 << 32

// Key is the secret from which the noise follows. Whoever has it can remove the noise.
type Key [32]byte

// String keeps the key out of messages and logs.
func (Key) String() string { return "(secret)" }

// SimulationKey returns the key of a simulation. It protects nothing, because the seed is public.
func SimulationKey(seed uint64) Key {
	return sha256.Sum256(binary.LittleEndian.AppendUint64([]byte("weir simulated noise"), seed))
}

// newStream returns the cryptographic random stream of one tile of one version.
func (k *Key) newStream(version, tile uint64) *rand.ChaCha8 {
	mac := hmac.New(sha256.New, k[:])
	mac.Write(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, version), tile)) //nolint:errcheck // never fails
	return rand.NewChaCha8([32]byte(mac.Sum(nil)))
}

// drawNormal returns gridStepsPerSigma times a standard normal number, rounded to an integer.
func drawNormal(r *rand.ChaCha8) int64 {
draw:
	for {
		k := uint64(0) // the whole part of the magnitude
		for flipExpHalf(r) {
			k++
		}
		for range k * (k - 1) {
			if !flipExpHalf(r) {
				continue draw
			}
		}
		x := r.Uint64() // the fraction of the magnitude, in units of 2^-64
		for range k + 1 {
			if !flipExpFraction(r, k, x) {
				continue draw
			}
		}
		magnitude := int64(k<<32 + (x>>31+1)>>1)
		if r.Uint64()&1 == 1 {
			return -magnitude
		}
		return magnitude
	}
}

// flipExpHalf returns true with probability exp(-1/2): that is how often a falling run of uniform
// numbers below 1/2 has an even length (von Neumann 1951).
func flipExpHalf(r *rand.ChaCha8) bool {
	for even, last := true, uint64(1<<63); ; even = !even {
		u := r.Uint64()
		if u >= last {
			return even
		}
		last = u
	}
}

// flipExpFraction returns true with probability exp(-x(2k+x)/(2k+2)), where x is in units of 2^-64
// (Karney's algorithm B).
func flipExpFraction(r *rand.ChaCha8, k, x uint64) bool {
	for even, last := true, x; ; even = !even {
		u := r.Uint64()
		if u >= last {
			return even
		}
		if f := r.Uint64() % (2*k + 2); f == 0 || f == 1 && r.Uint64() >= x {
			return even
		}
		last = u
	}
}
