package compress

import (
	"fmt"
	"math"

	"weir/vec"
)

// Encoder compresses and encodes updates. It holds only scratch buffers, so one encoder can serve
// any number of clients in turn. Per-client state is in Memory.
type Encoder[T vec.Float] struct {
	// Density overrides the fraction of coordinates to send, up to the configured density times
	// Config.Headroom. Zero means the configured density. Only topk and blocktopk use it.
	Density float64
	// Uptake is an EMA coefficient for rules with an estimate h: g is overwritten with
	// h + Uptake (g - h) before it is encoded. Both 0 and 1 leave g unchanged.
	Uptake float64
	// FirstInFull exempts the first update of a feedback epoch from Uptake, because there is no
	// estimate to average it with.
	FirstInFull bool
	// Base is the model that the round started from. If it is set, the statistics (Config.Means)
	// are sent as the absolute values Base - g and bypass error feedback. If it is nil, they are
	// sent like parameters, but uncompressed.
	Base []T

	codec         *Codec[T]
	header        Header // header of the fragment being encoded
	step          feedbackStep[T]
	decodedValues []T  // q: the selected values as the receiver will decode them
	zeroCopy      bool // set by Make: dense frames alias g instead of copying it into a payload
	topKSelector[T]
	lanes encoderLanes[T]

	statisticDeltas []T // the statistics part of g, saved while it is hidden from the feedback rule
}

// NewEncoder returns an encoder for use by one goroutine.
func (c *Codec[T]) NewEncoder() *Encoder[T] { return &Encoder[T]{codec: c} }

// Stats describes the compression of one update. Norms are Euclidean.
type Stats struct {
	Norm float64 // ||g||
	// ErrorNorm is the norm of the compression error: ||e|| after the update if the rule keeps a
	// residual, otherwise ||C(p)-p||.
	ErrorNorm float64
	// Contraction is the measured 1 - ||C(p)-p||^2/||p||^2, or 1 if p = 0. For quant it is the
	// expectation over the stochastic rounding of this p.
	Contraction float64
	Eta         float64 // econtrol's step size for this update; 0 for other rules
	Halved      bool    // econtrol has halved eta for later updates
}

// Encode appends the frames of the update g, which has Dim values, to dst, and advances the
// client's feedback memory m. It modifies g only if Uptake is set. Under the feedback rule none, m
// may be nil.
//
// If g is not finite, or its square overflows, Encode returns ErrNotFinite and dst unchanged. The
// memory is then unusable.
func (enc *Encoder[T]) Encode(dst []byte, id ID, m *Memory[T], g []T) ([]byte, Stats, error) {
	return enc.encode(dst, id, m, g, writeHeader)
}

// encode implements Encode. It calls finish with each frame and its header; the frame's first
// HeaderSize bytes are still zero.
func (enc *Encoder[T]) encode(dst []byte, id ID, m *Memory[T], g []T, finish func(frame []byte, h Header)) ([]byte, Stats, error) {
	c, s := enc.codec, &enc.step
	if len(g) != c.dim {
		panic(fmt.Sprintf("compress: Encode got %d values, but the codec's dimension is %d", len(g), c.dim))
	}
	feedbackFragments := c.Fragments() // the number of leading fragments that use error feedback
	if enc.Base != nil && len(c.segments) > 1 {
		feedbackFragments = c.segments[0].numFragments
		hidden := enc.setStatisticsAside(g)
		defer copy(hidden, enc.statisticDeltas)
	}
	rest, g := c.applyBackoff(m, g)
	epoch, step := c.beginUpdate(s, m, g)
	out := dst
	var errorNorm2 float64 // ||p - q||^2
	encoded := 0
	_, isLloyd := c.coderOf(0).(lloydCoder[T])
	if isLloyd {
		out, errorNorm2 = enc.appendLloydFrames(out, id, epoch, step, finish)
		encoded = c.segments[0].numFragments
	}
	for i := encoded; i < feedbackFragments; i++ {
		enc.header = c.newHeader(id, i)
		enc.header.Epoch, enc.header.Step = epoch, step
		start, fragmentError := len(out), 0.0
		s.priorInputNorm2 = s.inputNorm2
		// For uncompressed ef21, appendEstimateDeltas applies the uptake in its own single pass.
		if _, isIdentity := c.coderOf(uint32(i)).(identityCoder[T]); !isIdentity || !c.sendsEstimateDeltas() {
			enc.blendUpdateWithEstimate(c.Bounds(i))
		}
		out, fragmentError = c.coderOf(uint32(i)).encode(enc, appendZeros(out, HeaderSize), &enc.header)
		errorNorm2 += fragmentError
		finish(out[start:], enc.header)
		if i == 0 {
			out = reserveFrames(out, c.Fragments()-1, len(out)-start)
		}
	}
	finite := true
	for i := feedbackFragments; i < c.Fragments() && finite; i++ {
		enc.header = c.newHeader(id, i)
		enc.header.Epoch, enc.header.Step = epoch, step
		start := len(out)
		out, finite = enc.appendStatistics(appendZeros(out, HeaderSize), &enc.header)
		finish(out[start:], enc.header)
	}
	if total := s.updateNorm2 + s.inputNorm2 + s.residualNorm2 + errorNorm2; total-total != 0 || !finite {
		return dst, Stats{}, fmt.Errorf("encode update %d of client %d: %w", id.Seq, id.Client, ErrNotFinite)
	}
	stats := Stats{Norm: math.Sqrt(s.updateNorm2), Contraction: 1, ErrorNorm: math.Sqrt(max(errorNorm2, 0))}
	if s.inputNorm2 > 0 {
		stats.Contraction = 1 - max(errorNorm2, 0)/s.inputNorm2
	}
	if m != nil {
		stats = c.rule.finishUpdate(stats, s, m, c.Contraction())
		m.recordSentUpdate(c.feedbackTraits)
		if isLloyd {
			m.residualNorm = math.Sqrt(s.residualNorm2)
		}
	}
	if rest != nil {
		vec.Add(m.ensureResidual(c.dim), rest)
	}
	return out, stats, nil
}

