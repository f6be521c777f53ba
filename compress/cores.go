package compress

import (
	"slices"

	"weir/vec"
)

// minParallelFragments is the number of fragments that repay waking a core.
const minParallelFragments = 2

// UseCores lets the encoder divide a large update of Lloyd among cores. The function runAll must call do(0) to
// do(parts-1), possibly concurrently, and return after them. Results do not depend on the cores.
func (enc *Encoder[T]) UseCores(cores int, runAll func(parts int, do func(part int))) {
	enc.lanes = encoderLanes[T]{runAll: runAll}
	for range min(cores, enc.codec.segments[0].numFragments/minParallelFragments) - 1 {
		enc.lanes.helpers = append(enc.lanes.helpers, enc.codec.NewEncoder())
	}
}

// encoderLanes encodes fragments whose size is known in advance, so that each has its place in the update.
type encoderLanes[T vec.Float] struct {
	helpers []*Encoder[T] // of all lanes but the first
	runAll  func(parts int, do func(part int))

	frames []encodedFrame
}

// encodedFrame has the sums of one fragment. They are added up in the order of the fragments.
type encodedFrame struct {
	header                                             Header
	bytes                                              []byte
	updateNorm2, inputNorm2, residualNorm2, errorNorm2 float64
}

// appendLloydFrames appends the frames of the trained parameters, and returns their compression error.
func (enc *Encoder[T]) appendLloydFrames(
	out []byte, id ID, epoch, step uint32, finish func([]byte, Header),
) (_ []byte, errorNorm2 float64) {
	c, l, s := enc.codec, &enc.lanes, &enc.step
	trained := &c.segments[0]
	if size := trained.numFragments*HeaderSize + trained.coder.payloadBound(trained.hi); cap(out)-len(out) < size {
		out = append(make([]byte, 0, len(out)+size+size/32), out...)
	}
	l.frames = slices.Grow(l.frames[:0], trained.numFragments)
	for i := range trained.numFragments {
		h, start := c.newHeader(id, i), len(out)
		h.Epoch, h.Step = epoch, step
		out = out[:start+HeaderSize+trained.coder.payloadBound(int(h.Length))]
		l.frames = append(l.frames, encodedFrame{header: h, bytes: out[start:len(out):len(out)]})
	}
	if len(l.helpers) == 0 {
		enc.encodeFrames(l.frames)
	} else {
		enc.encodeFramesInLanes()
	}
	s.updateNorm2, s.inputNorm2, s.residualNorm2 = 0, 0, 0
	for i := range l.frames {
		f := &l.frames[i]
		s.updateNorm2, s.inputNorm2 = s.updateNorm2+f.updateNorm2, s.inputNorm2+f.inputNorm2
		s.residualNorm2, errorNorm2 = s.residualNorm2+f.residualNorm2, errorNorm2+f.errorNorm2
		finish(f.bytes, f.header)
	}
	clear(l.frames) // the update passes to its caller
	return out, errorNorm2
}

func (enc *Encoder[T]) encodeFramesInLanes() {
	l := &enc.lanes
	for _, helper := range l.helpers {
		helper.step, helper.Uptake, helper.FirstInFull = enc.step, enc.Uptake, enc.FirstInFull
	}
	lanes := append([]*Encoder[T]{enc}, l.helpers...)
	l.runAll(len(lanes), func(i int) {
		lanes[i].encodeFrames(l.frames[i*len(l.frames)/len(lanes) : (i+1)*len(l.frames)/len(lanes)])
	})
}

func (enc *Encoder[T]) encodeFrames(frames []encodedFrame) {
	s := &enc.step
	for i := range frames {
		f := &frames[i]
		enc.header, s.updateNorm2, s.inputNorm2, s.residualNorm2 = f.header, 0, 0, 0
		enc.blendUpdateWithEstimate(enc.codec.Bounds(int(f.header.Fragment)))
		_, f.errorNorm2 = lloydCoder[T]{}.encode(enc, appendZeros(f.bytes[:0], HeaderSize), &enc.header)
		f.header, f.updateNorm2, f.inputNorm2, f.residualNorm2 = enc.header, s.updateNorm2, s.inputNorm2, s.residualNorm2
	}
}

// AddInRanges is Add with the weight 1. For a frame of Lloyd it calls forRanges, which must call do for ranges that
// cover n values and start at multiples of 4096, possibly concurrently.
func (c *Codec[T]) AddInRanges(acc []T, f Frame, forRanges func(n int, do func(lo, hi int))) {
	if f.Kind != KindLloyd {
		c.Add(acc, 1, f)
		return
	}
	frame, first := f, int(f.Offset) // only this copy escapes to the heap
	forRanges(int(f.Length), func(lo, hi int) { lloydCoder[T]{}.addRange(acc[first+lo:first+hi], first+lo, 1, &frame) })
}
