package ledger

import (
	"math"
	"slices"

	"weir/compress"
	"weir/vec"
)

// A compressed version is R(x^ + C(R(x) - x^)), where x is the exact model, x^ the previous version,
// C the compressor, and R rounds to the format of versions. Without the inner R, the compressor
// would spend its coordinates on errors that rounding restores.
//
// The vector of the window's sum is free once the optimiser has read it. It holds first the residual
// R(x) - x^, then the step between the two versions, and is zero again afterwards.

// publishCompressed turns the residual into the version next, and returns the encoded size of the
// difference. Without mayEncode, or if the model cannot be encoded, it is published uncompressed, with the dense size.
func (m *Model[T]) publishCompressed(next, last *Version[T], mayEncode bool) (bytes int) {
	d, step := m.downlink, m.sum.denseSum
	if mayEncode && m.encodeResidual(next.Number) {
		d.decoding = decodingPass[T]{next.X, last.X}
		m.runPass(&d.decoding)
		d.decoding, bytes = decodingPass[T]{}, len(d.frames)
	} else {
		vec.Copy(step, last.X)
		vec.Copy(next.X, d.exactModel)
		m.versionCodec.RoundVersion(next.X)
		vec.Sub(step, next.X, step)
		d.frames, bytes = d.frames[:0], m.denseVersionBytes
	}
	m.consumeStep(step)
	m.sum.clear()
	return bytes
}

// consumeStep measures the norm of the step, and zeroes it. The order of that sum is fixed, so it
// runs on one core.
func (m *Model[T]) consumeStep(step []T) {
	if m.tracksStepNorm {
		var squares vec.Squares[T]
		measured := len(step) - len(m.Statistics())
		for tile := range slices.Chunk(step[:measured], tileLen) {
			squares.Add(tile)
			clear(tile)
		}
		m.lastStepNorm, step = math.Sqrt(squares.Sum()), step[measured:]
	}
	vec.Clear(step)
}

// residualPass writes the residual, for optimisers that do not work tile by tile.
type residualPass[T vec.Float] struct{}

func (residualPass[T]) runLane(m *Model[T], l *lane[T]) {
	for lo, hi := l.lo, 0; lo < l.hi; lo = hi {
		hi = m.findTileEnd(lo, l.hi)
		m.writeResidualTile(l, lo, hi)
	}
}

// writeResidualTile writes a tile of the residual, which is meaningless if the model is not finite.
func (m *Model[T]) writeResidualTile(l *lane[T], lo, hi int) {
	target := l.scratch[:copy(l.scratch, m.downlink.exactModel[lo:hi])]
	if lo < m.numTrainableParams {
		m.versionCodec.RoundParameters(target)
	}
	vec.Sub(m.sum.denseSum[lo:hi], target, m.newestVersion.X[lo:hi])
}

// encodeResidual fills the downlink's frames, and reports whether the residual's square is finite.
// Each lane encodes one fragment at a time, so that the lanes hold no second copy of all frames.
func (m *Model[T]) encodeResidual(version uint64) bool {
	d, fragments, squares := m.downlink, m.versionCodec.Delta.Fragments(), 0.0
	d.frames = d.frames[:0]
	for first := 0; first < fragments; first += len(m.lanes.all) {
		d.encoding = encodingPass[T]{version, first}
		m.runPass(&d.encoding)
		if size := len(m.lanes.all[0].frame); first == 0 && cap(d.frames) < size*(fragments-1) {
			d.frames = make([]byte, 0, (size+size/32)*fragments) // the other frames will be about as long
		}
		for i := range min(len(m.lanes.all), fragments-first) {
			d.frames = append(d.frames, m.lanes.all[i].frame...)
			squares += m.lanes.all[i].squares
		}
	}
	return squares-squares == 0
}

// encodingPass encodes consecutive fragments of the residual, one in each lane.
type encodingPass[T vec.Float] struct {
	version       uint64
	firstFragment int
}

func (p *encodingPass[T]) runLane(m *Model[T], l *lane[T]) {
	if i := p.firstFragment + l.index; i < m.versionCodec.Delta.Fragments() {
		l.frame, l.squares = l.encoder.EncodeFragment(l.frame[:0], compress.ID{Seq: p.version}, i, m.sum.denseSum)
	}
}

// decodingPass computes the next version from the frames, as a worker does, and the step to it. The
// two vectors may be the same.
type decodingPass[T vec.Float] struct{ next, last []T }

func (p *decodingPass[T]) runLane(m *Model[T], l *lane[T]) {
	for i, rest := 0, m.downlink.frames; len(rest) > 0; i, rest = i+1, rest[compress.SizeOf(rest):] {
		if i%len(m.lanes.all) == l.index {
			l.parsed[0], _ = must2(m.versionCodec.Delta.Parse(rest)) // cannot fail: the frames were just encoded
			p.decodeFrame(m, l)
		}
	}
	l.parsed[0], l.reader = compress.Frame{}, compress.Reader[T]{} // the frames may pass to another owner
}

// decodeFrame applies the lane's parsed frame. Fragments begin at the boundaries of rounded blocks,
// and a difference with a finite square cannot make a value overflow.
func (p *decodingPass[T]) decodeFrame(m *Model[T], l *lane[T]) {
	step, isStreamable := m.sum.denseSum, compress.IsStreamable(l.parsed[:])
	start, end := m.versionCodec.Delta.Bounds(int(l.parsed[0].Fragment))
	if isStreamable {
		l.reader.Reset(l.parsed[:], 1)
	} else { // other frames cannot be decoded tile by tile
		vec.Copy(step[start:end], p.last[start:end])
		m.versionCodec.Delta.Add(step, 1, l.parsed[0])
	}
	for lo := start; lo < end; lo += tileLen {
		hi := min(lo+tileLen, end)
		tile := l.scratch[:hi-lo]
		if isStreamable {
			copy(tile, p.last[lo:hi])
			l.reader.Add(tile, lo)
		} else {
			copy(tile, step[lo:hi])
		}
		if lo < m.numTrainableParams {
			m.versionCodec.RoundParameters(tile)
		}
		if m.tracksStepNorm {
			vec.Sub(step[lo:hi], tile, p.last[lo:hi])
		}
		copy(p.next[lo:hi], tile)
		if d := m.downlink; d.beta < 1 { // x = x^ + beta (x - x^)
			exact := d.exactModel[lo:hi]
			vec.Sub(exact, exact, tile)
			vec.Scale(exact, d.beta)
			vec.Axpy(exact, 1, tile)
		}
	}
}
