package ledger

import (
	"weir/compress"
	"weir/outer"
	"weir/vec"
)

// downlink holds the state for sending versions to clients as compressed differences.
type downlink[T vec.Float] struct {
	exactModel []T // the server's exact model x, which the published x^ approximates; nil if compression is lossless
	beta       T   // see compress.Config.FindDownBeta
	frames     []byte

	encoding encodingPass[T]
	decoding decodingPass[T]
}

// compressesVersions reports whether published versions only approximate the exact model.
func (m *Model[T]) compressesVersions() bool {
	return m.downlink != nil && m.downlink.exactModel != nil
}

// hasSparseSteps reports whether consecutive versions differ in few coordinates. Sending the
// difference then saves bytes even without lossy compression.
func hasSparseSteps(c compress.Config, o outer.Optimiser) bool {
	_, linear := o.(outer.Linear)
	return linear && c.Few()
}

// Frames returns the encoded difference between the previous version and the newest, or nil if
// versions are sent in full. The caller owns the result. The model reuses spare, which may be nil,
// as the buffer for the next difference.
func (m *Model[T]) Frames(spare []byte) []byte {
	if m.downlink == nil {
		return nil
	}
	frames := m.downlink.frames
	if spare == nil {
		spare = make([]byte, 0, len(frames)+len(frames)/32) // the next difference will be about as long
	}
	m.downlink.frames = spare
	return frames
}

// Delta is like Frames, but the model keeps the bytes, and overwrites them at the next commit.
func (m *Model[T]) Delta() []byte {
	if m.downlink == nil {
		return nil
	}
	return m.downlink.frames
}

// applySparseStep writes x + rate*sum into next and encodes the step; statistics use statisticsRate
// in place of rate. It returns the step's encoded size and whether the step is finite.
func (m *Model[T]) applySparseStep(next, last *Version[T], rate, statisticsRate T) (bytes int, finite bool) {
	if next != last {
		vec.Copy(next.X, last.X)
	}
	d, l := m.downlink, &m.lanes.all[0]
	l.cursor.moveToCoordinate(&m.sum, 0)
	takeTile := func(lo, hi int) []T { return m.takeGradientTile(l, lo, hi) }
	frames, err := l.encoder.Move(d.frames[:0], compress.ID{Seq: next.Number}, next.X, takeTile, rate, statisticsRate)
	d.frames = frames
	if err != nil {
		return m.denseVersionBytes, false
	}
	return len(frames), true
}
