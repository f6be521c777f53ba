package compress

import (
	"slices"

	"weir/vec"
)

// Reader is a streaming decoder for sparse frames, or for those of Lloyd. It adds their values to a vector that the caller
// visits in consecutive chunks, from the first coordinate to the last. For Lloyd, the chunks must be
// tiles of 4096 coordinates.
type Reader[T vec.Float] struct {
	remainingFrames   []Frame // the frames after the current one
	frame             Frame
	weight            T
	isLloyd           bool
	indices           riceReader
	numValuesRead     int // values decoded so far from the current frame
	encodedValueBytes int // size of the current frame's encoded values

	groupIndices       [valuesPerGroup]uint32 // indices of the current group, relative to the frame
	groupValues        [valuesPerGroup]T
	groupPos, groupLen int // the group's values from groupPos to groupLen have not been added yet
}

// IsStreamable reports whether a Reader can decode the frames.
func IsStreamable(frames []Frame) bool {
	for i := range frames {
		if kind := frames[i].Kind; kind != frames[0].Kind || kind != KindSparse && kind != KindLloyd {
			return false
		}
	}
	return true
}

// Reset makes r read the frames of a verified update from the start, scaling the values by weight.
func (r *Reader[T]) Reset(frames []Frame, weight T) {
	r.remainingFrames, r.weight, r.isLloyd = frames, weight, len(frames) > 0 && frames[0].Kind == KindLloyd
	r.frame, r.numValuesRead, r.groupPos, r.groupLen = Frame{}, 0, 0, 0
}

// SkipTo drops the values below coordinate lo. Call it directly after Reset.
func (r *Reader[T]) SkipTo(lo int) {
	r.skipFramesBelow(lo)
	for !r.isLloyd && r.groupPos == r.groupLen && r.readGroup() {
		r.groupPos, _ = slices.BinarySearch(r.groupIndices[:r.groupLen], uint32(max(0, lo-int(r.frame.Offset))))
	}
}

func (r *Reader[T]) skipFramesBelow(lo int) {
	for len(r.remainingFrames) > 1 && int(r.remainingFrames[1].Offset) <= lo {
		r.remainingFrames = r.remainingFrames[1:]
	}
}

// Add adds the update's values to y, the chunk that starts at coordinate lo. Earlier calls must
// have covered all coordinates below lo.
func (r *Reader[T]) Add(y []T, lo int) {
	if r.isLloyd {
		r.skipFramesBelow(lo)
		lloydCoder[T]{}.addRange(y, lo, r.weight, &r.remainingFrames[0])
		return
	}
	for r.groupPos < r.groupLen || r.readGroup() {
		from := lo - int(r.frame.Offset)
		end := from + len(y)
		idx := r.groupIndices[r.groupPos:r.groupLen]
		x := r.groupValues[r.groupPos:][:len(idx)]
		for j, i := range idx {
			if int(i) >= end {
				r.groupPos += j
				return
			}
			y[int(i)-from] += x[j]
		}
		r.groupPos = r.groupLen
	}
}

// readGroup decodes the next group of values. It returns false at the end of the update.
func (r *Reader[T]) readGroup() bool {
	for r.numValuesRead == int(r.frame.Count) {
		if len(r.remainingFrames) == 0 {
			return false
		}
		r.openFrame(r.remainingFrames[0])
		r.remainingFrames = r.remainingFrames[1:]
	}
	n := min(valuesPerGroup, int(r.frame.Count)-r.numValuesRead)
	r.indices.read(r.groupIndices[:n])
	readValues(r.groupValues[:n], r.frame.Values, r.frame.payload[:r.encodedValueBytes], r.numValuesRead, r.weight)
	r.numValuesRead, r.groupPos, r.groupLen = r.numValuesRead+n, 0, n
	return true
}

func (r *Reader[T]) openFrame(f Frame) {
	r.frame, r.numValuesRead = f, 0
	r.encodedValueBytes = valueBytes[T](f.Values, int(f.Count))
	r.indices, _ = newRiceReader(f.payload[r.encodedValueBytes:], int(f.Length), int(f.Count))
}
