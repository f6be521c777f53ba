package compress

import (
	"fmt"

	"weir/vec"
)

// Statistics, such as BatchNorm's running variance, are the last Config.Means coordinates. With
// Encoder.Base an update carries their new values instead of differences, so that the server can
// average them whatever version the round started from. Values are outside error feedback: they
// are sent exactly, enter no memory, and do not return when an update is late or refused.

// Statistics returns the part of a vector that holds statistics.
func (c *Codec[T]) Statistics(x []T) []T { return x[c.spans[0].hi:] }

// SplitStatistics divides the verified frames of an update into those of the trained parameters and
// those of the statistics.
func (c *Codec[T]) SplitStatistics(frames []Frame) (trained, statistics []Frame) {
	n := c.spans[0].fragments
	return frames[:n], frames[n:]
}

// HasValues reports whether a frame has values of statistics instead of differences.
func (f Frame) HasValues() bool { return f.Kind == KindValues || f.Kind == KindChangedValues }

// ReadValues writes the values in verified frames into statistics, which has Config.Means elements.
// Elements that the frames leave out stay as they are.
func (c *Codec[T]) ReadValues(statistics []T, frames []Frame) {
	for _, f := range frames {
		y := statistics[int(f.Offset)-c.spans[0].hi:][:f.Length]
		if f.Kind == KindValues {
			vec.Read(y, f.payload)
			continue
		}
		count := int(f.Count)
		r, _ := newRiceReader(f.payload[count*vec.Size[T]():], len(y), count)
		var idx [group]uint32
		for first := 0; first < count; first += group {
			part := idx[:min(group, count-first)]
			r.read(part)
			for j, i := range part {
				y[i] = vec.Load[T](f.payload, first+j)
			}
		}
	}
}

// checkValueFrame verifies a frame that HasValues.
func (c *Codec[T]) checkValueFrame(f Frame) error {
	if int(f.Fragment) < c.spans[0].fragments {
		return fmt.Errorf("%w: %v in a fragment of trained parameters", ErrLayout, f.Kind)
	}
	if f.Kind == KindChangedValues {
		f.Kind = KindSparse
		return identity[T]{}.check(f)
	}
	f.Kind = KindDense
	if err := (identity[T]{}).check(f); err != nil {
		return err
	}
	if !vec.FiniteBytes[T](f.payload) {
		return ErrNotFinite
	}
	return nil
}

// hideStatistics moves the statistics' differences from g to enc.differences, so that the feedback
// rule sees zeros. It returns the part of g to which the caller copies them back.
func (enc *Encoder[T]) hideStatistics(g []T) []T {
	part := enc.codec.Statistics(g)
	enc.differences = append(enc.differences[:0], part...)
	clear(part)
	return part
}

// appendStatistics appends the payload of a fragment of statistics, and reports whether its values
// are finite. If most did not change, as in a constant buffer, only the others are sent.
func (enc *Encoder[T]) appendStatistics(dst []byte, h *Header) ([]byte, bool) {
	n := int(h.Length)
	base, difference := enc.Base[h.Offset:][:n], enc.differences[int(h.Offset)-enc.codec.spans[0].hi:][:n]
	h.Values = FP32
	if !fewNonzero(difference) {
		h.Kind, enc.q = KindValues, append(enc.q[:0], base...)
		vec.Sub(enc.q, base, difference)
		return vec.Append(dst, enc.q), vec.Finite(enc.q)
	}
	idx, values := enc.nonzero(difference)
	for j, i := range idx {
		values[j] = base[i] - values[j]
	}
	h.Kind, h.Count = KindChangedValues, uint32(len(idx))
	return appendRice(vec.Append(dst, values), n, idx), vec.Finite(values)
}
