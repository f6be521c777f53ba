package compress

import (
	"fmt"
	"math"
	"slices"

	"weir/vec"
)

// Encoder encodes updates. It holds only scratch memory, so it serves any number of clients, one at
// a time. The state of a client is its Memory.
type Encoder[T vec.Float] struct {
	// Density is the share of a fragment's coordinates to send, up to the codec's own density times
	// Config.Headroom. With 0 the codec's own applies. Only topk and blocktopk use it.
	Density float64
	// Uptake below 1 is the part of the way from the estimate h to g that is sent, under a rule with
	// h. G is then overwritten. 0 is 1.
	Uptake float64
	// Base is the model from which the round started. If it is set, the statistics (Config.Means) are
	// sent as the values Base - g, outside the feedback rule. If it is nil, they are sent like
	// parameters, but uncompressed.
	Base []T

	codec  *Codec[T]
	header Header // of the fragment that is encoded
	step   step[T]
	q      []T  // the chosen values as the receiver will decode them
	lends  bool // dense fragments have no payload: Make takes g itself
	selector[T]

	differences []T // g's statistics, while they are hidden from the feedback rule
}

// NewEncoder returns an encoder for use by one goroutine.
func (c *Codec[T]) NewEncoder() *Encoder[T] { return &Encoder[T]{codec: c} }

// Stats describe one encoding. Norms are Euclidean.
type Stats struct {
	Norm float64 // ||g||
	// ErrorNorm is the norm of what was left out: ||e|| afterwards under rules that keep e, else
	// ||C(p)-p||.
	ErrorNorm float64
	// Contraction is 1 - ||C(p)-p||^2/||p||^2 as measured, 1 for p = 0. For quant it is the mean
	// over the random rounding of this p.
	Contraction float64
	Eta         float64 // econtrol's step for this update; 0 for other rules
	Halved      bool    // econtrol: the guard has halved the step for later updates
}

// Encode appends the frames of one update to dst and advances the client's feedback memory. Without
// an Uptake it leaves g as it is, the vector to send, of Dim values. Memory may be nil under the
// feedback rule none.
//
// If g is not finite, or its square overflows, Encode returns ErrNotFinite and dst unchanged. The
// memory is then unusable.
func (enc *Encoder[T]) Encode(dst []byte, id ID, m *Memory[T], g []T) ([]byte, Stats, error) {
	return enc.encode(dst, id, m, g, seal)
}

// encode is Encode, and calls finish with each frame, whose first HeaderSize bytes are 0, and its
// header.
func (enc *Encoder[T]) encode(dst []byte, id ID, m *Memory[T], g []T, finish func(frame []byte, h Header)) ([]byte, Stats, error) {
	c, s := enc.codec, &enc.step
	if len(g) != c.dim {
		panic(fmt.Sprintf("compress: encoding %d values with a codec of %d", len(g), c.dim))
	}
	fed := c.Fragments() // the first fragments go through the feedback rule
	if enc.Base != nil && len(c.spans) > 1 {
		fed = c.spans[0].fragments
		hidden := enc.hideStatistics(g)
		defer copy(hidden, enc.differences)
	}
	rest, g := c.withhold(m, g)
	epoch, step := c.begin(s, m, g)
	out := dst
	var lost float64 // ||p - q||^2
	for i := range fed {
		enc.header = c.header(id, i)
		enc.header.Epoch, enc.header.Step = epoch, step
		start, left := len(out), 0.0
		s.before = s.pp
		if _, whole := c.coder(uint32(i)).(identity[T]); !whole || !c.sendsChanges() { // else it is part of their one pass
			enc.approach(c.Bounds(i))
		}
		out, left = c.coder(uint32(i)).encode(enc, grow(out, HeaderSize), &enc.header)
		lost += left
		finish(out[start:], enc.header)
		if i == 0 { // the others are about as long
			rest := (c.Fragments() - 1) * (len(out) - start)
			out = slices.Grow(out, rest+rest/32)
		}
	}
	finite := true
	for i := fed; i < c.Fragments() && finite; i++ {
		enc.header = c.header(id, i)
		enc.header.Epoch, enc.header.Step = epoch, step
		start := len(out)
		out, finite = enc.appendStatistics(grow(out, HeaderSize), &enc.header)
		finish(out[start:], enc.header)
	}
	if total := s.gg + s.pp + s.ee + lost; total-total != 0 || !finite {
		return dst, Stats{}, fmt.Errorf("encode update %d of client %d: %w", id.Seq, id.Client, ErrNotFinite)
	}
	stats := Stats{Norm: math.Sqrt(s.gg), Contraction: 1, ErrorNorm: math.Sqrt(max(lost, 0))}
	if s.pp > 0 {
		stats.Contraction = 1 - max(lost, 0)/s.pp
	}
	if m != nil {
		stats = c.rule.end(stats, s, m, c.Contraction())
		m.sent(c.traits)
	}
	if rest != nil {
		vec.Add(m.owing(c.dim), rest)
	}
	return out, stats, nil
}

// approach replaces the coordinates of g from lo to hi by h + Uptake (g - h).
func (enc *Encoder[T]) approach(lo, hi int) {
	s := &enc.step
	if enc.Uptake == 0 || enc.Uptake == 1 || !s.estimates {
		return
	}
	for at := lo; at < hi; at += tile {
		g := s.g[at:min(at+tile, hi)]
		way := s.scratch[:len(g)]
		vec.Sub(way, g, s.h[at:at+len(g)])
		vec.Axpy(g, T(enc.Uptake-1), way)
	}
}

// header returns the header of fragment i of an update that sends every coordinate.
func (c *Codec[T]) header(id ID, i int) Header {
	lo, hi := c.Bounds(i)
	return Header{
		ID: id, Width: uint8(vec.Size[T]()),
		Fragment: uint32(i), Fragments: uint32(c.Fragments()), Offset: uint64(lo), Length: uint32(hi - lo), Count: uint32(hi - lo),
	}
}

// count returns the number of coordinates to send out of n.
func (enc *Encoder[T]) count(usual, most Share, n int) int {
	if enc.Density == 0 {
		return usual.of(n)
	}
	return min(most.of(n), Share{Density: enc.Density}.of(n))
}

func square[T vec.Float](v T) float64 { return float64(float64(v) * float64(v)) }
