package compress

import (
	"math"

	"weir/vec"
)

// These plain Go kernels are the reference: the assembly must match their results bit for bit. A
// sum covers at most one tile. Value i is accumulated in lane i mod 16, and the 16 lanes are then
// summed pairwise.

type lanes[T vec.Float] [16]T

func (l *lanes[T]) sum() float64 {
	a, b, c, d := l[0]+l[8], l[1]+l[9], l[2]+l[10], l[3]+l[11]
	e, f, g, h := l[4]+l[12], l[5]+l[13], l[6]+l[14], l[7]+l[15]
	return float64(((a + e) + (c + g)) + ((b + f) + (d + h)))
}

func plainSumSquares[T vec.Float](l *lanes[T], x []T) {
	for ; len(x) >= 16; x = x[16:] {
		for j, v := range x[:16] {
			l[j] += T(v * v)
		}
	}
	for j, v := range x {
		l[j] += T(v * v)
	}
}

// plainECStep updates the residual of error feedback: e = beta*e + g.
func plainECStep[T vec.Float](e, g []T, beta T) {
	for i, v := range g {
		e[i] = T(beta*e[i]) + v
	}
}

// plainEF21Step computes p = g - h and h += p, as if all of p were sent. P may alias g. Sums
// accumulates g^2 and p^2.
func plainEF21Step[T vec.Float](sums *[2]lanes[T], p, g, h []T) {
	p, h = p[:len(g)], h[:len(g)]
	for i, x := range g {
		d := x - h[i]
		h[i] += d
		p[i] = d
		sums[0][i&15] += T(x * x)
		sums[1][i&15] += T(d * d)
	}
}

// plainEF21MStep updates the momentum, v = (1-m)v + m g, and computes p = v - h.
func plainEF21MStep[T vec.Float](p, v, g, h []T, m T) {
	v, h, p = v[:len(g)], h[:len(g)], p[:len(g)]
	rest := 1 - m
	for i, x := range g {
		w := T(rest*v[i]) + T(m*x)
		v[i] = w
		p[i] = w - h[i]
	}
}

// plainEControlStep computes d = g - h; e += d; p = eta*(e - d) + d. Writing the old e as e - d
// allows p to be recomputed exactly after e has changed. It marks p like plainMarkAtLeast. Sums
// accumulates g^2, e^2 and p^2.
func plainEControlStep[T vec.Float](sums *[3]lanes[T], bits []byte, p, e, g, h []T, eta, threshold T) {
	p, e, h = p[:len(g)], e[:len(g)], h[:len(g)]
	for i, x := range g {
		d := x - h[i]
		u := e[i] + d
		w := T(eta*(u-d)) + d
		e[i], p[i] = u, w
		sums[0][i&15] += T(x * x)
		sums[1][i&15] += T(u * u)
		sums[2][i&15] += T(w * w)
	}
	plainMarkAtLeast(bits, p, threshold)
}

// plainMarkAtLeast sets bit i of bits if |x[i]| >= threshold or x[i] is NaN. It clears the other
// bits of the bytes that it writes.
func plainMarkAtLeast[T vec.Float](bits []byte, x []T, threshold T) {
	for len(x) > 0 {
		n := min(8, len(x))
		var b byte
		for i, v := range x[:n] {
			if !(abs(v) < threshold) {
				b |= 1 << i
			}
		}
		bits[0] = b
		x, bits = x[n:], bits[1:]
	}
}

func plainMaxAbs[T vec.Float](x []T) T {
	var m T
	for _, v := range x {
		m = max(m, abs(v))
	}
	return m
}

func abs[T vec.Float](v T) T {
	if vec.Size[T]() == 4 {
		return T(math.Float32frombits(math.Float32bits(float32(v)) &^ (1 << 31)))
	}
	return T(math.Abs(float64(v)))
}

// plainSignBits sets bit j of the zeroed bitmap bits if x[j] < 0, accumulates |x| and x^2 in sums,
// and returns the number of zeros in x.
func plainSignBits[T vec.Float](sums *[2]lanes[T], bits []byte, x []T) (zeros int) {
	for i, v := range x {
		if v < 0 {
			bits[i/8] |= 1 << (i % 8)
		}
		if v == 0 {
			zeros++
		}
		sums[0][i&15] += abs(v)
		sums[1][i&15] += T(v * v)
	}
	return zeros
}

// plainAddSigns adds a to y[i], or subtracts it where bit i is set.
func plainAddSigns[T vec.Float](y []T, a T, signs []byte) {
	for i := range y {
		if signs[i/8]>>(i%8)&1 == 1 {
			y[i] -= a
		} else {
			y[i] += a
		}
	}
}

// plainQuantise rounds t = x*inverse stochastically: code i is floor(t + u) clamped to [-s, s],
// with u drawn for coordinate first+i. Sums accumulates t^2 and f(1-f), f being t's fractional
// part.
func plainQuantise[T vec.Float](sums *[2]lanes[T], codes []byte, x []T, inverse, s T, first uint32, key uint64) {
	for i, v := range x {
		t := T(v * inverse)
		codes[i] = byte(int8(min(max(floor(t+hashUniform[T](first+uint32(i), key)), -s), s)))
		f := t - floor(t)
		sums[0][i&15] += T(t * t)
		sums[1][i&15] += T(f * (1 - f))
	}
}

// floor rounds v down. The value must lie well within the range of int32.
func floor[T vec.Float](v T) T {
	c := T(int32(v))
	if c > v {
		c--
	}
	return c
}

// hashUniform returns a pseudo-random number in [0, 1), in steps of 2^-24, for coordinate i. It is
// a murmur3-style hash with Wellons' constants (lowbias32, 2018), keyed by the two halves of key.
func hashUniform[T vec.Float](i uint32, key uint64) T {
	x := i + uint32(key)
	x = (x ^ x>>16) * 0x21f0aaad
	x = (x ^ x>>15) + uint32(key>>32)
	x *= 0x735a2d97
	x ^= x >> 15
	return T(T(x>>8) * (1.0 / (1 << 24)))
}

// plainAddCodes adds step*codes[i] to y[i].
func plainAddCodes[T vec.Float](y []T, step T, codes []byte) {
	for i, c := range codes {
		y[i] += T(step * T(int8(c)))
	}
}

// plainDecodeOddCodes decodes 8-bit codes: x[i] = a*c for the odd number c = 2*codes[i] - 255.
func plainDecodeOddCodes[T vec.Float](x []T, a T, codes []byte) {
	for i, code := range codes[:len(x)] {
		x[i] = T(a * T(2*int32(code)-255))
	}
}
