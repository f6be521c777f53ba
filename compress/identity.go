package compress

import (
	"fmt"
	"math/bits"

	"weir/kind"
	"weir/vec"
)

// Identity sends every coordinate in the problem's own precision. Where a fragment has so many
// zeros that it pays, it sends only the nonzero values and their indices, as topk does.
type Identity struct{}

var identityKind = kind.Kind[Compressor]{Name: "identity", Doc: "every coordinate", Default: Identity{}}

// Code implements Compressor.
func (Identity) Code() Code { return Code{identity[float32]{}, identity[float64]{}} }

type identity[T vec.Float] struct{}

func (identity[T]) unit() int               { return 256 }
func (identity[T]) bound(n int) int         { return n * vec.Size[T]() }
func (identity[T]) contraction(int) float64 { return 1 }

func (c identity[T]) encode(enc *Encoder[T], dst []byte, h *Header) ([]byte, float64) {
	if lo, n := int(h.Offset), int(h.Length); !enc.lends && enc.mostlyZero(enc.step.g[lo:lo+n]) {
		idx, p := enc.top(&enc.step, lo, lo+n, n)
		dst, _ = enc.appendSparse(dst, h, FP32, idx, p)
		return dst, 0
	}
	h.Kind, h.Values = KindDense, FP32
	if enc.codec.sendsChanges() {
		return enc.appendChanges(dst, h), 0
	}
	if enc.lends {
		for at, end := int(h.Offset), int(h.Offset)+int(h.Length); at < end; at += tile {
			enc.step.rule.advance(&enc.step, at, min(at+tile, end))
		}
		return dst, 0
	}
	return enc.appendTiles(dst, h, c)
}

// sendsChanges reports whether updates are g - h, the changes of an estimate.
func (c *Codec[T]) sendsChanges() bool {
	_, yes := c.rule.(ef21[T])
	return yes
}

// appendChanges appends g - h, which is sent whole, and lets h follow. An encoder that lends the
// values leaves them in g instead.
func (enc *Encoder[T]) appendChanges(dst []byte, header *Header) []byte {
	s := &enc.step
	for at, end := int(header.Offset), int(header.Offset)+int(header.Length); at < end; at += tile {
		g := s.g[at:min(at+tile, end)]
		enc.approach(at, at+len(g))
		p := g
		if !enc.lends {
			p = s.scratch[:len(g)]
		}
		gg, pp := ef21Step(p, g, s.h[at:at+len(g)])
		s.gg += gg
		s.pp += pp
		if !enc.lends {
			dst = vec.Append(dst, p)
		}
	}
	return dst
}

func (identity[T]) appendTile(dst []byte, p []T, _ int, _ uint64) ([]byte, float64) {
	return vec.Append(dst, p), 0
}

func (identity[T]) addTiles(y []T, weight T, payload []byte, _ int, _ uint64) []byte {
	vec.AxpyBytes(y, weight, payload)
	return payload[len(y)*vec.Size[T]():]
}

func (identity[T]) check(f Frame) error {
	if f.Kind == KindSparse {
		return checkSparse[T](f, FP32, int(f.Length))
	}
	if err := f.mustBe(KindDense, FP32, int(f.Length)); err != nil {
		return err
	}
	if f.Count != f.Length || len(f.payload) != int(f.Length)*vec.Size[T]() {
		return fmt.Errorf("%w: dense, %d bytes for %d of %d coordinates", ErrSize, len(f.payload), f.Count, f.Length)
	}
	return nil // Parse looks at the values
}

func (c identity[T]) add(y []T, weight T, f Frame) {
	if f.Kind == KindSparse {
		addSparse(y, weight, f)
	} else {
		c.addTiles(y, weight, f.payload, 0, 0)
	}
}

// sparser reports whether a sparse frame of k of n coordinates is smaller than a dense one.
func sparser[T vec.Float](n, k int) bool { return sparseBound[T](FP32, n, k) < n*vec.Size[T]() }