// EncodeFragment appends the frame that Encode gives one fragment of g without a Memory, so that
// several encoders can share the work. It also returns a sum of squares: Encode fails if the total
// over all fragments is not finite.
func (enc *Encoder[T]) EncodeFragment(dst []byte, id ID, fragment int, g []T) (_ []byte, squares float64) {
	c, s := enc.codec, &enc.step
	c.beginUpdate(s, nil, g)
	enc.header, s.priorInputNorm2 = c.newHeader(id, fragment), 0
	out, errorNorm2 := c.coderOf(uint32(fragment)).encode(enc, appendZeros(dst, HeaderSize), &enc.header)
	writeHeader(out[len(dst):], enc.header)
	return out, s.updateNorm2 + s.inputNorm2 + errorNorm2
}

// reserveFrames makes room in out for count frames of about the given size, of which the last may be
// shorter. Unlike slices.Grow it can be preempted, so a large update does not stall the process.
func reserveFrames(out []byte, count, size int) []byte {
	if rest := count * size; count > 0 && cap(out)-len(out) <= rest-size {
		return append(make([]byte, 0, len(out)+rest+rest/32), out...)
	}
	return out
}

// blendUpdateWithEstimate replaces the coordinates [lo, hi) of g with h + Uptake (g - h).
func (enc *Encoder[T]) blendUpdateWithEstimate(lo, hi int) {
	s := &enc.step
	if enc.Uptake == 0 || enc.Uptake == 1 || !s.keepsEstimate || enc.FirstInFull && enc.header.Step == 0 {
		return
	}
	for at := lo; at < hi; at += tileSize {
		g := s.update[at:min(at+tileSize, hi)]
		delta := s.scratch[:len(g)]
		vec.Sub(delta, g, s.estimate[at:at+len(g)])
		vec.Axpy(g, T(enc.Uptake-1), delta)
	}
}

// newHeader returns the header for fragment i of an update, with Count set as for a dense frame.
func (c *Codec[T]) newHeader(id ID, i int) Header {
	lo, hi := c.Bounds(i)
	return Header{
		ID: id, Width: uint8(vec.Size[T]()),
		Fragment: uint32(i), Fragments: uint32(c.Fragments()), Offset: uint64(lo), Length: uint32(hi - lo), Count: uint32(hi - lo),
	}
}

// coordinatesToSend returns how many of n coordinates to send, taking enc.Density into account.
func (enc *Encoder[T]) coordinatesToSend(configured, maxShare Share, n int) int {
	if enc.Density == 0 {
		return configured.sentCoordinateCount(n)
	}
	return min(maxShare.sentCoordinateCount(n), Share{Density: enc.Density}.sentCoordinateCount(n))
}

func square[T vec.Float](v T) float64 { return float64(float64(v) * float64(v)) }
