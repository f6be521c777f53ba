package coordinator

import "slices"

// deltaRing keeps the encoded deltas of the newest versions, up to the size of one model. It reuses
// the buffer of an evicted delta, because allocating costs more than encoding.
type deltaRing struct {
	maxBytes           int
	usedBytes          int    // total capacity of the buffers
	firstVersion       uint64 // version that deltas[0] leads to
	deltas             [][]byte
	spareBuffer        []byte // buffer of an evicted delta; nil if there is none
	hasUnlockedReaders bool   // deltas are being read without the lock, so evicted buffers must not be reused
}

// reset empties the ring. The next version to be added is first.
func (r *deltaRing) reset(limit int, first uint64) {
	r.maxBytes, r.usedBytes, r.firstVersion, r.deltas = limit, 0, first, nil
}

// add appends the delta that leads to version, and takes ownership of frames. An empty delta clears
// the ring.
func (r *deltaRing) add(version uint64, frames []byte) {
	if len(frames) == 0 {
		r.reset(r.maxBytes, version+1)
		return
	}
	if version != r.firstVersion+uint64(len(r.deltas)) {
		r.reset(r.maxBytes, version)
	}
	r.deltas = append(r.deltas, frames)
	r.usedBytes += cap(frames)
	for r.usedBytes > r.maxBytes {
		r.usedBytes -= cap(r.deltas[0])
		if !r.hasUnlockedReaders {
			r.spareBuffer = r.deltas[0]
		}
		r.deltas[0] = nil
		r.deltas = r.deltas[1:]
		r.firstVersion++
	}
}

// takeSpareBuffer returns a buffer for the next delta, or nil if there is no spare buffer.
func (r *deltaRing) takeSpareBuffer() []byte {
	b := r.spareBuffer
	r.spareBuffer = nil
	return b
}

// deltasBetween returns the deltas that lead from version held to version to, one per version. The
// result ok is false if any of them has been evicted.
func (r *deltaRing) deltasBetween(held, to uint64) (deltas [][]byte, ok bool) {
	if held+1 < r.firstVersion || to < held || to >= r.firstVersion+uint64(len(r.deltas)) {
		return nil, false
	}
	return slices.Clone(r.deltas[held+1-r.firstVersion : to+1-r.firstVersion]), true // clone, because add clears evicted elements
}