// mostlyZero reports whether to send only the nonzero values of g. Only a rule without memory sends
// g itself. To write and read a sparse frame takes about as much processor time as sending a third
// of a dense one to three nodes, so it has to save that much.
func (enc *Encoder[T]) mostlyZero(g []T) bool {
	return !enc.step.owes && !enc.step.estimates && fewNonzero(g)
}

// fewNonzero reports whether a sparse frame of g saves a third of a dense one.
func fewNonzero[T vec.Float](g []T) bool {
	return 3*sparseBound[T](FP32, len(g), len(g)-vec.Zeros(g)) <= 2*len(g)*vec.Size[T]()
}

// nonzero returns the indices and values of x that are not 0. They are valid until the next call.
func (enc *Encoder[T]) nonzero(x []T) ([]uint32, []T) {
	enc.reserve(len(x) + tile)
	found := 0
	for at := 0; at < len(x); at += tile {
		p := x[at:min(at+tile, len(x))]
		marks := enc.step.bits[:(len(p)+7)/8]
		mark(marks, p, smallest[T]())
		found += enc.gather(found, marks, p, at)
	}
	return enc.idx[:found], enc.val[:found]
}

// Move adds rate*sum to x, clears sum, and appends the frames of rate*sum to dst, as the identity
// compressor would encode it. Means is the rate of the statistics (Config.Means). X has Dim values.
// Sum returns its coordinates from lo to hi, and is called for one part after the other. Where it
// is 0, Move does not read x.
//
// If the added values are not finite, Move returns ErrNotFinite and dst unchanged.
func (enc *Encoder[T]) Move(dst []byte, id ID, x []T, sum func(lo, hi int) []T, rate, means T) ([]byte, error) {
	c := enc.codec
	if _, whole := c.coder(0).(identity[T]); !whole || len(x) != c.dim {
		panic(fmt.Sprintf("compress: moving %d values with a codec of %d", len(x), c.dim))
	}
	out, finite := dst, true
	for i := range c.Fragments() {
		lo, hi := c.Bounds(i)
		h := c.header(id, i)
		if lo >= c.spans[0].hi {
			rate = means
		}
		idx, g := enc.take(x, lo, hi, sum, rate)
		finite = finite && vec.Finite(g)
		start := len(out)
		out = grow(out, HeaderSize)
		h.Kind, h.Values = KindDense, FP32
		if sparser[T](hi-lo, len(idx)) {
			h.Kind, h.Count = KindSparse, uint32(len(idx))
			out = appendRice(vec.Append(out, g), hi-lo, idx)
		} else {
			out = vec.Append(out, enc.spread(hi-lo, idx, g))
		}
		seal(out[start:], h)
	}
	if !finite {
		return dst, fmt.Errorf("version %d: %w", id.Seq, ErrNotFinite)
	}
	return out, nil
}

// take moves rate*sum from sum to a fragment of x, and returns its coordinates and values that were
// not 0. They are valid until the next call.
func (enc *Encoder[T]) take(x []T, lo, hi int, sum func(lo, hi int) []T, rate T) ([]uint32, []T) {
	enc.reserve(hi - lo)
	idx, g := enc.idx[:hi-lo], enc.val[:hi-lo]
	n := 0
	for from := lo; from < hi; from += tile {
		to := min(from+tile, hi)
		s, y := sum(from, to), x[from:to]
		marks := enc.step.bits[:(len(s)+7)/8]
		mark(marks, s, smallest[T]())
		for i := 0; i < len(marks); i += 8 {
			for word := word64(marks, i); word != 0; word &= word - 1 {
				j := 8*i + bits.TrailingZeros64(word)
				v := T(rate * s[j])
				s[j] = 0
				y[j] += v
				idx[n], g[n] = uint32(from-lo+j), v
				n++
			}
		}
	}
	return idx[:n], g[:n]
}

// spread returns the vector of n values that has g at idx. It is valid until the next call.
func (enc *Encoder[T]) spread(n int, idx []uint32, g []T) []T {
	if cap(enc.q) < n {
		enc.q = make([]T, n)
	}
	q := enc.q[:n]
	clear(q)
	for j, i := range idx {
		q[i] = g[j]
	}
	return q
}
