package compress

import (
	"fmt"

	"weir/vec"
)

// Statistics, such as BatchNorm's running variance, are the last Config.Means coordinates. If
// Encoder.Base is set, an update carries their absolute values instead of deltas, so that the
// server can average them regardless of the round's base version. These values bypass error
// feedback: they are sent exactly, and are not resent if an update is late or refused.

// Statistics returns the part of a vector that holds statistics.
func (c *Codec[T]) Statistics(x []T) []T { return x[c.segments[0].hi:] }

// SplitStatistics splits the verified frames of an update into the frames of the trained parameters
// and the frames of the statistics.
func (c *Codec[T]) SplitStatistics(frames []Frame) (trained, statistics []Frame) {
	n := c.segments[0].numFragments
	return frames[:n], frames[n:]
}

// HasValues reports whether the frame holds absolute values of statistics instead of deltas.
func (f Frame) HasValues() bool { return f.Kind == KindValues || f.Kind == KindChangedValues }

// ReadValues decodes the absolute values in verified frames into statistics, which has Config.Means
// elements. Elements that the frames omit are left unchanged.
func (c *Codec[T]) ReadValues(statistics []T, frames []Frame) {
	for _, f := range frames {
		y := statistics[int(f.Offset)-c.segments[0].hi:][:f.Length]
		if f.Kind == KindValues {
			vec.Read(y, f.payload)
			continue
		}
		count := int(f.Count)
		r, _ := newRiceReader(f.payload[count*vec.Size[T]():], len(y), count)
		var idx [valuesPerGroup]uint32
		for first := 0; first < count; first += valuesPerGroup {
			part := idx[:min(valuesPerGroup, count-first)]
			r.read(part)
			for j, i := range part {
				y[i] = vec.Load[T](f.payload, first+j)
			}
		}
	}
}

// checkValueFrame verifies a frame that holds absolute values of statistics.
func (c *Codec[T]) checkValueFrame(f Frame) error {
	if int(f.Fragment) < c.segments[0].numFragments {
		return fmt.Errorf("%w: payload kind %v is only valid for statistics, not for trained parameters", ErrLayout, f.Kind)
	}
	if f.Kind == KindChangedValues {
		f.Kind = KindSparse
		return identityCoder[T]{}.checkPayload(f)
	}
	f.Kind = KindDense
	if err := (identityCoder[T]{}).checkPayload(f); err != nil {
		return err
	}
	if !vec.FiniteBytes[T](f.payload) {
		return ErrNotFinite
	}
	return nil
}

// setStatisticsAside moves the statistics part of g to enc.statisticDeltas, so that the feedback
// rule sees zeros. It returns that part of g, which the caller must restore afterwards.
func (enc *Encoder[T]) setStatisticsAside(g []T) []T {
	part := enc.codec.Statistics(g)
	enc.statisticDeltas = append(enc.statisticDeltas[:0], part...)
	clear(part)
	return part
}

// appendStatistics appends the payload of a fragment of statistics, and reports whether its values
// are finite. If most are unchanged, as in a constant buffer, only the changed values are sent.
func (enc *Encoder[T]) appendStatistics(dst []byte, h *Header) ([]byte, bool) {
	n := int(h.Length)
	base, difference := enc.Base[h.Offset:][:n], enc.statisticDeltas[int(h.Offset)-enc.codec.segments[0].hi:][:n]
	h.Values = FP32
	if !isSparseEnough(difference) {
		h.Kind, enc.decodedValues = KindValues, append(enc.decodedValues[:0], base...)
		vec.Sub(enc.decodedValues, base, difference)
		return vec.Append(dst, enc.decodedValues), vec.Finite(enc.decodedValues)
	}
	idx, values := enc.gatherNonzero(difference)
	for j, i := range idx {
		values[j] = base[i] - values[j]
	}
	h.Kind, h.Count = KindChangedValues, uint32(len(idx))
	return appendRice(vec.Append(dst, values), n, idx), vec.Finite(values)
}
